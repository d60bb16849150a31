package health_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// stalling is a store, publisher and observer, one of whose methods does not respond.
type stalling struct {
	*memstore.Store
	method string
	until  context.Context // if set, the method ignores its own context
}

func (s stalling) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s stalling) stall(ctx context.Context, method string) error {
	if method != s.method {
		return nil
	}
	if s.until != nil {
		ctx = s.until
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s stalling) Publish(ctx context.Context, _ *outbox.Message) error {
	return s.stall(ctx, "Publish")
}

func (s stalling) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	if err := s.stall(ctx, "Read"); err != nil {
		return eventstore.ReadResult{}, err
	}
	return s.Store.Read(ctx, p)
}

func (s stalling) Observe(m metrics.Measurement) { _ = s.stall(s.until, m.Name) }

func TestRelayIsStuckOnlyIfACallIgnoresItsDeadline(t *testing.T) {
	for _, test := range []struct{ method, stuck string }{
		{"none", ""}, {"Publish", ""}, {"Read", ""},
		{"Publish", "publisher"}, {"Read", "relay read loop"},
		{metric.Published.Name, "relay settle loop"}, {metric.Shards.Name, "relay metrics loop"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
			defer stop()
			s := stalling{Store: memstore.New(1), method: test.method}
			if test.stuck != "" {
				s.until = ctx
			}
			relay, err := outbox.NewRelay(s, s,
				outbox.Config{Observer: s, Logger: slog.New(slog.DiscardHandler)})
			tx := s.Begin()
			_, enqueued := tx.Enqueue(ctx, []outbox.Event{outboxtest.Event{}})
			if err := errors.Join(err, enqueued, tx.Commit()); err != nil {
				t.Fatal(err)
			}
			m, failures := health.Monitor{Grace: time.Second}, make(chan error, 1)
			go func() {
				var all error
				for ; ctx.Err() == nil; time.Sleep(time.Second) {
					all = errors.Join(all, m.Check())
				}
				failures <- all
			}()
			_ = relay.Run(m.Context(ctx))
			if err := <-failures; (err == nil) != (test.stuck == "") ||
				!strings.Contains(fmt.Sprint(err), test.stuck) {
				t.Errorf("%+v: got %.100v", test, err)
			}
		})
	}
}
