package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
)

// Call describes a call of a handler or an OnDead hook to middleware.
type Call struct {
	Info
	Type *Type
	Args Args
	// Tx is the driver's transaction. It is nil for the handler of a job with transaction: false.
	Tx any
	// Dead reports that the call is to the job's death handler or OnDead hook.
	Dead bool
}

// Middleware wraps a handler, inside its transaction if it has one. It should call next once, with
// ctx or a derived context. Its error counts as the handler's. If the handler panics, next returns
// an *inbox.PanicError.
type Middleware func(ctx context.Context, job *Call, next func(ctx context.Context) error) error

// Use returns a copy of q with more middleware, outermost first.
func (q Queue) Use(middleware ...Middleware) Queue {
	q.middleware = slices.Concat(q.middleware, middleware)
	return q
}

// runningKey is the context key of the id of the job whose handler is running.
type runningKey struct{}

// callWithMiddleware calls a handler inside the queue's middleware. If the call has a transaction,
// joinable lets Store.Atomically join it.
func (q *queue) callWithMiddleware(
	ctx context.Context, c *Call, joinable *enclosing.Tx, args []byte,
	handler func(context.Context) error,
) (err error) {
	next := func(ctx context.Context) error {
		return cleanError(ctx, c.Type, c.Info, args, protect(func() error { return handler(ctx) }))
	}
	for _, outer := range slices.Backward(q.middleware) {
		inner := next
		next = func(ctx context.Context) error { return outer(ctx, c, inner) }
	}
	h := enclosing.Handler{Store: q.r.store.Instance, Kind: "job", Name: c.Type.Name, Cause: c.ID}
	h.Emits = c.Type.Emits
	if c.Dead {
		h.Emits = c.Type.DeadEmits
	}
	ctx = joinable.Context(ctx, h) // for Store.Atomically
	ctx = context.WithValue(ctx, runningKey{}, c.ID)
	if c.Tx == nil { // Attempt.lend calls the store's middleware
		return next(ctx)
	}

	joinable.Open(c.Tx)
	defer func() { err = withoutLostAnswer(joinable, joinable.Finish(ctx, err)) }()
	return q.r.store.CallHandler(ctx, c.Tx, next)
}

// lend calls the function of Complete or Checkpoint inside the store's middleware. The context has
// the job's headers, unless the handler has passed one that has its own.
func (a *Attempt) lend(ctx context.Context, tx any, f func() error) error {
	if propagation.From(ctx) == nil {
		ctx = propagation.Only(ctx, a.route.Type.Propagate, a.headers.Values)
	}
	store := a.q.r.store
	return a.joinable.Lend(tx, func() error {
		return store.CallHandler(ctx, tx, func(context.Context) error { return f() })
	})
}

// withoutLostAnswer turns a Failure into an ordinary error if its transaction has failed, because a
// Failure would commit with the handler's writes.
func withoutLostAnswer(joinable *enclosing.Tx, err error) error {
	answer, isAnswer := errors.AsType[Failure](err)
	if lost := joinable.Failure(); lost != nil && isAnswer {
		return fmt.Errorf("%w, with the error: %v", lost, answer)
	}
	return err
}
