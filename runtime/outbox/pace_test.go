package outbox_test

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// metered is a store that counts calls, and a publisher that records delays.
type metered struct {
	*memstore.Store
	// The instance's doorbell is rung once, after each commit.
	instance                                   *eventstore.Instance
	reads, settles, notifies, marks, watermark atomic.Int64
	notified                                   atomic.Pointer[time.Time]
	stop                                       func()

	mu     sync.Mutex
	delays []time.Duration
}

func (m *metered) Parts() storage.Parts {
	p := storetest.Replace(m.Store, m)
	p.Instance = m.instance
	return p
}

func (m *metered) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	m.reads.Add(1)
	return m.Store.Read(ctx, p)
}

func (m *metered) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	m.settles.Add(1)
	return m.Store.Settle(ctx, p)
}

func (m *metered) Notify(
	context.Context, eventstore.NotifyParams,
) (eventstore.NotifyResult, error) {
	m.notifies.Add(1)
	now := time.Now()
	m.notified.Store(&now)
	return eventstore.NotifyResult{}, nil
}

func (m *metered) Watermark(
	_ context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	if m.watermark.Swap(p.Seen) != p.Seen {
		m.marks.Add(1)
	}
	return eventstore.WatermarkResult{Seq: p.Seen}, nil
}

func (m *metered) Publish(_ context.Context, message *outbox.Message) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delays = append(m.delays, time.Since(message.CreatedAt))
	return nil
}

// startMetered starts a relay in a synctest bubble, and waits until it is idle.
func startMetered(t *testing.T, config outbox.Config) *metered {
	m := &metered{Store: memstore.New(4), instance: eventstore.NewInstance()}
	relay, err := outbox.NewRelay(m, m, config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := relay.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	m.stop = func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
	time.Sleep(3 * time.Second)
	m.reads.Store(0)
	return m
}

// commit commits n transactions of size events each, and waits for gap after each.
func (m *metered) commit(t *testing.T, n, size int, gap time.Duration) {
	for i := range n {
		events := make([]outbox.Event, size)
		for j := range events {
			events[j] = LampSwitched{Room: strconv.Itoa(i + j)}
		}
		tx := m.Begin()
		if _, err := tx.Enqueue(t.Context(), events); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		m.instance.Doorbell.RingAll()
		time.Sleep(gap)
		synctest.Wait() // for the relay's timers that fire at the same instant
	}
}

// longestDelay expects n events to be published and settled soon, and forgets them.
func (m *metered) longestDelay(t *testing.T, n int) time.Duration {
	t.Helper()
	time.Sleep(600 * time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.delays) != n || len(m.Pending()) > 0 {
		t.Fatalf("%d of %d events are published, %d pending", len(m.delays), n, len(m.Pending()))
	}
	defer func() { m.delays = nil }()
	return slices.Max(m.delays)
}

func atMost[T ~int64](t *testing.T, name string, got, limit T) {
	t.Helper()
	if got > limit {
		t.Errorf("%s: got %v, want at most %v", name, got, limit)
	}
}

func TestSteadyLoadSharesDatabaseCalls(t *testing.T) {
	for _, pace := range []time.Duration{15 * time.Millisecond, 50 * time.Millisecond} {
		for _, rate := range []int{100, 500, 1000} {
			synctest.Test(t, func(t *testing.T) {
				m := startMetered(t, outbox.Config{MinReadInterval: pace})
				m.commit(t, 4*rate, 1, time.Second/time.Duration(rate))
				atMost(t, "delay", m.longestDelay(t, 4*rate), pace)
				atMost(t, "reads", m.reads.Load(), int64(4*time.Second/pace)+40)
				atMost(t, "settles", m.settles.Load(), 30)
				atMost(t, "notifications", m.notifies.Load(), 75)
				atMost(t, "watermark moves", m.marks.Load(), 20)
			})
		}
	}
}

func TestLoneEventIsPublishedAtOnceEvenAfterLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMetered(t, outbox.Config{})
		m.commit(t, 500, 1, 2*time.Millisecond)
		m.longestDelay(t, 500)
		m.reads.Store(0)
		m.commit(t, 20, 1, 100*time.Millisecond)
		atMost(t, "reads", m.reads.Load(), 20*4)
		atMost(t, "delay", m.longestDelay(t, 20), 0)
		time.Sleep(2 * time.Second)
		atMost(t, "events above the watermark", 520-m.watermark.Load(), 0)
	})
}

func TestBacklogIsNotPaced(t *testing.T) {
	for _, c := range []outbox.Config{{}, {MaxInFlight: 64}, {MaxInFlightBytes: 1024}} {
		synctest.Test(t, func(t *testing.T) {
			c.MinReadInterval = time.Second
			m := startMetered(t, c)
			m.commit(t, 1, 2000, 0)
			atMost(t, "delay", m.longestDelay(t, 2000), 99*time.Millisecond)
		})
	}
}

func TestNegativeMinReadIntervalTurnsPacingOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMetered(t, outbox.Config{MinReadInterval: -1})
		m.commit(t, 200, 1, 2*time.Millisecond)
		atMost(t, "pending", int64(len(m.Pending())), 0)
		atMost(t, "delay", m.longestDelay(t, 200), time.Millisecond)
	})
}

func TestShutdownSettlesGatheredEventsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMetered(t, outbox.Config{})
		m.commit(t, 2, 1, 5*time.Millisecond)
		if n := len(m.Pending()); n != 1 {
			t.Fatalf("%d events are unsettled, want the second one", n)
		}
		began := time.Now()
		m.stop()
		atMost(t, "shutdown", time.Since(began), 0)
		m.longestDelay(t, 2)
	})
}

func TestLastWakeUpOfSteadyLoadIsForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMetered(t, outbox.Config{})
		for n := 100; n < 112; n++ {
			m.commit(t, n, 1, 7*time.Millisecond)
			last := time.Now().Add(-7 * time.Millisecond)
			m.longestDelay(t, n)
			if m.notified.Load().Before(last) {
				t.Errorf("no notification followed the last of %d events", n)
			}
		}
	})
}
