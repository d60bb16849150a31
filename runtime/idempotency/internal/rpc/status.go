package rpc

import (
	"encoding/json"
	"net/http"

	"github.com/outboxgen/outboxgen/internal/runtime/framework"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Code is a status code. gRPC and Connect use the same numbers.
type Code uint32

const (
	unknown            Code = 2
	invalidArgument    Code = 3
	deadlineExceeded   Code = 4
	notFound           Code = 5
	permissionDenied   Code = 7
	resourceExhausted  Code = 8
	failedPrecondition Code = 9
	aborted            Code = 10
	unimplemented      Code = 12
	internal           Code = 13
	unavailable        Code = 14
	dataLoss           Code = 15
	unauthenticated    Code = 16
)

// blamesClient reports whether c corresponds to an HTTP status from 400 to 499.
func (c Code) blamesClient() bool {
	switch c {
	case 0, unknown, deadlineExceeded, unimplemented, internal, unavailable, dataLoss:
		return false
	}
	return true
}

// invitesRetry reports whether the same request may get another answer later.
func (c Code) invitesRetry() bool {
	return c == aborted || c == unavailable || c == resourceExhausted || c == deadlineExceeded
}

var codesByStatus = map[int]Code{
	http.StatusBadRequest:            invalidArgument,
	http.StatusUnauthorized:          unauthenticated,
	http.StatusForbidden:             permissionDenied,
	http.StatusNotFound:              notFound,
	http.StatusConflict:              aborted,
	http.StatusRequestEntityTooLarge: resourceExhausted,
	http.StatusTooManyRequests:       resourceExhausted,
	http.StatusNotImplemented:        unimplemented,
	http.StatusServiceUnavailable:    unavailable,
	http.StatusGatewayTimeout:        deadlineExceeded,
}

func codeOf(status int) Code {
	if code, ok := codesByStatus[status]; ok {
		return code
	}
	if status < 500 {
		return failedPrecondition
	}
	return internal
}

// ErrorTrailer carries the name of a failure. Unlike a status detail, a trailer is not forwarded
// when a handler returns the error of another service.
const ErrorTrailer = "Idempotency-Error"

// undeclared is the name of every failure that has no more specific one.
const undeclared = "request_failed"

// Failure is an endpoint's error response. It wraps the cause, so that earlier interceptors can
// still translate the application's errors.
type Failure struct {
	Code    Code
	Name    string // the code of an idempotency.Problem
	Message string // for the client
	// TrailersOnly asks for the metadata as trailers, because gRPC never retries after headers.
	TrailersOnly bool

	cause error
}

func failureOf(reply framework.Reply, cause error) *Failure {
	var p idempotency.Problem
	_ = json.Unmarshal(reply.Body, &p) // a handler's own status error has no body
	if cause == nil {
		cause = &p
	}
	message := p.Code
	if p.Detail != "" {
		message += ": " + p.Detail
	}
	code := codeOf(reply.Status)
	return &Failure{code, p.Code, message, reply.RetryInTrailers && code.invitesRetry(), cause}
}

// Error leaves out the message, since a declared error's detail may hold personal data.
func (f *Failure) Error() string { return "idempotency: " + f.Name }

func (f *Failure) Unwrap() error { return f.cause }

// WithStatus returns an error that wraps Connect's status error and f. Its text is that of f, which
// leaves out the status's message.
func (f *Failure) WithStatus(status error) error { return &statusError{f, status} }

type statusError struct {
	error
	status error
}

func (e *statusError) Unwrap() []error { return []error{e.status, e.error} }
