package console

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// countLimit is the number of rows beyond which the overview counts a state less often.
const countLimit = 10_000

// amount is a count that may have been cut short.
type amount struct {
	N       int
	AtLeast bool
}

func (a amount) String() string {
	if a.AtLeast {
		return number(a.N) + "+"
	}
	return number(a.N)
}

// tally holds the figures of a topic, a consumer or a queue.
type tally struct {
	Pending, Delayed, Dead amount
	Held, Refused          int // keys
	Oldest                 time.Duration
	Unreachable            bool
}

// tallies holds the figures of all topics, consumers or queues.
type tallies struct {
	tally
	By       map[string]*tally
	Retrying int
	Rate     float64 // completions per second
}

func newTallies(names []string) *tallies {
	t := &tallies{By: map[string]*tally{}}
	for _, name := range names {
		t.of(name)
	}
	return t
}

func (t *tallies) of(name string) *tally {
	if t.By[name] == nil {
		t.By[name] = &tally{}
	}
	return t.By[name]
}

// sum computes the totals, and marks the amounts that the limit may have cut.
func (t *tallies) sum(limit int) {
	amounts := func(t *tally) []*amount { return []*amount{&t.Pending, &t.Delayed, &t.Dead} }
	for i, total := range amounts(&t.tally) {
		for _, part := range t.By {
			total.N, t.Oldest = total.N+amounts(part)[i].N, max(t.Oldest, part.Oldest)
		}
		total.AtLeast = limit > 0 && total.N >= limit
		for _, part := range t.By {
			amounts(part)[i].AtLeast = total.AtLeast
		}
	}
}

// figures is the state of the service at one time. Consumers and Queues are nil if it has none.
type figures struct {
	At                        time.Time
	Topics, Consumers, Queues *tallies
	Survey                    *survey.Survey
	Lag                       int
	LagUnknown                bool // for some consumer
	Relays, Shards, Unowned   int
	Cut                       bool
	Shared                    bool // the store is one of several
	Idle                      bool // and a process starts its relay when it has events
}

// measure reads the figures. The limit is as for census.Count.
func (h *Handler) measure(ctx context.Context, limit int) (*figures, error) {
	now, err := h.now(ctx)
	f := &figures{At: now}
	for _, step := range []func(context.Context, *figures, int) error{
		h.measureTopics, h.measureRelays, h.measureHandlers,
	} {
		if err == nil {
			err = step(ctx, f, limit)
		}
	}
	f.Cut = limit > 0 && h.reader.Census.Partial()
	if !f.Cut {
		limit = 0
	}
	for _, t := range []*tallies{f.Topics, f.Consumers, f.Queues} {
		if t != nil {
			t.sum(limit)
		}
	}
	return f, err
}

func (h *Handler) measureTopics(ctx context.Context, f *figures, limit int) error {
	f.Topics = newTallies(h.names("pending")["topic"])
	for _, state := range []storage.State{
		storage.StatePending, storage.StateDelayed, storage.StateDead,
	} {
		counts, err := h.reader.CountEvents(ctx, state, limit)
		if err != nil {
			return err
		}
		for _, c := range counts {
			t := f.Topics.of(c.Topic)
			t.Held += c.Holding
			t.Refused += c.Refused
			switch state {
			case storage.StatePending:
				t.Pending.N, t.Oldest = t.Pending.N+c.Events, max(t.Oldest, f.At.Sub(c.Oldest))
			case storage.StateDelayed:
				t.Delayed.N += c.Events
			default:
				t.Dead.N += c.Events
			}
		}
	}
	return nil
}

func (h *Handler) measureRelays(ctx context.Context, f *figures, _ int) error {
	shards, err := h.store.ListShards(ctx, storage.ListShardsParams{})
	if err != nil {
		return err
	}
	relays := map[outbox.ID]bool{}
	for _, s := range shards.Shards {
		if s.Alive {
			relays[s.Relay] = true
		} else {
			f.Unowned++
		}
	}
	f.Relays, f.Shards = len(relays), len(shards.Shards)
	f.Shared, f.Idle = h.name != "", f.Relays == 0 && survey.RelayStandsBy(ctx)
	unreachable, err := h.store.ListUnreachable(ctx, storage.ListUnreachableParams{})
	for _, u := range unreachable.Topics {
		f.Topics.of(u.Topic).Unreachable = true
	}
	return optional(err)
}

func (h *Handler) measureHandlers(ctx context.Context, f *figures, limit int) (err error) {
	if f.Survey, err = h.reader.Read(ctx, f.At, limit); err != nil {
		return err
	}
	for i := range f.Survey.Processes {
		f.Survey.Processes[i].Failures = nil // too large to keep with each sample
		f.Survey.Processes[i].SlowFailures = nil
	}
	var rates survey.Rates
	for _, p := range f.Survey.Live() {
		rates.Events += p.Rates.Events
		rates.Messages += p.Rates.Messages
		rates.Jobs += p.Rates.Jobs
	}
	f.Topics.Rate, f.Survey.Topics, f.Survey.Store = rates.Events, f.topics(), h.name
	if h.inbox != nil {
		f.Consumers = newTallies(nil)
		f.Consumers.Rate = rates.Messages
	}
	for _, c := range f.Survey.Consumers {
		t := f.Consumers.of(c.Name)
		t.Pending.N, t.Oldest = c.Waiting.Count, c.LongestWait()
		if t.Dead.N = c.Dead.Count; c.Lag != nil {
			f.Lag += *c.Lag
		}
		f.LagUnknown = f.LagUnknown || c.Lag == nil
	}
	if h.jobs != nil {
		f.Queues = newTallies(nil)
		f.Queues.Rate = rates.Jobs
	}
	for _, q := range f.Survey.Queues {
		t := f.Queues.of(q.Queue)
		t.Pending.N, t.Delayed.N = q.Ready, q.Delayed
		t.Dead.N, t.Oldest = q.Dead, q.Oldest
		f.Queues.Retrying += q.Retrying.Count
	}
	return nil
}

func (f *figures) topics() (all []survey.Topic) {
	for _, name := range slices.Sorted(maps.Keys(f.Topics.By)) {
		t := f.Topics.By[name]
		all = append(all, survey.Topic{
			Name: name, Pending: t.Pending.N, Refused: t.Refused, Dead: t.Dead.N,
			Oldest: t.Oldest, NoRelay: f.Relays == 0, Unreachable: t.Unreachable,
		})
	}
	return all
}
