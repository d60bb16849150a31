package outbox_test

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// hostedStore is an empty outbox whose earlier events have all been read.
type hostedStore struct {
	*storetest.Store
	connections, readsFromStart, maintained atomic.Int64
}

func (s *hostedStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *hostedStore) Check(
	context.Context, eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	return eventstore.CheckResult{Connections: s.connections.Load()}, nil
}

func (s *hostedStore) Read(
	_ context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	if p.Shards[0].After == 0 {
		s.readsFromStart.Add(1)
	}
	return eventstore.ReadResult{Ends: []eventstore.ReadEnd{{Seq: 100}}}, nil
}

func (s *hostedStore) Watermark(
	context.Context, eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	return eventstore.WatermarkResult{Seq: math.MaxInt64}, nil
}

func (s *hostedStore) Maintain(
	context.Context, eventstore.MaintainParams,
) (eventstore.MaintainResult, error) {
	s.maintained.Add(1)
	return eventstore.MaintainResult{}, nil
}

// runHosted runs a relay for ten simulated seconds, and leaves it running.
func runHosted(t *testing.T, c outbox.Config) *hostedStore {
	s := &hostedStore{Store: storetest.Of(memstore.New(1))}
	relay, err := outbox.NewRelay(s, &outboxtest.RecordingPublisher{}, c)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- relay.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	time.Sleep(10 * time.Second)
	return s
}

func TestRelayRereadsShardsAfterReconnecting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runHosted(t, outbox.Config{})
		for connections := range int64(2) {
			s.readsFromStart.Store(0)
			s.connections.Store(connections)
			time.Sleep(10 * time.Second)
			if got := s.readsFromStart.Load(); got != connections {
				t.Errorf("got %d rereads after %d new connections", got, connections)
			}
		}
	})
}

func TestPauseMaintenanceSkipsMaintain(t *testing.T) {
	for paused, want := range map[bool]int64{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			s := runHosted(t, outbox.Config{PauseMaintenance: paused})
			if got := s.maintained.Load(); got != want {
				t.Errorf("paused %v: got %d calls, want %d", paused, got, want)
			}
		})
	}
}
