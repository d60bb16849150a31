// Package echoroute holds what the adapters for echo v4 and v5 share. They are separate modules
// that can run on a newer root module, so the names in this package must stay compatible.
package echoroute

import (
	"errors"
	"net/http"

	"github.com/outboxgen/outboxgen/internal/runtime/framework"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Context is the part of echo's context that both versions have in common.
type Context interface {
	Request() *http.Request
	SetRequest(*http.Request)
}

// Route is a handler behind an endpoint.
type Route[C Context] struct {
	Endpoint framework.Endpoint
	Scope    func(C) string // may be nil
	Next     func(C) error
	// Hold calls next with a response of its own that writes to w, so that the hooks and logs of
	// earlier middleware see only what is finally sent. It returns the result of Conclude.
	Hold func(c C, w http.ResponseWriter, next func(C) error) error
}

// Serve answers the request of c, whose response is w.
func (r Route[C]) Serve(c C, w http.ResponseWriter) error {
	request := c.Request()
	if framework.IsSafe(request) {
		return r.Next(c)
	}
	defer c.SetRequest(request)
	scope := func(inner *http.Request) string {
		if r.Scope == nil {
			return ""
		}
		c.SetRequest(inner)
		return r.Scope(c)
	}
	next := func(w http.ResponseWriter, inner *http.Request) error {
		c.SetRequest(inner)
		return r.Hold(c, w, r.Next)
	}
	return r.Endpoint.ServeRoute(w, request, scope, next)
}

// Conclude gives the held response a status for the handler's error, and returns the error that
// remains to be answered. Committed and status are the response's fields, and report calls echo's
// HTTPErrorHandler.
func Conclude(
	err error, held http.ResponseWriter, committed bool, status int, report func(error),
) error {
	var declared *idempotency.Error
	switch {
	case committed && status >= 400:
		return nil // the handler has answered any error itself
	case committed || err == nil:
	case errors.As(err, &declared): // HTTPErrorHandler would report it as a server error
		held.WriteHeader(declared.Status)
	default:
		report(err) // the status decides whether the answer is stored
	}
	return err
}
