// Package outboxecho makes the handlers of echo v5 idempotent. docs/guides/endpoints.md is the
// guide.
package outboxecho

import (
	"net/http"

	"github.com/labstack/echo/v5"
	"github.com/outboxgen/outboxgen/internal/runtime/framework"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/internal/echoroute"
)

// Middleware runs a handler once per key, as [idempotency.Middleware] does. scope returns a stable
// id of the caller; with "scope: none" it may be nil.
//
//	e.POST("/charges", create, outboxecho.Middleware(store.ChargeCreateMiddleware, accountOf))
//
// An error from the handler rolls the transaction back. A declared error is answered with its
// status. For any other, the response of echo's HTTPErrorHandler is stored if the endpoint stores
// that status. Otherwise the response is discarded and the error is returned to earlier middleware,
// so HTTPErrorHandler sees the error twice.
func Middleware(
	endpoint idempotency.MiddlewareFunc, scope func(*echo.Context) string,
	opts ...idempotency.Option,
) echo.MiddlewareFunc {
	e := framework.EndpointOf(endpoint(nil, opts...))
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		route := echoroute.Route[*echo.Context]{Endpoint: e, Scope: scope, Next: next, Hold: hold}
		return func(c *echo.Context) error { return route.Serve(c, c.Response()) }
	}
}

func hold(c *echo.Context, w http.ResponseWriter, next func(*echo.Context) error) error {
	outer, held := c.Response(), echo.NewResponse(w, c.Logger())
	held.Status = http.StatusOK
	if earlier, err := echo.UnwrapResponse(outer); err == nil {
		held.Status = earlier.Status
	}
	c.SetResponse(held)
	defer c.SetResponse(outer)
	err := next(c)
	return echoroute.Conclude(err, held, held.Committed, held.Status,
		func(err error) { c.Echo().HTTPErrorHandler(c, err) })
}
