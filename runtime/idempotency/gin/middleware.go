// Package outboxgin makes gin handlers idempotent. docs/guides/endpoints.md is the guide.
package outboxgin

import (
	"bytes"
	"io"
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/framework"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Middleware runs the handlers that follow it once per key, as [idempotency.Middleware] does. scope
// returns a stable id of the caller; with "scope: none" it may be nil.
//
//	router.POST("/charges", outboxgin.Middleware(store.ChargeCreateMiddleware, accountOf), create)
//
// The generated TxFrom function and Store.Atomically accept the *gin.Context or the request's
// context. An error passed to Context.Error rolls the transaction back. A declared error is
// answered with its status. Any other is left for earlier middleware to answer, unless the handler
// has written a failure itself. The status then defaults to 500.
func Middleware(
	endpoint idempotency.MiddlewareFunc, scope func(*gin.Context) string,
	opts ...idempotency.Option,
) gin.HandlerFunc {
	e := framework.EndpointOf(endpoint(nil, opts...))
	return func(c *gin.Context) {
		if framework.IsSafe(c.Request) {
			return
		}
		restoreBody(c)
		writer, request := c.Writer, c.Request
		rest := &chain{c: c, scope: scope, earlierErrors: len(c.Errors)}
		defer func() {
			c.Writer, c.Request = writer, request
			if !rest.finished { // after a replay, refusal or panic, gin would run the next handler
				c.Abort()
			}
		}()
		err := e.ServeRoute(writer, request, rest.scopeOf, rest.run)
		if err != nil {
			// The status is not sent yet, so earlier middleware can replace it.
			writer.WriteHeader(rest.failureStatus)
			return
		}
		writer.WriteHeaderNow()
		if rest.failure != nil { // earlier middleware must not add a second answer
			c.Errors = c.Errors[:rest.earlierErrors]
		}
	}
}

// restoreBody puts back a body that earlier middleware has read with ShouldBindBodyWith.
func restoreBody(c *gin.Context) {
	cached, _ := c.Get(gin.BodyBytesKey)
	if body, ok := cached.([]byte); ok {
		c.Request.Body = io.NopCloser(bytes.NewReader(body))
	}
}

// chain is the remaining handlers of one request.
type chain struct {
	c             *gin.Context
	scope         func(*gin.Context) string
	earlierErrors int

	finished      bool
	failure       error // the last error, if the handlers did not answer it
	failureStatus int
}

func (ch *chain) scopeOf(r *http.Request) string {
	if ch.scope == nil {
		return ""
	}
	ch.c.Request = r
	return ch.scope(ch.c)
}

func (ch *chain) run(w http.ResponseWriter, r *http.Request) error {
	c := ch.c
	held := newHeldWriter(c.Writer, w)
	c.Writer, c.Request = held, r
	c.Set(enclosing.AttachedKey, r.Context())
	defer c.Set(enclosing.AttachedKey, nil)
	c.Next()
	ch.finished = true
	answered := held.Written() && held.Status() >= 400
	if len(c.Errors) > ch.earlierErrors && !answered {
		if held.status < 400 {
			held.status = http.StatusInternalServerError
		}
		ch.failure, ch.failureStatus = c.Errors.Last(), held.status
	}
	held.WriteHeaderNow()
	return ch.failure
}
