package survey

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Unpublished lists the states of the events that may need an operator. Published events are left
// out, because there may be many.
var Unpublished = []eventstore.State{eventstore.StatePending, eventstore.StateDelayed,
	eventstore.StateDead}

// Relays describes the owners of a store's shards.
type Relays struct {
	Running int
	Unowned int // the shards that no running relay owns
	// Unknown is set on a PostgreSQL standby, which has no copy of the unlogged table in which
	// relays and processes report.
	Unknown bool
}

// ReadOutbox counts the events in the given states, and reads the state of the relays.
func (r *Reader) ReadOutbox(ctx context.Context, s *Survey, states ...eventstore.State) error {
	shards, err := r.store.ListShards(ctx, eventstore.ListShardsParams{})
	s.Shards, s.Relays = shards.Shards, relaysOf(shards.Shards)
	if s.Relays.Unknown = handlertx.IsReadOnly(err); err != nil && !s.Relays.Unknown {
		return err
	}
	for _, state := range states {
		counts, err := r.countEvents(ctx, state, s.Limit)
		if err != nil {
			return err
		}
		s.Events = append(s.Events, counts...)
	}
	unreachable, err := r.store.ListUnreachable(ctx, eventstore.ListUnreachableParams{})
	if err != nil && !s.Relays.Unknown {
		return err
	}
	s.Unreachable = unreachable.Topics
	s.Topics = s.sumTopics()
	return r.readDeadLetters(ctx, s)
}

func relaysOf(shards []eventstore.ShardStatus) (r Relays) {
	running := map[storage.ID]bool{}
	for _, s := range shards {
		if s.Alive {
			running[s.Relay] = true
		} else {
			r.Unowned++
		}
	}
	r.Running = len(running)
	return r
}

// ReadBacklog is a cheaper form of ReadOutbox for the gauges. It fills
// in only the topics' pending and dead events, with the same query as a relay's gauges.
func (r *Reader) ReadBacklog(ctx context.Context, s *Survey) error {
	backlog, err := r.census.Backlog(ctx, r.store.Relay, s.Limit)
	for _, t := range backlog.Topics {
		totals := Totals{Pending: t.Pending, Dead: t.DeadLetters, Oldest: t.Oldest}
		s.Topics = append(s.Topics, Topic{Name: t.Topic, Totals: totals})
	}
	return err
}

// ReadCapture reads Debezium's replication slots. Call it after ReadOutbox, because a topic needs
// no relay while Debezium reads a slot.
func (r *Reader) ReadCapture(ctx context.Context, s *Survey) error {
	store := r.store.Capture
	if store == nil || s.Relays.Unknown { // only the primary knows the slots
		return nil
	}
	state, err := store.InspectCapture(ctx, eventstore.InspectCaptureParams{})
	if err != nil {
		return err
	}
	s.Capture = &state
	if s.Streaming() {
		for i := range s.Topics {
			s.Topics[i].NoRelay = false
		}
	}
	return nil
}

// Streaming reports whether Debezium is reading a replication slot.
func (s *Survey) Streaming() bool {
	isStreaming := func(slot eventstore.Slot) bool { return slot.Active && !slot.Lost }
	return s.Capture != nil && slices.ContainsFunc(s.Capture.Slots, isStreaming)
}
