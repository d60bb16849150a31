package multistore

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// pausable is a store with the consumer c.
type pausable struct {
	fake
	delay         time.Duration // of each look
	paused, other atomic.Bool   // c, and another consumer
	gone          atomic.Bool
	reads         atomic.Int32
}

func (p *pausable) Parts() storage.Parts { return p.partsOf(p) }

func (p *pausable) Peek(
	ctx context.Context, _ eventstore.PeekParams,
) (eventstore.PeekResult, error) {
	if !waits.Sleep(ctx, p.delay) {
		return eventstore.PeekResult{}, ctx.Err()
	}
	r, err := p.fake.Peek(ctx, eventstore.PeekParams{})
	r.Paused = p.paused.Load() || p.other.Load()
	return r, err
}

// anyInbox can be embedded without hiding the method Consumer.
type anyInbox = Consumer

type pausableInbox struct {
	anyInbox
	store *pausable
}

func (i pausableInbox) KeepPause(context.Context) (bool, error) {
	i.store.reads.Add(1)
	return i.store.paused.Load(), nil
}

// startPausable starts n stores, once prepare has changed them.
func startPausable(t *testing.T, n int, prepare func([]*pausable)) (*Pause, []*pausable) {
	all := make([]*pausable, n)
	for i := range all {
		all[i] = &pausable{name: fmt.Sprintf("s%03d", i)}
	}
	prepare(all)
	c, _ := WithDefaults(stores.Config{
		List: func(context.Context) (list []stores.Location, _ error) {
			for _, p := range all {
				list = append(list, stores.Location{Name: p.name, Retired: p.gone.Load()})
			}
			return list, nil
		},
		Open: func(_ context.Context, db *stores.Database) (stores.Opened, error) {
			p := all[slices.IndexFunc(all, func(p *pausable) bool { return p.name == db.Name })]
			c := binding.Consumer{Name: "c", Inbox: pausableInbox{store: p}}
			handlers := binding.Set{Service: "s", Consumers: []binding.Consumer{c}}
			return stores.Opened{Store: p, Handlers: handlers}, nil
		},
	})
	s := New(Config{
		Config: c, Logger: slog.New(slog.DiscardHandler), Check: func(*Handle) error { return nil },
		Measure: func(context.Context, *Store) func(context.Context) error { return nil },
	})
	stop, err := s.Start(t.Context(), new(labels))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return s.Pause("c"), all
}

func expectPause(t *testing.T, p *Pause, after time.Duration, want bool) {
	t.Helper()
	time.Sleep(after)
	if got, err := p.KeepPause(t.Context()); got != want || err != nil {
		t.Fatalf("KeepPause = %v, %v; want %v", got, err, want)
	}
}

func TestPauseWaitsForAStoreThatStartsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := startPausable(t, 2, func(all []*pausable) {
			all[1].delay = 3 * time.Second
			all[1].paused.Store(true)
		})
		expectPause(t, p, 0, true)
	})
}

func TestPauseWaitsOnlyBrieflyForASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		p, _ := startPausable(t, 2, func(all []*pausable) { all[1].delay = time.Hour })
		if expectPause(t, p, 0, false); time.Since(began) > startTimeout+time.Second {
			t.Errorf("the consumer waited for %v", time.Since(began))
		}
	})
}

func TestGuardRefusesOnlyStoresThatPauseTheConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, all := startPausable(t, 2, func(all []*pausable) {
			all[0].other.Store(true)
			all[1].paused.Store(true)
			all[1].broken.Store(true)
		})
		expectPause(t, p, 0, false)
		all[1].broken.Store(false)
		time.Sleep(time.Minute)
		running, late := p.set.All()[0], p.set.All()[1]
		if _, done, err := late.Use(p.Guard(t.Context())); err == nil {
			done()
			t.Error("the consumer can use the store that pauses it")
		}
		handler, done, err := running.Use(p.Guard(t.Context()))
		if err == nil {
			defer done()
			_, done, err = late.Use(handler)
		}
		if err != nil {
			t.Fatalf("a handler cannot use both stores: %v", err)
		}
		done()
	})
}

func TestPauseOfALostStoreLastsUntilAResumptionOrItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, all := startPausable(t, 2, func(all []*pausable) { all[1].paused.Store(true) })
		expectPause(t, p, 0, true)
		all[1].broken.Store(true)
		expectPause(t, p, time.Minute, true)
		all[0].paused.Store(true)
		expectPause(t, p, time.Minute, true)
		all[0].paused.Store(false)
		expectPause(t, p, time.Minute, false)

		all[1].broken.Store(false)
		expectPause(t, p, time.Minute, true)
		all[1].gone.Store(true)
		expectPause(t, p, time.Minute, false)
	})
}

func TestPauseIsRenewedInEveryStoreByCheapChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, paused := range []bool{true, false} {
			p, all := startPausable(t, 40, func(all []*pausable) {
				for _, s := range all {
					s.paused.Store(paused)
					s.other.Store(true)
				}
			})
			expectPause(t, p, time.Minute, paused)
			for _, s := range all {
				s.reads.Store(0)
			}
			const checks = 10
			for range checks {
				expectPause(t, p, 3*time.Second, paused)
			}
			total := 0
			for _, s := range all {
				if total += int(s.reads.Load()); s.reads.Load() == 0 {
					t.Errorf("paused = %v: store %s was not read", paused, s.name)
				}
			}
			if most := checks * (pauseSample + 1); total > most {
				t.Errorf("paused = %v: %d reads, want at most %d", paused, total, most)
			}
		}
	})
}
