package inbox_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// slowListing is a store that takes a while to find no dead messages.
type slowListing struct {
	*memStore
	calls atomic.Int64
}

func (s *slowListing) Parts() storage.Parts { return s.replacedBy(s) }

func (s *slowListing) ListDeadMessages(
	context.Context, inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	s.calls.Add(1)
	time.Sleep(100 * time.Millisecond)
	return inboxstore.ListDeadMessagesResult{}, nil
}

func TestOnlyOneDeliveryWaitsForTheNextViewOfDeadMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowListing{memStore: newMemStore()}
		route := func(context.Context, *memTx, *outbox.Message) error { return nil }
		i := inbox.New("books", inbox.Store[*memTx](store),
			map[string]inbox.Route[*memTx]{"x@1": route})
		var waited atomic.Int64
		handle := func() {
			began := time.Now()
			if _, err := i.Handle(delivery.WithShared(t.Context()), taking(0)); err != nil {
				t.Error(err)
			}
			if time.Now().After(began) {
				waited.Add(1)
			}
		}
		handle()
		var running sync.WaitGroup
		for range 500 {
			running.Go(handle)
			time.Sleep(10 * time.Millisecond)
		}
		running.Wait()
		if views := store.calls.Load(); views < 5 || waited.Load() != views {
			t.Errorf("%d deliveries waited for %d views", waited.Load(), views)
		}
	})
}
