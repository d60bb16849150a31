package handlertx

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// Job adapts a driver's transaction to a job's handler.
type Job[T Tx] struct {
	Before     func(T) error
	Handle     func(T) any // returns the value that the handler receives
	Statements func(T) jobstore.Statements
}

// RunJob implements jobstore.DB.Handle.
func (r Runner[T]) RunJob(ctx context.Context, h jobstore.Handler, j Job[T]) error {
	o := Options{
		Owner: Jobs, Queue: h.Queue, Isolation: h.Isolation, Idle: h.RunIdle, Repeatable: true,
	}
	if r.Slots != nil {
		r.Slots.declareQueues(h.Queues)
	}
	return r.Run(ctx, o, Work[T]{Before: j.Before, Handle: func(tx T) error {
		if err := h.Run(j.Handle(tx)); err != nil {
			return err
		}
		err := tx.Leave(ctx, h.FinishIdle)
		if errors.Is(err, ErrAborted) && h.Failed != nil && h.Failed() {
			if err = tx.Undo(ctx); err == nil {
				err = tx.Leave(ctx, h.FinishIdle)
			}
		}
		if err != nil {
			return err
		}
		return h.Finish(j.Statements(tx))
	}})
}

// Pinner is implemented by the job statements of a generated PostgreSQL store.
type Pinner interface {
	LocateJob(context.Context, jobstore.Ref) (ctids []string, err error)
	PinJob(ctx context.Context, ctid string) (rows int64, err error)
}

// Pin locks a job's row if the transaction is strict. PostgreSQL would refuse the completion of a
// job whose lease was renewed after the snapshot. Renewal and expiry both skip a locked row.
//
// The row is located in a transaction of its own. Reading the index at SERIALIZABLE would make the
// handler conflict with every other one that enqueues or retains a job.
func (p Postgres) Pin(
	ctx context.Context, h jobstore.Handler, s jobstore.Statements, exec func(string) error,
) error {
	q, ok := s.(Pinner)
	if !p.Strict() || !ok || h.Pinned == nil {
		return nil
	}
	if err := exec(avoidScans); err != nil {
		return err
	}
	found, err := q.LocateJob(ctx, h.Job)
	if err != nil {
		return err
	}
	if err := exec("ROLLBACK AND CHAIN; " + avoidScans + "; " + LimitIdle(h.RunIdle)); err != nil {
		return err
	}
	for _, ctid := range found { // none if the lease is lost, which the fence will report
		switch n, err := q.PinJob(ctx, ctid); {
		case err != nil:
			return err
		case n == 0: // a renewal has moved the row
			return ErrConflict
		}
		h.Pinned()
	}
	return exec("SET LOCAL enable_seqscan = " + p.session.seqscan)
}
