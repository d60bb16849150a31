package operate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// selection has the flags that select events.
type selection struct {
	typeName     string
	filter       storage.Filter
	consumer     string // of dead messages
	older, newer time.Duration
	all          bool
}

func (c *call) selectionFlags() *selection {
	s := &selection{}
	c.textFilter(&s.typeName, "type",
		"select by `type`: order.placed, or order.placed@1 for one version")
	c.textFilter(&s.filter.Topic, "topic", "select by `topic`")
	c.textFilter(&s.filter.Key, "key", "select by `key`")
	c.textFilter(&s.filter.Error, "error", "select by `text` in the last error (case-sensitive)")
	c.ageFilter(&s.older, "older",
		"select events that died, were enqueued or were published more than this `duration` ago")
	c.ageFilter(&s.newer, "newer",
		"select events that died, were enqueued or were published within this `duration`")
	return s
}

// parseAge reads a duration, whose unit may also be d, for days of 24 hours.
func parseAge(text string) (time.Duration, error) {
	if days, found := strings.CutSuffix(text, "d"); found {
		n, err := strconv.ParseUint(days, 10, 16)
		if err != nil || n == 0 {
			return 0, errors.New("expected a positive whole number of days, such as 7d")
		}
		return time.Duration(n) * 24 * time.Hour, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, errors.New("expected a positive duration, such as 90m, 36h or 7d")
	}
	return d, nil
}

// complete returns the filter for the flags and the ids among the arguments. Ages are turned into
// times by the database's clock.
func (s *selection) complete(now time.Time, ids []string) (storage.Filter, error) {
	f := s.filter
	f.Type = s.typeName
	if strings.Contains(s.typeName, "@") {
		name, version, err := storage.ParseTypeName(s.typeName)
		if err != nil {
			return f, fmt.Errorf("--type: %w", err)
		}
		if version > math.MaxInt32 {
			return f, fmt.Errorf("--type: version %d is too large", version)
		}
		f.Type, f.Version = name, int32(version)
	}
	if s.older != 0 {
		f.Before = now.Add(-s.older)
	}
	if s.newer != 0 {
		f.Since = now.Add(-s.newer)
	}
	for _, text := range ids {
		id, err := uuid.Parse(text)
		if err != nil {
			return f, fmt.Errorf("%q is not an event id; expected a UUID, such as %s",
				text, uuid.Max)
		}
		f.IDs = append(f.IDs, id)
	}
	return f, nil
}

// now returns the database's time, by which ages are told. A command that only looks works on a
// standby, too, and with a role that may not write: a relay could not, and Inspect says why.
func (c *call) now(ctx context.Context) (time.Time, error) {
	state, err := c.Store.Inspect(ctx, storage.InspectParams{})
	if err == nil || errors.Is(err, outbox.ErrUnusable) {
		return state.Now, err
	}
	if _, unread := c.Store.ListShards(ctx, storage.ListShardsParams{}); unread != nil {
		return time.Time{}, err
	}
	fmt.Fprintf(c.Stderr, "Ages use the local clock, and a relay could not use this connection: "+
		"%v\n", err)
	return time.Now(), nil
}

// selected reads the command's arguments, looks at the database, and returns what is selected.
func (c *call) selected(ctx context.Context, s *selection) (storage.Filter, time.Time, error) {
	ids, err := c.parse()
	if err != nil {
		return storage.Filter{}, time.Time{}, err
	}
	now, err := c.now(ctx)
	if err != nil {
		return storage.Filter{}, time.Time{}, err
	}
	f, err := s.complete(now, ids)
	return f, now, err
}

// selectedToChange is selected for commands that change events: it refuses to select all unless
// asked to.
func (c *call) selectedToChange(ctx context.Context, s *selection) (storage.Filter, error) {
	c.flags.BoolVar(&s.all, "all", false, "select everything if no id or filter is given")
	f, _, err := c.selected(ctx, s)
	if err != nil {
		return f, err
	}
	if f.String() == "" && s.consumer == "" && !s.all {
		return f, fmt.Errorf("%s: nothing selected; pass ids, a filter such as --type, or --all",
			c.command.name)
	}
	return f, nil
}
