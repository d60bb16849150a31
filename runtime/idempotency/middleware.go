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
)

// Middleware makes an existing handler idempotent. scope returns the caller's stable id. The
// handler writes through [TxFrom], and its response is held back until the commit. A status of 400
// or above rolls its writes back. GET, HEAD and OPTIONS pass through without a transaction.
func Middleware[Tx any](
	store Store[Tx], e *Endpoint, scope func(*http.Request) string, opts ...Option,
) func(http.Handler) http.Handler {
	s, warning := configure(e, opts), new(sync.Once)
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
	serve(m.store, m.settings, m.scope, w, r, func(c *Content) handler[Tx] {
		return func(ctx context.Context, tx Tx) (answer, error) {
			offer := &offeredTx[Tx]{tx: tx}
			inner := r.WithContext(context.WithValue(ctx, txKey(m.Name), offer))
			inner.Body = io.NopCloser(bytes.NewReader(c.body))
			rec := &recorder{pending: http.Header{}, limit: m.MaxResponseBytes}
			m.next.ServeHTTP(rec, inner)
			if rec.status == 0 && respondsElsewhere(w) {
				return answer{}, errNoResponse
			}
			rec.WriteHeader(http.StatusOK)
			if rec.status < 400 && !offer.taken.Load() {
				m.warning.Do(func() {
					m.log(ctx, slog.LevelWarn, "the handler succeeded without asking for its "+
						"transaction; only writes through the endpoint's TxFrom are protected")
				})
			}
			rec.transient = rec.status >= 400 && !m.stores(rec.status)
			return rec.answer, rec.err
		}
	})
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

// recorder holds a response back. It has no Unwrap method, so nothing can reach the client early.
type recorder struct {
	answer
	pending http.Header
	limit   int
	err     error
}

func (r *recorder) Header() http.Header { return r.pending }

func (r *recorder) WriteHeader(status int) {
	switch {
	case r.status != 0:
	case status < 100 || status > 999 || status == http.StatusSwitchingProtocols:
		r.err = fmt.Errorf("idempotency: a response with status %d cannot be stored", status)
	case status >= 200:
		r.status, r.header = status, r.pending.Clone()
	}
}

func (r *recorder) Write(p []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if len(r.body)+len(p) > r.limit {
		r.err = errResponseSize
	}
	if r.err != nil {
		return 0, r.err
	}
	r.body = append(r.body, p...)
	return len(p), nil
}

func (r *recorder) Flush() { _ = r.FlushError() }

func (r *recorder) FlushError() error {
	r.err = errors.New("idempotency: a streamed response cannot be stored")
	return r.err
}
