package inbox_test

import (
	"context"
	"errors"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type claimKey struct {
	consumer string
	event    outbox.ID
}

// memStore is an inbox.Store in memory, beside it the effects of handlers, which commit and roll
// back with it.
type memStore struct {
	meminbox.Store
	commitErr error // what a commit fails with; nothing is kept then

	mu      sync.Mutex
	handled map[claimKey]bool
	locks   map[claimKey]*memTx
	effects []string
	pending map[outbox.ID]int // events that wait, by what caused them
}

func newMemStore() *memStore {
	return &memStore{handled: map[claimKey]bool{}, locks: map[claimKey]*memTx{},
		pending: map[outbox.ID]int{}}
}

type memTx struct {
	claims       []claimKey
	effects      []string
	redispatched []outbox.ID
}

func (tx *memTx) effect(s string) { tx.effects = append(tx.effects, s) }

func (s *memStore) Parts() storage.Parts { return s.replacedBy(s) }

// typedStore is a memStore, or a wrapper that embeds one.
type typedStore interface {
	inbox.Store[*memTx]
	consumerstore.Operations
}

// replacedBy returns the parts of a wrapper of s.
func (s *memStore) replacedBy(wrapper typedStore) *parts.Store {
	p := *parts.Of(&s.Store)
	p.Inbox = untypedStore{wrapper}
	return &p
}

type untypedStore struct{ typedStore }

func (s untypedStore) InTx(
	ctx context.Context, p inboxstore.InTxParams[any],
) (inboxstore.InTxResult, error) {
	run := func(tx *memTx) error { return p.Run(tx) }
	return s.typedStore.InTx(ctx, inboxstore.InTxParams[*memTx]{Options: p.Options, Run: run})
}

func (s *memStore) InTx(
	ctx context.Context, p inboxstore.InTxParams[*memTx],
) (inboxstore.InTxResult, error) {
	tx := &memTx{}
	defer s.unlock(tx)
	if err := errors.Join(p.Run(tx), ctx.Err(), s.commitErr); err != nil {
		return inboxstore.InTxResult{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range tx.claims {
		s.handled[key] = true
	}
	for _, cause := range tx.redispatched {
		delete(s.pending, cause)
	}
	s.effects = append(s.effects, tx.effects...)
	return inboxstore.InTxResult{}, nil
}

func (s *memStore) unlock(tx *memTx) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, holder := range s.locks {
		if holder == tx {
			delete(s.locks, key)
		}
	}
}

func (s *memStore) Claim(
	_ context.Context, untyped any, p consumerstore.ClaimParams,
) (consumerstore.ClaimResult, error) {
	tx := untyped.(*memTx)
	s.mu.Lock()
	defer s.mu.Unlock()
	key := claimKey{p.Consumer, p.Event}
	if s.locks[key] != nil {
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimInFlight}, nil
	}
	s.locks[key] = tx
	if s.handled[key] {
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimDuplicate}, nil
	}
	tx.claims = append(tx.claims, key)
	return consumerstore.ClaimResult{Claim: consumerstore.ClaimFresh}, nil
}

func (s *memStore) BeginBatch(
	_ context.Context, untyped any, _ consumerstore.BeginBatchParams,
) (consumerstore.BeginBatchResult, error) {
	tx := untyped.(*memTx)
	next := func(ctx context.Context, p consumerstore.ClaimParams) (bool, error) {
		r, err := s.Claim(ctx, tx, p)
		return r.Claim == consumerstore.ClaimFresh, err
	}
	return consumerstore.BeginBatchResult{Next: next}, nil
}

func (s *memStore) Handled(
	_ context.Context, p consumerstore.HandledParams,
) (consumerstore.HandledResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return consumerstore.HandledResult{Handled: s.handled[claimKey{p.Consumer, p.Event}]}, nil
}

func (s *memStore) Redispatch(
	_ context.Context, untyped any, p consumerstore.RedispatchParams,
) (consumerstore.RedispatchResult, error) {
	tx := untyped.(*memTx)
	s.mu.Lock()
	defer s.mu.Unlock()
	tx.redispatched = append(tx.redispatched, p.Causation)
	return consumerstore.RedispatchResult{Due: s.pending[p.Causation]}, nil
}

func (s *memStore) applied() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.effects...)
}
