package idempotency

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/runtime/internal/enclosing"
)

// Middleware makes an existing handler idempotent. scope returns the caller's stable id. The
// handler writes through [TxFrom] or Store.Atomically, and its response is held back until the
// commit. A status of 400 or above rolls its writes back. GET, HEAD and OPTIONS pass through
// without a transaction.
func Middleware[Tx any](
	store Store[Tx], e *Endpoint, scope func(*http.Request) string, opts ...Option,
) func(http.Handler) http.Handler {
	s, warning := configure(e, opts), new(sync.Once)
	s.once = true // routers keep their progress in the request
	if s.hasFinish() {
		s.warnOfFinish(context.Background(), "the middleware")
	}
	return func(next http.Handler) http.Handler {
		return &middleware[Tx]{s, store, scope, next, warning}
	}
}

type middleware[Tx any] struct {
	*settings
	store   Store[Tx]
	scope   func(*http.Request) string
	next    http.Handler
	warning *sync.Once
}

func (m *middleware[Tx]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions {
		m.next.ServeHTTP(w, r)
		return
	}
	var hooks responseHooks
	sent := serve(m.store, m.settings, m.scope, w, r, func(c *Content) handler[Tx] {
		return func(ctx context.Context, tx Tx) (answer, error) {
			offer := &offeredTx[Tx]{tx: tx}
			ctx = context.WithValue(ctx, responseHooksKey{}, &hooks)
			inner := r.WithContext(context.WithValue(ctx, txKey(m.Name), offer))
			inner.Body = io.NopCloser(bytes.NewReader(c.body))
			defer removeUploads(inner, r)
			rec := newRecorder(w.Header(), m.MaxResponseBytes)
			m.next.ServeHTTP(rec, inner)
			if rec.status == 0 && respondsElsewhere(w) {
				return answer{}, errNoResponse
			}
			rec.WriteHeader(http.StatusOK)
			if rec.status < 400 && !offer.taken.Load() && !enclosing.WasJoined(ctx) {
				m.warning.Do(func() {
					m.log(ctx, slog.LevelWarn, "the handler succeeded without asking for its "+
						"transaction; only writes through the endpoint's TxFrom or "+
						"Store.Atomically are protected")
				})
			}
			rec.transient = rec.status >= 400 && !m.stores(rec.status)
			return rec.answer, rec.err
		}
	})
	hooks.run(sent)
}

var errNoResponse = errors.New("idempotency: the handler's response bypassed the middleware; " +
	"use the adapter for echo or gin in docs/endpoints.md")

// respondsElsewhere reports whether w belongs to a framework in which a handler can fail without
// writing to the middleware. Taking that silence for 200 would commit a failed request.
func respondsElsewhere(w http.ResponseWriter) bool {
	name := fmt.Sprintf("%T", w)
	if _, gin := w.(interface{ WriteHeaderNow() }); gin || strings.HasPrefix(name, "*echo.") {
		return true
	}
	wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
	return ok && respondsElsewhere(wrapper.Unwrap())
}

// misuse is the value of this package's panics.
type misuse string

type txKey string

type offeredTx[Tx any] struct {
	tx    Tx
	taken atomic.Bool
}

// TxFrom returns the transaction that the endpoint's [Middleware] put in ctx. It panics if there is
// none, since the handler would otherwise run unprotected.
func TxFrom[Tx any](ctx context.Context, e *Endpoint) Tx {
	offer, ok := ctx.Value(txKey(e.Name)).(*offeredTx[Tx])
	if !ok {
		panic(misuse("idempotency: the handler is not behind the middleware of " + e.Name))
	}
	offer.taken.Store(true)
	return offer.tx
}

type responseHooksKey struct{}

// responseHooks needs a lock, since a handler behind http.TimeoutHandler can outlive its request.
type responseHooks struct {
	mu    sync.Mutex
	hooks []func(status, size int)
}

// AfterResponse arranges for f to be called with the status and body size that [Middleware] sends.
// They differ from the handler's if, for example, the commit fails. Adapters use it to correct a
// framework's record of the response. Outside the middleware, it does nothing.
func AfterResponse(ctx context.Context, f func(status, size int)) {
	if h, ok := ctx.Value(responseHooksKey{}).(*responseHooks); ok {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.hooks = append(h.hooks, f)
	}
}

func (h *responseHooks) run(sent answer) {
	h.mu.Lock()
	hooks := h.hooks
	h.mu.Unlock()
	for _, f := range hooks {
		f(sent.status, len(sent.body))
	}
}
