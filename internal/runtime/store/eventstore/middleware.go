package eventstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// Middleware wraps the work in a handler's transaction, whose type is that of the store's driver.
type Middleware func(ctx context.Context, tx any, next func(context.Context) error) error

var errSkipped = errors.New("the store's middleware returned nil without calling next")

// Use adds middleware inside any that the store already has. It must be called before the store's
// handlers run.
func (i *Instance) Use(m Middleware) { i.middleware = append(i.middleware, m) }

// HasMiddleware reports whether Use has been called.
func (i *Instance) HasMiddleware() bool { return len(i.middleware) > 0 }

type inMiddlewareKey struct{ store *Instance }

// IsInMiddleware reports whether ctx is that of the store's middleware, and not of the work that
// the middleware wraps.
func (i *Instance) IsInMiddleware(ctx context.Context) bool {
	isInside, _ := ctx.Value(inMiddlewareKey{i}).(bool)
	return isInside
}

// CallHandler calls handler inside the store's middleware. The middleware can fail the call, but
// can neither skip the handler nor hide its error, because the transaction would then commit work
// that was not done.
func (i *Instance) CallHandler(
	ctx context.Context, tx any, handler func(context.Context) error,
) error {
	if !i.HasMiddleware() {
		return handler(ctx)
	}

	result := errSkipped
	next := func(ctx context.Context) error {
		result = handler(context.WithValue(ctx, inMiddlewareKey{i}, false))
		return result
	}
	for _, outer := range slices.Backward(i.middleware) {
		inner := next
		next = func(ctx context.Context) error { return outer(ctx, tx, inner) }
	}
	err := next(context.WithValue(ctx, inMiddlewareKey{i}, true))
	return cmp.Or(err, result)
}
