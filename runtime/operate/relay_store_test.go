package operate_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

type secondStore struct {
	*memstore.Store
	instance *eventstore.Instance
}

func (s *secondStore) Parts() storage.Parts {
	p := *parts.Of(s.Store)
	p.Instance = s.instance
	return &p
}

func TestRelayStoreIsWokenByEnqueuesOnTheMainStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, store: memstore.New(1)}
		var broker outboxtest.RecordingPublisher
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan int)
		c := servicetest.OnBroker(w.store, servicetest.Publishing(&broker), nil)
		c.Service.RelayStore = &secondStore{w.store, eventstore.NewInstance()}
		go func() {
			ended <- operate.Run(ctx, c,
				operate.Process{Args: []string{"relay", "--poll-interval=1h"}, Stderr: t.Output()})
		}()
		time.Sleep(5*time.Minute + 3*time.Second) // until polls are far apart
		w.enqueue(outboxtest.Event{})
		time.Sleep(100 * time.Millisecond)
		published := len(broker.Messages())
		stop()
		if code := <-ended; code != operate.ExitOK || published != 1 {
			t.Errorf("got exit code %d and %d published events", code, published)
		}
	})
}

// reportedStore counts the reports that a process saves in it.
type reportedStore struct {
	*memstore.Store
	reports atomic.Int64
}

func (s *reportedStore) Parts() storage.Parts {
	p := *parts.Of(s.Store)
	p.Processes = s
	return &p
}

func (s *reportedStore) SaveProcess(context.Context, eventstore.Process) error {
	s.reports.Add(1)
	return nil
}

func (*reportedStore) ListProcesses(context.Context) ([]eventstore.Process, error) {
	return nil, nil
}

// Slow handlers can take every connection of the main store, and the process would then seem dead.
func TestProcessSavesItsReportsThroughTheRelayStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := memstore.New(1)
		main, relay := &reportedStore{Store: database}, &reportedStore{Store: database}
		publishing := servicetest.Publishing(new(outboxtest.RecordingPublisher))
		c := servicetest.OnBroker(main, publishing, nil)
		c.Service.RelayStore = relay

		ctx, stop := context.WithCancel(t.Context())
		defer time.AfterFunc(time.Minute, stop).Stop()
		code := operate.Run(ctx, c, operate.Process{Args: []string{"relay"}, Stderr: t.Output()})

		inMain, inRelay := main.reports.Load(), relay.reports.Load()
		if code != operate.ExitOK || inMain != 0 || inRelay == 0 {
			t.Errorf("got exit code %d, %d reports through Store and %d through RelayStore",
				code, inMain, inRelay)
		}
	})
}
