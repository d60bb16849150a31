package idempotency

import (
	"context"
	"net/http"

	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// This file has the functions that know the types of a transaction, a request and a response. Go
// compiles them again for each endpoint, so they only convert values.

// Do calls handle in a transaction that also stores the key and the response, or returns the
// response stored earlier. If handle fails, panics or times out, nothing is stored; a declared
// error with "store: true" is stored without the handler's writes. Once handle has started, the end
// of ctx does not cancel it. Above READ COMMITTED, a serialisation failure calls handle again.
// An endpoint with "finish" needs [Finish] instead.
func Do[Tx any](
	ctx context.Context, store storage.Store, e *Endpoint, r Request,
	handle func(context.Context, Tx) ([]byte, error), opts ...Option,
) (Result, error) {
	return doWithBody(ctx, store, e, r, opts, func(ctx context.Context, tx any) ([]byte, error) {
		return handle(ctx, tx.(Tx))
	})
}

// Finish is like [Do] for an endpoint with "finish", and treats the job as [FinishHandler] does.
// The result's body is JSON. If the job outlasts the endpoint's wait, Finish returns [ErrInFlight].
func Finish[Tx any, Args jobs.Args](
	ctx context.Context, store storage.Store, e *Endpoint, r Request,
	handle func(context.Context, Tx) (Args, error), opts ...Option,
) (Result, error) {
	f := newFinisher(store, e, opts, new(Args))
	return f.do(ctx, r, func(ctx context.Context, tx any) (jobs.Args, error) {
		return handle(ctx, tx.(Tx))
	})
}

// Handler returns the HTTP handler of an endpoint whose request and response are generated structs.
// scope returns the caller's stable id. Undeclared errors are logged, and answered with 500.
func Handler[Tx, In, Out any](
	store storage.Store, e *Endpoint, scope func(*http.Request) string,
	handle func(context.Context, Tx, In) (Out, error), opts ...Option,
) http.Handler {
	respond := func(ctx context.Context, tx, in any) (response any, _ error) {
		out, err := handle(ctx, tx.(Tx), *in.(*In))
		return &out, err
	}
	return newHandler(store, e, opts, scope, func() any { return new(In) }, respond)
}

// FinishHandler is like [Handler] for an endpoint with "finish". handle returns the arguments of a
// job, which is enqueued in its transaction. The job's result is the response, and the key's
// ttl starts when the job is done. If the job is a duplicate, the request fails with
// [ErrDuplicateJob].
func FinishHandler[Tx, In any, Args jobs.Args](
	store storage.Store, e *Endpoint, scope func(*http.Request) string,
	handle func(context.Context, Tx, In) (Args, error), opts ...Option,
) http.Handler {
	f := newFinisher(store, e, opts, new(Args))
	start := func(ctx context.Context, tx, in any) (jobs.Args, error) {
		return handle(ctx, tx.(Tx), *in.(*In))
	}
	return f.handler(scope, func() any { return new(In) }, start)
}

// TxFrom returns the transaction that the endpoint's [Middleware] put in ctx. It panics if there is
// none, since the handler would otherwise run unprotected.
func TxFrom[Tx any](ctx context.Context, e *Endpoint) Tx { return txFrom(ctx, e).(Tx) }
