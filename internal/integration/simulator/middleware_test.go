package simulator

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// middlewareFeatures is like features, for the middleware that a service gives to Store.Use.
var middlewareFeatures = map[string]int{"store-middleware": 50, "hiding": 40}

// addMiddleware leaves out plans whose load needs full sets. With middleware, a set has only one
// tenant, and most events have a tenant of their own.
func (c chooser) addMiddleware(p plan) plan {
	p.StoreMiddleware = c.has["store-middleware"] && !p.formsSets()
	p.HidesErrors = p.StoreMiddleware && c.has["hiding"]
	return p
}

// useMiddleware does the work of the generated Store.Use for a replica's store. The middleware
// records each transaction's tenant, as one for row-level security would set it.
func (w *world) useMiddleware(store storage.Store) {
	if !w.StoreMiddleware {
		return
	}
	middleware := func(ctx context.Context, tx any, next func(context.Context) error) error {
		w.locked(func() {
			if _, isInside := w.tenantsOfTxs[tx]; isInside {
				w.fail("middleware", "the store's middleware was called inside itself")
			}
			w.tenantsOfTxs[tx] = outbox.HeaderFromContext(ctx, tenantHeader)
		})
		defer w.locked(func() { delete(w.tenantsOfTxs, tx) })

		if err := next(ctx); !w.HidesErrors {
			return err
		}
		return nil
	}
	storetest.Use(store, middleware)
}

// checkMiddleware checks that the store's middleware encloses the use of a transaction, and has
// been given the work's tenant. The caller holds w.mu.
func (w *world) checkMiddleware(tx, work any, want string) {
	switch got, isInside := w.tenantsOfTxs[tx]; {
	case !w.StoreMiddleware:
	case !isInside:
		w.fail("middleware", "the transaction of %v is outside the store's middleware", work)
	case got != want:
		w.fail("middleware", "the middleware of %v has the tenant %q, want %q", work, got, want)
	}
}
