package outbox_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// sums is an Observer that adds up counters, keeps gauges, and counts the values of histograms.
type sums struct {
	mu     sync.Mutex
	values map[string]float64
}

func (s *sums) Observe(m metrics.Measurement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.values == nil {
		s.values = map[string]float64{}
	}
	if len(m.LabelValues) != len(m.Labels) {
		panic(fmt.Sprint(m.Name, " has the labels ", m.Labels, ", and the values ", m.LabelValues))
	}
	name := strings.TrimPrefix(m.Name, "outboxgen_") + fmt.Sprint(m.LabelValues)
	switch m.Kind {
	case metrics.Counter:
		s.values[name] += m.Value
	case metrics.Gauge:
		s.values[name] = m.Value
	case metrics.Histogram:
		s.values[name]++
	}
}

// expect compares some of the values.
func (s *sums) expect(t *testing.T, want map[string]float64) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, value := range want {
		if got, found := s.values[name]; !found || got != value {
			t.Errorf("%s: got %v (%v), want %v", name, got, found, value)
		}
	}
	if t.Failed() {
		t.Logf("all values: %v", s.values)
	}
}

// topical is an event whose topic is its first part, and its key the whole.
type topical struct {
	Key string `json:"key"`
}

func (e topical) EventType() outbox.EventType {
	topic, _, _ := strings.Cut(e.Key, "/")
	return outbox.EventType{
		Name: "it.happened", Version: 3, Topic: topic, Ordering: outbox.OrderingKey,
	}
}

func (e topical) EventKey() string { return e.Key }

// uncountable is a store with so many events that a full count times out.
type uncountable struct{ *storetest.Store }

func (s uncountable) Parts() storage.Parts { return s.ReplacedBy(s) }

func (uncountable) CountBacklog(
	_ context.Context, p storage.CountBacklogParams,
) (b storage.CountBacklogResult, _ error) {
	if p.Limit > eventstore.BacklogLimit {
		return b, context.DeadlineExceeded
	}
	b.Pending = p.Limit
	return b, nil
}

func TestRelayReportsAnIncompleteCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, observed := uncountable{storetest.Of(memstore.New(4))}, &sums{}
		relay, err := outbox.NewRelay(store, &outboxtest.RecordingPublisher{},
			outbox.Config{Observer: observed, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- relay.Run(ctx) }()
		time.Sleep(10 * time.Minute)
		observed.expect(t, map[string]float64{"count_incomplete[outbox]": 1})
		cancel()
		<-ended
	})
}

// TestWhatRelaysMeasure has a topic that works, one that refuses and one that cannot be reached.
func TestWhatRelaysMeasure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, observed := memstore.New(4), &sums{}
		tx := store.Begin()
		for _, key := range []string{"good/1", "good/2", "bad/1", "later/1", "gone/1", "gone/2"} {
			if _, err := tx.Enqueue(t.Context(), []outbox.Event{topical{key}}); err != nil {
				t.Fatal(err)
			}
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex
		fixed, refusals := false, 0.0 // jitter can make a retry come at any time
		relay, err := outbox.NewRelay(store, &outboxtest.FaultyPublisher{
			Next: &outboxtest.RecordingPublisher{},
			Decide: func(m *outbox.Message) outboxtest.Fault {
				mu.Lock()
				defer mu.Unlock()
				switch {
				case m.Topic == "bad":
					return outboxtest.RefuseForGood
				case m.Topic == "later" && !fixed:
					refusals++
					return outboxtest.Refuse
				case m.Topic == "gone" && !fixed:
					return outboxtest.Unreachable
				}
				return outboxtest.Deliver
			},
		}, outbox.Config{
			Observer: observed, Logger: slog.New(slog.DiscardHandler),
			MinRetryDelay: time.Hour, MaxRetryDelay: time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- relay.Run(ctx) }()
		time.Sleep(time.Minute)
		mu.Lock()
		retries := refusals
		mu.Unlock()
		observed.expect(t, map[string]float64{
			"published_total[good it.happened@3]": 2, "dead_total[bad it.happened@3]": 1,
			"retried_total[later it.happened@3]": retries, "publish_seconds[good]": 2,
			"pending[later]": 1, "retrying[later]": 1, "pending[gone]": 2,
			"count_incomplete[outbox]": 0,
			"unreachable[gone]":        1, "unreachable[later]": 0, "dead_letters[bad]": 1,
			"shards[]": 4, "held_keys[]": 3, "listening[]": 0,
		})
		var topics []string
		for _, s := range relay.Stats().Topics {
			topics = append(topics, fmt.Sprint(s.Topic, s.Open, s.Pending, s.DeadLetters))
		}
		if got := fmt.Sprint(topics); got != "[badfalse 0 1 gonetrue 2 0 laterfalse 1 0]" {
			t.Errorf("got topics %v", got)
		}
		if got := unreachable(t, store); len(got) != 1 || got[0].Topic != "gone" ||
			got[0].For <= 0 || got[0].Error == "" {
			t.Errorf("operators are told of %+v, want one topic, gone", got)
		}

		mu.Lock()
		fixed = true
		mu.Unlock()
		time.Sleep(2 * time.Hour)
		observed.expect(t, map[string]float64{
			"published_total[gone it.happened@3]": 2, "published_total[later it.happened@3]": 1,
			"pending[gone]": 0, "unreachable[gone]": 0, "pending[later]": 0, "retrying[later]": 0,
			"oldest_pending_seconds[later]": 0, "in_flight[]": 0,
		})
		if got := unreachable(t, store); len(got) != 0 {
			t.Errorf("operators are still told of %+v", got)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// unreachable returns what operators are told.
func unreachable(t *testing.T, store eventstore.Operator) []eventstore.UnreachableTopic {
	t.Helper()
	r, err := store.ListUnreachable(t.Context(), eventstore.ListUnreachableParams{})
	if err != nil {
		t.Fatal(err)
	}
	return r.Topics
}

// tidy is a store whose maintenance deletes three dead letters each time.
type tidy struct{ *memstore.Store }

func (s tidy) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (tidy) Maintain(
	context.Context, eventstore.MaintainParams,
) (eventstore.MaintainResult, error) {
	return eventstore.MaintainResult{Purged: 3}, nil
}

func TestPurgedDeadLettersAreMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		observed := &sums{}
		relay, err := outbox.NewRelay(tidy{memstore.New(1)},
			&outboxtest.RecordingPublisher{},
			outbox.Config{Observer: observed, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		if err := relay.Run(ctx); err != nil {
			t.Error(err)
		}
		observed.expect(t, map[string]float64{"purged_total[]": 6})
	})
}

// deposed is a store whose first settle comes too late: the relay has lost its lease by then.
type deposed struct {
	*memstore.Store
	late, told atomic.Bool
}

func (s *deposed) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *deposed) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	if !s.late.Swap(true) {
		return eventstore.SettleResult{}, nil
	}
	return s.Store.Settle(ctx, p)
}

func (s *deposed) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	if s.late.Load() && !s.told.Swap(true) {
		return eventstore.CheckResult{}, eventstore.ErrLeaseLost
	}
	return s.Store.Check(ctx, p)
}

// TestALostLeaseIsMeasured has an event published twice, since the first time was not settled.
func TestALostLeaseIsMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, observed := &deposed{Store: memstore.New(1)}, &sums{}
		tx := store.Begin()
		if _, err := tx.Enqueue(t.Context(), []outbox.Event{topical{"good/1"}}); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		relay, err := outbox.NewRelay(store, &outboxtest.RecordingPublisher{},
			outbox.Config{Observer: observed, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- relay.Run(ctx) }()
		time.Sleep(time.Minute)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		observed.expect(t, map[string]float64{
			"fenced_off_total[]": 1, "leases_lost_total[]": 1,
			"published_total[good it.happened@3]": 2,
		})
	})
}

func TestWhatIsEnqueuedIsCounted(t *testing.T) {
	t.Parallel()
	var observed sums
	ctx := outbox.ContextWithObserver(t.Context(), &observed)
	events := []outboxtest.Event{{Entity: "a"}, {Entity: "b"}}
	for _, ctx := range []context.Context{t.Context(), ctx, ctx} {
		if _, err := outbox.Encode(ctx, 16, events); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := outbox.Encode(ctx, 16, []outbox.Event{invalid{}}); err == nil {
		t.Error("an invalid event was accepted")
	}
	if got := observed.values["enqueued_total[things thing.happened@1]"]; got != 4 ||
		len(observed.values) != 1 {
		t.Errorf("got %v, want 4 events", observed.values)
	}
}

// invalid is an event that needs a key, and has none.
type invalid struct{ outboxtest.Event }

func (invalid) EventType() outbox.EventType {
	return outbox.EventType{Name: "x", Version: 1, Ordering: outbox.OrderingKey}
}
