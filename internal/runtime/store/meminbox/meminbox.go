// Package meminbox is an inbox store in memory, for tests of the code around an inbox. A test
// embeds [Store], and overrides the methods whose behaviour it needs.
package meminbox

import (
	"context"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Store keeps attempts and dead messages, and no rollback undoes them. It remembers no claims, so
// every event is fresh. It refuses holds, as a database does for a role without rights on them, so
// failing messages stay with the broker. The zero value is ready for use.
type Store[Tx any] struct {
	bell storage.Doorbell

	mu       sync.Mutex
	attempts map[inboxstore.ReadAttemptsParams]*attempts
	dead     []inboxstore.DeadMessage
	numbers  int64 // the last DeadMessage.Number
}

type attempts struct {
	count   int32
	at      time.Time
	isBegun bool // the last one was counted in advance, and has not ended
}

var _ inboxstore.Store[any] = (*Store[any])(nil)

func (s *Store[Tx]) Doorbell() *storage.Doorbell { return &s.bell }

func (*Store[Tx]) InTx(
	_ context.Context, p inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	var tx Tx
	return inboxstore.InTxResult{}, p.Run(tx)
}

func (*Store[Tx]) Claim(
	context.Context, Tx, inboxstore.ClaimParams,
) (inboxstore.ClaimResult, error) {
	return inboxstore.ClaimResult{Claim: inboxstore.ClaimFresh}, nil
}

func (*Store[Tx]) ClaimSet(
	context.Context, Tx, inboxstore.ClaimSetParams,
) (inboxstore.ClaimSetResult, error) {
	return inboxstore.ClaimSetResult{}, storage.ErrUnsupported
}

func (*Store[Tx]) BeginBatch(
	context.Context, Tx, inboxstore.BeginBatchParams,
) (inboxstore.BeginBatchResult, error) {
	return inboxstore.BeginBatchResult{}, storage.ErrUnsupported
}

func (*Store[Tx]) Redispatch(
	context.Context, Tx, inboxstore.RedispatchParams,
) (inboxstore.RedispatchResult, error) {
	return inboxstore.RedispatchResult{}, nil
}

func (*Store[Tx]) Handled(
	context.Context, inboxstore.HandledParams,
) (inboxstore.HandledResult, error) {
	return inboxstore.HandledResult{}, nil
}

func (*Store[Tx]) CountHandled(
	context.Context, inboxstore.CountHandledParams,
) (inboxstore.CountHandledResult, error) {
	return inboxstore.CountHandledResult{}, nil
}

func (*Store[Tx]) Forget(
	context.Context, inboxstore.ForgetParams,
) (inboxstore.ForgetResult, error) {
	return inboxstore.ForgetResult{}, nil
}

func (*Store[Tx]) ReadHorizon(
	context.Context, Tx, inboxstore.ReadHorizonParams,
) (inboxstore.ReadHorizonResult, error) {
	return inboxstore.ReadHorizonResult{}, nil
}

func (*Store[Tx]) CheckDeadMessages(
	context.Context, inboxstore.CheckDeadMessagesParams,
) (inboxstore.CheckDeadMessagesResult, error) {
	return inboxstore.CheckDeadMessagesResult{}, nil
}

// changeAttempts calls change with a counter, which it creates if necessary.
func (s *Store[Tx]) changeAttempts(key inboxstore.ReadAttemptsParams, change func(*attempts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempts == nil {
		s.attempts = map[inboxstore.ReadAttemptsParams]*attempts{}
	}
	if s.attempts[key] == nil {
		s.attempts[key] = new(attempts)
	}
	change(s.attempts[key])
	s.attempts[key].at = time.Now()
}

func (s *Store[Tx]) ReadAttempts(
	_ context.Context, p inboxstore.ReadAttemptsParams,
) (r inboxstore.ReadAttemptsResult, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.attempts[p]; a != nil {
		r.Attempts, r.Age = a.count, time.Since(a.at)
	}
	return r, nil
}

func (s *Store[Tx]) ReadAttemptsIn(
	ctx context.Context, _ Tx, p inboxstore.ReadAttemptsParams,
) (inboxstore.ReadAttemptsResult, error) {
	return s.ReadAttempts(ctx, p)
}

func (s *Store[Tx]) CountFailure(
	_ context.Context, _ Tx, p inboxstore.CountFailureParams,
) (r inboxstore.CountFailureResult, _ error) {
	s.changeAttempts(inboxstore.ReadAttemptsParams(p), func(a *attempts) {
		if !a.isBegun {
			a.count++
		}
		a.isBegun = false
		r.Attempts = a.count
	})
	return r, nil
}

func (s *Store[Tx]) BeginAttempt(
	_ context.Context, p inboxstore.BeginAttemptParams,
) (r inboxstore.BeginAttemptResult, _ error) {
	key := inboxstore.ReadAttemptsParams{Consumer: p.Consumer, Event: p.Event, Version: p.Version}
	s.changeAttempts(key, func(a *attempts) {
		if r.Begun = !a.isBegun || int(a.count) < p.Below; r.Begun {
			a.count++
			a.isBegun = true
		}
	})
	return r, nil
}

func (s *Store[Tx]) EndAttempt(
	_ context.Context, _ Tx, p inboxstore.EndAttemptParams,
) (inboxstore.EndAttemptResult, error) {
	s.changeAttempts(inboxstore.ReadAttemptsParams(p), func(a *attempts) {
		if a.isBegun {
			a.count--
			a.isBegun = false
		}
	})
	return inboxstore.EndAttemptResult{}, nil
}

func (s *Store[Tx]) SetAttempts(
	_ context.Context, _ Tx, p inboxstore.SetAttemptsParams,
) (inboxstore.SetAttemptsResult, error) {
	key := inboxstore.ReadAttemptsParams{Consumer: p.Consumer, Event: p.Event}
	s.changeAttempts(key, func(a *attempts) { a.count = p.Attempts })
	return inboxstore.SetAttemptsResult{}, nil
}
