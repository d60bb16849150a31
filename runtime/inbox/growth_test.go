package inbox_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// distant is a store with a number of connections, whose commits take time.
type distant struct {
	*memStore
	connections chan struct{}
	deadlocks   bool // fails every batch

	mu   sync.Mutex
	most int // batches that were running or waiting for a connection
	open int
}

func (s *distant) add(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += n
	s.most = max(s.most, s.open)
}

func (s *distant) InTx(
	ctx context.Context, p inboxstore.InTxParams[*memTx],
) (inboxstore.InTxResult, error) {
	isBatch := !p.Options.Repeatable
	if isBatch {
		s.add(1)
		defer s.add(-1)
	}
	s.connections <- struct{}{}
	defer func() { <-s.connections }()
	run := p.Run
	p.Run = func(tx *memTx) error {
		err := run(tx)
		time.Sleep(time.Duration(1000*len(tx.claims)+len(s.connections)) * time.Microsecond)
		if isBatch && s.deadlocks {
			return handlertx.ErrConflict
		}
		return err
	}
	return s.memStore.InTx(ctx, p)
}

func TestBatchesUseSpareConnectionsUntilTheyDeadlock(t *testing.T) {
	for _, test := range []struct {
		connections int
		deadlocks   bool
		least, most int
	}{{100, false, 12, 16}, {1, false, 2, 6}, {100, true, 1, 4}} {
		synctest.Test(t, func(t *testing.T) {
			s := &distant{
				memStore: newMemStore(), connections: make(chan struct{}, test.connections),
				deadlocks: test.deadlocks,
			}
			i := inbox.New("books", inbox.Store[*memTx](s), map[string]inbox.Route[*memTx]{
				"x@1": func(context.Context, *memTx, *outbox.Message) error { return nil },
			}).Configure(inbox.Config{Batch: 100})
			var senders sync.WaitGroup
			for range 300 {
				senders.Go(func() {
					for range 20 {
						m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1}
						if _, err := i.Handle(t.Context(), m); err != nil {
							t.Error(err)
						}
					}
				})
			}
			if senders.Wait(); s.most < test.least || s.most > test.most {
				t.Errorf("%+v: got %d batches at once", test, s.most)
			}
		})
	}
}

// scattered is a store whose chunks each have a number of expired records.
type scattered struct {
	*memStore
	expired []int
	chunks  int
}

func (s *scattered) Parts() storage.Parts { return s.replacedBy(s) }

func (s *scattered) Forget(
	context.Context, consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	s.chunks++
	return consumerstore.ForgetResult{Forgotten: s.expired[s.chunks-1], Next: uuid.New()}, nil
}

func TestCleanUpStopsWhenFewRecordsHaveExpired(t *testing.T) {
	s := &scattered{memStore: newMemStore(), expired: []int{20_000, 5000, 14, 14, 0}}
	err := inbox.New("books", inbox.Store[*memTx](s), map[string]inbox.Route[*memTx]{}).
		Configure(inbox.Config{Retention: time.Hour}).Upkeep(t.Context())
	if s.chunks != 3 || err != nil {
		t.Errorf("got %d chunks and %v, want 3", s.chunks, err)
	}
}

// paged is a store with nothing to forget, which records where each chunk starts.
type paged struct {
	*memStore
	starts []byte
}

func (s *paged) Parts() storage.Parts { return s.replacedBy(s) }

func (s *paged) Forget(
	_ context.Context, p consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	s.starts = append(s.starts, p.After[0])
	return consumerstore.ForgetResult{Next: outbox.ID{p.After[0] + 1}, Random: outbox.ID{70}}, nil
}

func TestCleanUpOfANewProcessContinuesAtARandomChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &paged{memStore: newMemStore()}
		i := inbox.New("books", inbox.Store[*memTx](s), map[string]inbox.Route[*memTx]{}).
			Configure(inbox.Config{Retention: time.Hour})
		for range 3 {
			if err := i.Upkeep(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if got := fmt.Sprint(s.starts); got != "[0 70 71]" {
			t.Errorf("the chunks started at %s, want [0 70 71]", got)
		}
	})
}
