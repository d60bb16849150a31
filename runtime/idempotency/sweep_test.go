package idempotency

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// sweeper is a store that can only sweep. It records the gauge.
type sweeper struct {
	keystore.Store
	err   error
	gauge []float64
}

func (s *sweeper) SweepKeys(context.Context, int) (int, error) { return 0, s.err }

func (s *sweeper) Observe(m metrics.Measurement) { s.gauge = append(s.gauge, m.Value) }

func TestPruningIsDownAfterTwoFailedSweeps(t *testing.T) {
	s, denied := &sweeper{}, errors.New("denied")
	store := &parts.Store{Keys: s, Requests: new(keystore.Requests)}
	c := call{store: store, settings: configure(&Endpoint{Name: "pay"},
		[]Option{WithObserver(s), WithLogger(slog.New(slog.DiscardHandler))})}
	for _, s.err = range []error{nil, denied, denied, nil} {
		store.Requests.LastSweep.Store(0)
		c.sweepIfDue(t.Context())
	}
	if want := []float64{1, 1, 0, 1}; !slices.Equal(s.gauge, want) {
		t.Errorf("got %v, want %v", s.gauge, want)
	}
}

// recordingSweeper records whether each sweep read the index from its start.
type recordingSweeper struct {
	sweeper
	deleted int
	wasFull []bool
}

func (s *recordingSweeper) SweepKeys(context.Context, int) (int, error) {
	s.wasFull = append(s.wasFull, true)
	return s.deleted, nil
}

func (s *recordingSweeper) SweepRecentKeys(context.Context, time.Duration, int) (int, error) {
	s.wasFull = append(s.wasFull, false)
	return 0, nil
}

func TestRequestsSweepFromTheStartOnlyOnceAMinuteOrForABacklog(t *testing.T) {
	s := &recordingSweeper{deleted: sweepChunk}
	c := call{store: &parts.Store{Keys: s, RecentKeys: s, Requests: new(keystore.Requests)}}
	for _, second := range []int64{1000, 1001, 1002, 1060, 1061, 1062} {
		if err := errors.Join(c.sweepChunk(t.Context(), second)); err != nil {
			t.Fatal(err)
		}
		s.deleted = 0
	}
	if want := []bool{true, true, false, false, true, false}; !slices.Equal(s.wasFull, want) {
		t.Errorf("got %v, want %v", s.wasFull, want)
	}
}
