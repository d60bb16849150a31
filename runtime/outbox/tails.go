package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/tail"
)

const (
	// tailInterval is how often the relay asks whether a topic is due to be read back.
	tailInterval = time.Second
	// failingChecks is how long reading back may fail beside working publishes before it is logged.
	failingChecks = time.Minute
)

// tails connects a session's tail.Tracker with the store and the publisher. A session has none
// unless its publisher is a PositionReader.
type tails struct {
	*sessionState
	tracker *tail.Tracker
	wake    chan struct{}
	stop    context.CancelFunc // ends the tracker's checks

	isRetained atomic.Bool // the store keeps published events
	isDenied   atomic.Bool // the role may not use the table
}

// newTails returns nil unless the publisher is a PositionReader. The caller must call close.
func newTails(s *sessionState) *tails {
	reader, ok := s.publisher.(PositionReader)
	if !ok {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	t := &tails{sessionState: s, wake: make(chan struct{}, 1), stop: stop}
	t.tracker = tail.New(ctx, trackerConfig(reader, s.config, func() { waits.Signal(t.wake) }))
	return t
}

func trackerConfig(reader PositionReader, config Config, wake func()) tail.Config {
	return tail.Config{
		Connection: reader.Connections,
		ReadBack: func(ctx context.Context, topic string, at []checkpoint.Position) []error {
			export := func(p checkpoint.Position) BrokerPosition { return BrokerPosition(p) }
			return reader.ReadBack(ctx, topic, convert.Map(at, export))
		},
		IsOutage: func(err error) bool { return errors.Is(err, ErrUnreachable) },
		Timeout:  config.PublishTimeout / 3, // a publish may wait for two checks
		Wake:     wake,
	}
}

func (t *tails) close() {
	if t != nil {
		t.stop()
		t.tracker.Wait()
	}
}

// own reads the positions that the former owners of some shards have stored.
func (t *tails) own(ctx context.Context, owned []eventstore.Ownership) error {
	if t == nil {
		return nil
	}
	stored, err := t.store.ListCheckpoints(ctx, eventstore.ListCheckpointsParams{})
	if handlertx.IsDenied(err) {
		t.isDenied.Store(true)
		const advice = "the relay cannot notice that the broker has lost events; grant its role " +
			"SELECT, INSERT, UPDATE, DELETE on outbox_position, and restart it"
		if _, logged := t.health.warned.LoadOrStore(advice, true); !logged {
			t.config.Logger.WarnContext(ctx, "outbox: "+advice)
		}
		return nil
	}
	if err != nil {
		return err
	}

	t.isRetained.Store(stored.Retention > 0)
	t.tracker.Own(owned, stored.Checkpoints)
	waits.Signal(t.wake)
	return nil
}

func (t *tails) disown(gone []eventstore.Ownership) {
	if t != nil {
		t.tracker.Disown(gone)
	}
}

// begin returns the ticket of an attempt, or nil if no positions are kept. It returns an error if
// the topic's lost events have to be published first.
func (t *tails) begin(topic string) (*tail.Ticket, error) {
	if t == nil || t.isDenied.Load() {
		return nil, nil
	}
	ticket, err := t.tracker.Begin(topic)
	return ticket, Unreachable(err)
}

func isUnanswered(o ledger.Outcome) bool {
	return o.Result == ledger.Unreachable || o.Result == ledger.Silent
}

// checkpoints returns the rows that store the positions of events, in the settle of those events.
func (t *tails) checkpoints(events []*ledger.Event) []eventstore.Checkpoint {
	if t == nil || t.isDenied.Load() {
		return nil
	}
	settled := tail.Settled{}
	for _, e := range events {
		if e.Verdict != ledger.Published {
			continue
		}
		var flags checkpoint.Flags
		if !t.isRetained.Load() || isRepublished(e) {
			flags |= checkpoint.Unretained
		}
		if isFormatted(e.Policy) {
			flags |= checkpoint.Formatted
		}

		topic := eventOf(e.Item).Topic
		if settled[topic] == nil {
			settled[topic] = map[int32]checkpoint.Flags{}
		}
		settled[topic][e.Shard] |= flags
	}
	return t.tracker.Checkpoints(settled)
}

func isFormatted(p eventstore.Policy) bool {
	return p.Wire != eventstore.Wire{} || p.Schema != eventstore.RegisteredSchema{}
}

// watch has the positions read back and lost events resent, until ctx ends.
func (t *tails) watch(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var restoring sync.Map // the topics that have a goroutine

	for isFirst := true; ctx.Err() == nil; isFirst = false {
		for _, topic := range t.tracker.Topics() {
			topic.CheckIfDue()
			t.health.report(ctx, "reading back the last events of "+topic.Name,
				topic.Failure(failingChecks))
			if !topic.NeedsAttention() {
				continue
			}
			if _, isRunning := restoring.LoadOrStore(topic, true); !isRunning {
				running.Go(func() {
					defer restoring.Delete(topic)
					t.restore(ctx, topic, true)
				})
			}
		}

		if t.tracker.IsCrowded() || isFirst {
			t.thin(ctx)
		}
		waits.SleepOrWake(ctx, tailInterval, t.wake)
	}
}

// watchOnce is like watch, but examines each topic once, and does not wait for outages to end.
func (t *tails) watchOnce(ctx context.Context) {
	for _, topic := range findTroubled(ctx, t.tracker) {
		t.restore(ctx, topic, false)
	}
	t.thin(ctx)
}

// findTroubled reads back each topic, and returns those that are lost or replaced.
func findTroubled(ctx context.Context, tracker *tail.Tracker) []*tail.Topic {
	topics := tracker.Topics()
	for _, topic := range topics {
		topic.CheckIfDue()
	}
	return slices.DeleteFunc(topics, func(topic *tail.Topic) bool {
		topic.AwaitCheck(ctx)
		return !topic.NeedsAttention()
	})
}

// thin merges old rows of the table.
func (t *tails) thin(ctx context.Context) {
	if t.isDenied.Load() || len(t.tracker.Topics()) == 0 {
		return
	}
	ctx, cancel := waits.Linger(ctx, endGrace)
	defer cancel()
	stored, err := t.list(ctx)
	if changes := checkpoint.Thin(stored.Checkpoints); err == nil && len(changes.Save) > 0 {
		err = t.replace(ctx, changes)
	}
	t.health.report(ctx, "merging old positions", err)
}

func (t *tails) list(ctx context.Context) (r eventstore.ListCheckpointsResult, err error) {
	err = bounded(ctx, t.store, t.config.Lease, func(ctx context.Context) (err error) {
		r, err = t.store.ListCheckpoints(ctx, eventstore.ListCheckpointsParams{})
		return err
	})
	return r, err
}

func (t *tails) replace(ctx context.Context, p eventstore.ReplaceCheckpointsParams) error {
	return bounded(ctx, t.store, t.config.Lease, func(ctx context.Context) error {
		_, err := t.store.ReplaceCheckpoints(ctx, p)
		return err
	})
}

// CheckBroker reads back the positions of the latest published events, and calls RunOnce if the
// broker has lost any. Run and RunOnce make this check themselves, so it is for a program that runs
// a relay only while events are pending. It writes nothing unless there is a loss, and leaves a
// position that it cannot read to the next check.
func (r *Relay) CheckBroker(ctx context.Context) error {
	reader, ok := r.publisher.(PositionReader)
	if !ok {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, r.config.Lease)
	defer cancel()
	stored, err := r.store.ListCheckpoints(limited, eventstore.ListCheckpointsParams{})
	if handlertx.IsDenied(err) {
		return nil // a running relay warns of it
	} else if err != nil {
		return fmt.Errorf("outbox: check the broker: %w", err)
	}

	tracker := tail.New(ctx, trackerConfig(reader, r.config, func() {}))
	defer tracker.Wait()
	tracker.Observe(stored.Checkpoints)
	if len(findTroubled(ctx, tracker)) > 0 {
		_, err = r.RunOnce(ctx)
	}
	return err
}
