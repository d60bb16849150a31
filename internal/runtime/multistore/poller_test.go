package multistore

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// schema is a store that can be locked.
type schema struct {
	fake
	locked atomic.Bool
	looks  atomic.Int32
}

func (s *schema) Parts() storage.Parts { return s.partsOf(s) }

func (s *schema) Peek(ctx context.Context, p eventstore.PeekParams) (eventstore.PeekResult, error) {
	if s.looks.Add(1); s.locked.Load() {
		return eventstore.PeekResult{}, connbudget.ErrSlow
	}
	return s.fake.Peek(ctx, p)
}

type quietWatcher struct{ connbudget.Watcher }

func (quietWatcher) Listen(context.Context, string, bool, func(string)) bool { return false }
func (quietWatcher) Wait(ctx context.Context)                                { <-ctx.Done() }
func (quietWatcher) Close()                                                  {}
func (quietWatcher) ReadOnly() bool                                          { return false }

func TestSlowSchemaIsLookedAtRarelyUntilItRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := map[string]*schema{"a": {fake: fake{name: "a"}}, "b": {fake: fake{name: "b"}}}
		c, _ := WithDefaults(stores.Config{
			List: func(context.Context) ([]stores.Location, error) {
				return []stores.Location{{Name: "a"}, {Name: "b"}}, nil
			},
			Open: func(_ context.Context, db *stores.Database) (stores.Opened, error) {
				connbudget.Of(db.Link).SetPostgres(&connbudget.Postgres{
					Watch: func(*connbudget.Member) connbudget.Watcher { return quietWatcher{} },
				})
				return stores.Opened{Store: all[db.Name], Handlers: binding.Set{Service: "s"}}, nil
			},
		})
		s := New(Config{
			Config: c, Logger: slog.New(slog.DiscardHandler),
			Check:   func(*Handle) error { return nil },
			Measure: func(context.Context, *Store) func(context.Context) error { return nil },
		})
		stop, err := s.Start(t.Context(), new(labels))
		if err != nil {
			t.Fatal(err)
		}
		defer stop()
		time.Sleep(time.Second)
		all["a"].locked.Store(true)
		time.Sleep(10 * time.Minute)
		if slow, other := all["a"].looks.Load(), all["b"].looks.Load(); slow > other/5 {
			t.Errorf("%d looks at the slow schema, and %d at the other", slow, other)
		}
		all["a"].locked.Store(false)
		time.Sleep(2 * maxRest)
		if s.All()[0].State() != Ready {
			t.Errorf("the schema is still %s", s.All()[0].State())
		}
	})
}
