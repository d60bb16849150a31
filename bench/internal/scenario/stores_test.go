//go:build servers

package scenario

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/bench/internal/child"
	"github.com/outboxgen/outboxgen/bench/internal/host"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
)

func newTestEstate(t *testing.T, fixture host.Fixture, as layout, n int) *estate {
	t.Helper()
	e, err := newEstate(t.Context(), newLab(t), fixture, as, n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.drop)
	return e
}

func TestIdleSchemasAreCountedAndWoken(t *testing.T) {
	t.Parallel()
	e := newTestEstate(t, host.Payments, asSchemas, 3)
	if err := e.withBroker(); err != nil {
		t.Fatal(err)
	}
	var watch stopwatch
	e.Published = watch.publish
	err := host.Run(t.Context(), e.Config, func(ctx context.Context, s *host.Service) error {
		stats := func() (host.Stats, error) { return s.Stats(), nil }
		if err := awaitIdle(ctx, len(e.Stores), stats); err != nil {
			return err
		}
		if got := s.Stats(); got.Upkeep == 0 || got.Statements <= got.Upkeep || got.Peak < 2 {
			t.Errorf("got %+v, want polls and upkeep on separate connections", got)
		}
		for i, from := range []producer{sameProcess, withWakeups} {
			took, err := from.wake(ctx, s, &watch, e.Stores[1+i:][:1])
			if err != nil || len(took) != 1 {
				t.Errorf("%s: got delays %v and error %v, want one delay", from, took, err)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestServiceProcessRelaysALoad(t *testing.T) {
	t.Parallel()
	e := newTestEstate(t, host.Orders, asDatabases, 1)
	if err := e.withBroker(); err != nil {
		t.Fatal(err)
	}
	ctx, db := t.Context(), e.databases[0]
	err := child.Serve(ctx, e.Config, func(s *child.Service) error {
		return relayLoad(ctx, db, s, rival.Uniform(25).Orders(), 10)
	})
	if err == nil {
		err = expectEmpty(ctx, db)
	}
	if err != nil {
		t.Error(err)
	}
}
