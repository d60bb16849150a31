// Package framework connects package idempotency to the adapters for gin, echo, gRPC and Connect.
// The adapters are separate modules that can run on a newer root module, so the names in this
// package must stay compatible.
package framework

import (
	"context"
	"net/http"
)

// Endpoint is implemented by the handlers that idempotency.Middleware returns.
type Endpoint interface {
	// ServeRoute answers an HTTP request. If next returns an error, the transaction is rolled
	// back. Unless the endpoint declares that error or stores the status that next wrote,
	// ServeRoute then sends nothing and returns the error, which the framework must answer.
	ServeRoute(
		w http.ResponseWriter, r *http.Request, scope func(*http.Request) string, next Handler,
	) error
	// ServeCall answers a unary call. The reply is always valid. The error is the cause of a
	// failure that the endpoint does not declare, and must not be sent to the client.
	ServeCall(context.Context, Call) (Reply, error)
}

// Handler runs a framework's remaining handlers.
type Handler func(http.ResponseWriter, *http.Request) error

// Call is a unary remote procedure call.
type Call struct {
	Method string
	Scope  string
	Keys   []string // the values of the key's header
	Size   int      // of the encoded request
	// Canonical returns the request without the ignored fields. A retry must repeat one of the two
	// forms, of which the second may be nil.
	Canonical func(ignore []string) (form, alternative []byte)
	// JSON returns the request, so that personal data can be removed from errors.
	JSON func() []byte
	// Handle runs the method. A reply with a status of 400 or above is rolled back, and not stored.
	Handle func(context.Context) (Reply, error)
}

// Reply is the answer to a Call. The body of a failure is an idempotency.Problem in JSON, unless
// Handle returned the reply.
type Reply struct {
	Status   int // as in HTTP
	Header   http.Header
	Body     []byte
	Replayed bool

	PassesError     bool // the adapter should return the method's own error, if it has one
	RetryInTrailers bool // see idempotency.RetryInTrailers
}

// EndpointOf returns the endpoint behind a middleware from a generated store.
func EndpointOf(middleware func(http.Handler) http.Handler) Endpoint {
	e, ok := middleware(http.NotFoundHandler()).(Endpoint)
	if !ok {
		panic("idempotency: pass a method of a generated store, such as " +
			"store.ChargeCreateMiddleware")
	}
	return e
}

// IsSafe reports whether r has a method that changes nothing, and therefore needs no key.
func IsSafe(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead ||
		r.Method == http.MethodOptions
}
