package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/erase/erasestore"
	"github.com/outboxgen/outboxgen/runtime/internal/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func runEventsChange(ctx context.Context, c *call) error {
	f, err := c.selectedToChange(ctx)
	if err != nil {
		return err
	}
	return c.changeSelected(ctx, operation.Selection{Filter: f}, nil)
}

func runEventsResend(ctx context.Context, c *call) error {
	f, err := c.selectedToChange(ctx)
	if err != nil {
		return err
	}
	if !c.captured() {
		return errors.New("events resend: relay.mode is not debezium; use events retry-now" +
			c.storeFlag())
	}
	return c.changeSelected(ctx, operation.Selection{Filter: f},
		c.counter(storage.StatePending, f))
}

// replay is one run of events replay.
type replay struct {
	*call
	filter           storage.Filter
	consumer, reason string
	again            bool
}

func replayFlags(c *call) {
	c.textFilter(&c.args.recipient, "consumer", "`name` of the consumer that receives the events")
	c.flags.BoolVar(&c.args.again, "again", false,
		"also apply events that the consumer has already applied, once per distinct --reason")
	c.flags.BoolVar(&c.args.latest, "latest", false,
		"of the events with one id and version, send the latest, such as a correction")
}

func runEventsReplay(ctx context.Context, c *call) (err error) {
	r := &replay{call: c, consumer: c.args.recipient, again: c.args.again}
	r.filter, err = c.selectedToChange(ctx)
	switch {
	case err != nil:
		return err
	case r.consumer == "":
		return errors.New("events replay: --consumer is required")
	case strings.ContainsFunc(r.consumer, unicode.IsSpace) || oneLine(r.consumer) != r.consumer:
		return fmt.Errorf("events replay: %q is not a valid consumer name", r.consumer)
	}
	r.reason = strings.TrimSpace(c.args.reason)
	if !slices.Contains(c.consumerNames(), r.consumer) {
		fmt.Fprintf(c.Stderr, "The name %q is unchecked: this program does not run that consumer. "+
			"If it is misspelt, every consumer ignores the replay.\n", r.consumer)
	}
	probe := storage.PurgeParams{What: storage.PurgePublished, CountOnly: true}
	if _, err := c.Store.Purge(ctx, probe); errors.Is(err, storage.ErrUnsupported) {
		fmt.Fprintln(c.Stderr, "Published events are not kept; set relay.retention.")
	}
	selection := "consumer=" + r.consumer
	if c.args.latest {
		selection += " latest"
	}
	if r.again {
		selection += " again"
		fmt.Fprintln(c.Stderr, "The consumer applies each event once per --reason. Keep the "+
			"reason to resume a replay; change it to apply the events another time.")
	}
	return c.carryOut(ctx, strings.TrimSpace(selection+" "+r.filter.String()), change{
		one: "published event", many: "published events", done: "published again for " + r.consumer,
		count: r.count,
		next:  operation.InBatches(r.selectAll, r.enqueue),
	})
}

// count counts the selection. A dry run also reads it, to warn of repeated ids before any is sent.
func (r *replay) count(ctx context.Context) (int, error) {
	if r.args.write {
		return r.counter(storage.StatePublished, r.filter)(ctx)
	}
	events, err := r.selectAll(ctx)
	return len(events), err
}

// retained identifies a published event. It is small because a replay holds one for every event.
type retained struct {
	storage.Position
	at      time.Time // of publication
	created int64     // the event's own time, in microseconds
	kind    *retainedKind
	key     uint64 // a hash, or 0 without a key
}

// retainedKind holds what many retained events have in common.
type retainedKind struct {
	name    string
	version int32
	policy  storage.Policy
}

func (r *replay) selectAll(ctx context.Context) (events []retained, err error) {
	shared := map[retainedKind]*retainedKind{}
	visit := func(e *storage.EventStatus) {
		if e.ContentType == erasestore.Cleared {
			return
		}
		// Published events are stored without their policy, so it comes from the catalogue.
		t, known := r.typeOf(e.Type, e.Version)
		policy := storage.Policy{
			Strict:        t.Ordering == outbox.OrderingStrict,
			Unordered:     known && t.Ordering == outbox.OrderingNone && e.Key != "",
			MaxAttempts:   int32(t.Retry.MaxAttempts),
			MinRetryDelay: t.Retry.MinDelay, MaxRetryDelay: t.Retry.MaxDelay, Wire: t.Wire,
			Schema: t.Schema,
		}
		kind := retainedKind{e.Type, e.Version, policy}
		if shared[kind] == nil {
			shared[kind] = &kind
		}
		events = append(events,
			retained{e.Position, e.At, e.CreatedAt.UnixMicro(), shared[kind], hashKey(e.Key)})
	}
	err = operation.EachEvent(ctx, r.Store, storage.StatePublished, r.filter, visit)
	restoreKeyOrder(events)
	latest, repeats := findLatest(events)
	if r.args.latest {
		events = replaceWithLatest(events, latest)
	} else if repeats > 0 {
		fmt.Fprintf(r.Stderr, "Events that repeat an id: %d. The consumer applies the first "+
			"payload that it accepts. If the repeats are corrections, add --latest.\n", repeats)
	}
	return events, err
}

// enqueue republishes events in the given order. A store may sort the events of one call by time.
func (r *replay) enqueue(ctx context.Context, events []retained) (total int, err error) {
	for len(events) > 0 && err == nil {
		var n int
		run := ascendingRun(events)
		n, err = r.republish(ctx, events[:run])
		total, events = total+n, events[run:]
	}
	return total, err
}

func (r *replay) republish(ctx context.Context, events []retained) (int, error) {
	p := storage.RepublishEventsParams{Consumer: r.consumer}
	for _, e := range events {
		p.Events = append(p.Events, storage.RepublishedEvent{
			Position: e.Position, At: e.at, Base: e.kind.policy, ReplayID: r.id(e.Event),
		})
	}
	result, err := r.Store.RepublishEvents(ctx, p)
	if errors.Is(err, storage.ErrUnsupported) {
		err = fmt.Errorf("%w: set relay.retention in the catalogue", err)
	}
	return result.Enqueued, err
}

// id returns the replay id of an event, or zero without --again. It does not depend on the run, so
// the inbox deduplicates a command that is repeated, resumed or run twice at once. Inboxes store
// these ids: do not change the formula.
func (r *replay) id(event outbox.ID) outbox.ID {
	if !r.again {
		return outbox.ID{}
	}
	return uuid.NewSHA1(event, []byte("replay "+r.consumer+" "+r.reason))
}
