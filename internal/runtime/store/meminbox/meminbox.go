// Package meminbox is an inbox store in memory, for tests of the code around an inbox. A test
// embeds [Store], and overrides the methods whose behaviour it needs.
package meminbox

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store keeps attempts and dead messages, and no rollback undoes them. It remembers no claims, so
// every event is fresh. It refuses holds, as a database does for a role without rights on them, so
// failing messages stay with the broker. The zero value is ready for use.
type Store struct {
	once  sync.Once
	parts parts.Store

	mu       sync.Mutex
	attempts map[consumerstore.ReadAttemptsParams]*attempts
	dead     []inboxstore.DeadMessage
	numbers  int64 // the last DeadMessage.Number
}

type attempts struct {
	count   int32
	at      time.Time
	isBegun bool // the last one was counted in advance, and has not ended
}

var _ consumerstore.Store = (*Store)(nil)

// Parts returns parts that have only an inbox.
func (s *Store) Parts() storage.Parts {
	s.once.Do(func() { s.parts = parts.Store{Instance: eventstore.NewInstance(), Inbox: s} })
	return &s.parts
}

// ListAttempts implements consumerstore.Store.
func (s *Store) ListAttempts(
	ctx context.Context, consumer string, events []storage.ID,
) (map[storage.ID]consumerstore.ReadAttemptsResult, error) {
	found := map[storage.ID]consumerstore.ReadAttemptsResult{}
	for _, event := range events {
		r, err := s.ReadAttempts(ctx,
			consumerstore.ReadAttemptsParams{Consumer: consumer, Event: event})
		if err != nil {
			return nil, err
		}
		if r.Attempts > 0 {
			found[event] = r
		}
	}
	return found, nil
}

// ReadRetry implements consumerstore.Store. The store has no holds.
func (*Store) ReadRetry(context.Context, string, storage.ID) (int64, time.Time, error) {
	return 0, time.Time{}, nil
}

func (*Store) InTx(
	_ context.Context, p inboxstore.InTxParams[any],
) (inboxstore.InTxResult, error) {
	return inboxstore.InTxResult{}, p.Run(nil)
}

func (*Store) Claim(
	context.Context, any, consumerstore.ClaimParams,
) (consumerstore.ClaimResult, error) {
	return consumerstore.ClaimResult{Claim: consumerstore.ClaimFresh}, nil
}

func (*Store) ClaimSet(
	context.Context, any, consumerstore.ClaimSetParams,
) (consumerstore.ClaimSetResult, error) {
	return consumerstore.ClaimSetResult{}, eventstore.ErrUnsupported
}

func (*Store) BeginBatch(
	context.Context, any, consumerstore.BeginBatchParams,
) (consumerstore.BeginBatchResult, error) {
	return consumerstore.BeginBatchResult{}, eventstore.ErrUnsupported
}

func (*Store) Redispatch(
	context.Context, any, consumerstore.RedispatchParams,
) (consumerstore.RedispatchResult, error) {
	return consumerstore.RedispatchResult{}, nil
}

func (*Store) Handled(
	context.Context, consumerstore.HandledParams,
) (consumerstore.HandledResult, error) {
	return consumerstore.HandledResult{}, nil
}

func (*Store) FindHandled(context.Context, string, []storage.ID) ([]storage.ID, error) {
	return nil, nil
}

func (*Store) CountHandled(
	context.Context, consumerstore.CountHandledParams,
) (consumerstore.CountHandledResult, error) {
	return consumerstore.CountHandledResult{}, nil
}

func (*Store) Forget(
	context.Context, consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	return consumerstore.ForgetResult{}, nil
}

func (*Store) ReadHorizon(
	context.Context, any, consumerstore.ReadHorizonParams,
) (consumerstore.ReadHorizonResult, error) {
	return consumerstore.ReadHorizonResult{}, nil
}

func (*Store) CheckDeadMessages(
	context.Context, consumerstore.CheckDeadMessagesParams,
) (consumerstore.CheckDeadMessagesResult, error) {
	return consumerstore.CheckDeadMessagesResult{}, nil
}

// changeAttempts calls change with a counter, which it creates if necessary.
func (s *Store) changeAttempts(key consumerstore.ReadAttemptsParams, change func(*attempts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempts == nil {
		s.attempts = map[consumerstore.ReadAttemptsParams]*attempts{}
	}
	if s.attempts[key] == nil {
		s.attempts[key] = new(attempts)
	}
	change(s.attempts[key])
	s.attempts[key].at = time.Now()
}

func (s *Store) ReadAttempts(
	_ context.Context, p consumerstore.ReadAttemptsParams,
) (r consumerstore.ReadAttemptsResult, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.attempts[p]; a != nil {
		r.Attempts, r.Age = a.count, time.Since(a.at)
	}
	return r, nil
}

func (s *Store) ReadAttemptsIn(
	ctx context.Context, _ any, p consumerstore.ReadAttemptsParams,
) (consumerstore.ReadAttemptsResult, error) {
	return s.ReadAttempts(ctx, p)
}

func (s *Store) CountFailure(
	_ context.Context, _ any, p consumerstore.CountFailureParams,
) (r consumerstore.CountFailureResult, _ error) {
	s.changeAttempts(consumerstore.ReadAttemptsParams(p), func(a *attempts) {
		if !a.isBegun {
			a.count++
		}
		a.isBegun = false
		r.Attempts = a.count
	})
	return r, nil
}

func (s *Store) BeginAttempt(
	_ context.Context, p consumerstore.BeginAttemptParams,
) (r consumerstore.BeginAttemptResult, _ error) {
	key := consumerstore.ReadAttemptsParams{
		Consumer: p.Consumer, Event: p.Event, Version: p.Version,
	}
	s.changeAttempts(key, func(a *attempts) {
		if r.Begun = !a.isBegun || int(a.count) < p.Below; r.Begun {
			a.count++
			a.isBegun = true
		}
	})
	return r, nil
}

func (s *Store) EndAttempt(
	_ context.Context, _ any, p consumerstore.EndAttemptParams,
) (consumerstore.EndAttemptResult, error) {
	s.changeAttempts(consumerstore.ReadAttemptsParams(p), func(a *attempts) {
		if a.isBegun {
			a.count--
			a.isBegun = false
		}
	})
	return consumerstore.EndAttemptResult{}, nil
}

func (s *Store) SetAttempts(
	_ context.Context, _ any, p consumerstore.SetAttemptsParams,
) (consumerstore.SetAttemptsResult, error) {
	key := consumerstore.ReadAttemptsParams{Consumer: p.Consumer, Event: p.Event}
	s.changeAttempts(key, func(a *attempts) { a.count = p.Attempts })
	return consumerstore.SetAttemptsResult{}, nil
}
