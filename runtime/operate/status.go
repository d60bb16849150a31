package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// tally is how --json prints the events of a topic and type, or of a shard.
type tally struct {
	Topic     string `json:"topic,omitempty"`
	Type      string `json:"type,omitempty"`
	Shard     *int32 `json:"shard,omitempty"`
	Relay     string `json:"relay,omitempty"` // of a shard: its owner
	Pending   int    `json:"pending"`
	OldestAge int64  `json:"oldest_age_seconds"` // of the pending events
	HeldKeys  int    `json:"held_keys"`          // their later events wait
	Delayed   int    `json:"delayed"`
	Dead      int    `json:"dead"`
}

func (t *tally) add(e survey.EventCount, now time.Time) {
	t.HeldKeys += e.Holding
	switch e.State {
	case storage.StatePending:
		t.Pending += e.Events
		t.OldestAge = max(t.OldestAge, int64(now.Sub(e.Oldest)/time.Second))
	case storage.StateDelayed:
		t.Delayed += e.Events
	case storage.StateDead:
		t.Dead += e.Events
	}
}

func (t *tally) cells() []any {
	oldest := "-"
	if t.Pending > 0 {
		oldest = age(time.Duration(t.OldestAge) * time.Second)
	}
	return []any{t.Pending, oldest, t.HeldKeys, t.Delayed, t.Dead}
}

// relaysJSON is how --json prints who is at work.
type relaysJSON struct {
	Shards int `json:"shards"`
	Free   int `json:"free_shards"` // no living relay owns them
	Relays int `json:"relays"`
}

// countLimit is how many rows of each state status counts if counting them all takes too long.
const countLimit = 10_000

func runStatus(ctx context.Context, c *call) error {
	byShard := c.flags.Bool("shards", false, "group by shard instead of by type")
	all := c.flags.Bool("all", false, "count all rows, however long that takes")
	if err := c.parseAlone(); err != nil {
		return err
	}
	now, err := c.now(ctx)
	if err != nil {
		return err
	}
	shards, err := c.Store.ListShards(ctx, storage.ListShardsParams{})
	if err != nil {
		return err
	}
	limit := countLimit
	if *all {
		limit = 0
	}
	var counts []survey.EventCount
	reader := survey.NewReader(c.Store, c.consumerNames())
	// Published events are left out: there may be many, and nobody has to do anything about them.
	for _, s := range []storage.State{
		storage.StatePending, storage.StateDelayed, storage.StateDead,
	} {
		found, err := reader.CountEvents(ctx, s, limit)
		if err != nil {
			return err
		}
		counts = append(counts, found...)
	}
	if *byShard {
		err = c.printShards(counts, shards.Shards, now)
	} else {
		err = c.printTypes(counts, now)
	}
	if err == nil {
		err = c.printInbox(ctx, reader, limit, now)
	}
	if err == nil {
		err = c.printJobs(ctx, reader, limit)
	}
	var streaming bool
	if err == nil {
		streaming, err = c.printSlots(ctx)
	}
	if err == nil {
		// Types includes imported events, but shards exist only once a relay has run.
		publishes := len(counts) > 0 || len(c.Types) > 0 && len(shards.Shards) > 0
		err = c.printRelays(ctx, shards.Shards, publishes && !streaming)
	}
	if err != nil {
		return err
	}
	unreachable, err := c.Store.ListUnreachable(ctx, storage.ListUnreachableParams{})
	if err = ignoreUnsupported(err); err == nil {
		err = c.printUnreachable(unreachable)
	}
	if err != nil {
		return err
	}
	relaying := streaming ||
		slices.ContainsFunc(shards.Shards, func(s storage.ShardStatus) bool { return s.Alive })
	err = c.printProgress(ctx, reader, now, limit,
		survey.TopicsOf(counts, unreachable.Topics, relaying, now))
	if reader.Census.Partial() {
		fmt.Fprintf(c.Stderr, "Some counts stopped at %d rows, so problems may be missing; "+
			"use --all to count everything.\n", limit)
	}
	if err == nil && c.member != nil {
		err = c.member.CheckServiceMigrations(ctx)
	}
	return err
}

func (c *call) printTypes(counts []survey.EventCount, now time.Time) error {
	types := map[[2]string]*tally{}
	for _, e := range counts {
		key := [2]string{e.Topic, storage.TypeName(e.Type, int(e.Version))}
		if types[key] == nil {
			types[key] = &tally{Topic: key[0], Type: key[1]}
		}
		types[key].add(e, now)
	}
	if len(types) == 0 && !c.json {
		fmt.Fprintln(c.Stdout, "No pending events or dead letters.")
		return nil
	}
	list := slices.SortedFunc(maps.Values(types), func(a, b *tally) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Type, b.Type))
	})
	return c.printTallies(list, []any{"TOPIC", "TYPE"},
		func(t *tally) []any { return []any{t.Topic, t.Type} })
}

func (c *call) printShards(
	counts []survey.EventCount, shards []storage.ShardStatus, now time.Time,
) error {
	byNumber := map[int32]*tally{}
	for _, s := range shards {
		byNumber[s.Shard] = &tally{Shard: &s.Shard}
		if s.Alive {
			byNumber[s.Shard].Relay = s.Relay.String()
		}
	}
	for _, e := range counts {
		if byNumber[e.Shard] == nil {
			byNumber[e.Shard] = &tally{Shard: &e.Shard}
		}
		byNumber[e.Shard].add(e, now)
	}
	list := slices.SortedFunc(maps.Values(byNumber),
		func(a, b *tally) int { return cmp.Compare(*a.Shard, *b.Shard) })
	return c.printTallies(list, []any{"SHARD", "RELAY"},
		func(t *tally) []any { return []any{*t.Shard, cmp.Or(t.Relay, "-")} })
}

func (c *call) printTallies(list []*tally, names []any, cells func(*tally) []any) error {
	table := newTable(c.Stdout)
	if !c.json {
		table.row(append(names, "PENDING", "OLDEST", "HELD KEYS", "DELAYED", "DEAD")...)
	}
	for _, t := range list {
		if c.json {
			if err := c.printJSON(t); err != nil {
				return err
			}
			continue
		}
		table.row(append(cells(t), t.cells()...)...)
	}
	table.flush()
	return nil
}

func (c *call) printRelays(
	ctx context.Context, shards []storage.ShardStatus, publishes bool,
) error {
	v, relays := relaysJSON{Shards: len(shards)}, map[outbox.ID]bool{}
	for _, s := range shards {
		if !s.Alive {
			v.Free++
			continue
		}
		relays[s.Relay] = true
	}
	v.Relays = len(relays)
	switch {
	case c.json:
		return c.printJSON(v)
	case v.Relays == 0 && !publishes: // the service needs no relay
	case v.Relays == 0 && survey.RelayStandsBy(ctx):
		fmt.Fprintln(c.Stdout, "\nNo relay is on this store. A running process starts one when "+
			"it finds events.")
	case v.Relays == 0:
		fmt.Fprintln(c.Stdout, "\nNo relay is running, so no events are being published.")
	default:
		fmt.Fprintf(c.Stdout, "\nRunning relays: %d. Unowned shards: %d of %d.\n",
			v.Relays, v.Free, v.Shards)
	}
	return nil
}

// unreachableJSON is how --json prints a topic that a relay cannot reach.
type unreachableJSON struct {
	Topic string    `json:"unreachable_topic"`
	For   int64     `json:"for_seconds"`
	Relay outbox.ID `json:"relay"`
	Error string    `json:"error"`
}

// printUnreachable prints the topics whose circuit breakers are open, if there are any. Relays tell
// with their heartbeats.
func (c *call) printUnreachable(r storage.ListUnreachableResult) error {
	if len(r.Topics) == 0 {
		return nil
	}
	table := newTable(c.Stdout)
	if !c.json {
		fmt.Fprintln(c.Stdout, "\nUnreachable topics (their events stay pending):")
		table.row("TOPIC", "FOR", "RELAY", "ERROR")
	}
	for _, t := range r.Topics {
		if !c.json {
			table.row(t.Topic, age(t.For), t.Relay, shorten(t.Error, 100))
			continue
		}
		if err := c.printJSON(unreachableJSON{
			Topic: t.Topic, For: int64(t.For / time.Second), Relay: t.Relay, Error: t.Error,
		}); err != nil {
			return err
		}
	}
	table.flush()
	return nil
}
