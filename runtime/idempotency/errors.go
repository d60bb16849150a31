package idempotency

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
)

// Errors of [Do] and [Call]. Test for them with errors.Is.
var (
	// ErrKey reports a missing or malformed key.
	ErrKey error = newProblem(400, "idempotency_key_invalid", "the key is missing or malformed")
	// ErrContent reports malformed JSON, or a request that fails validation.
	ErrContent error = newProblem(400, "request_invalid", "the request is invalid")
	// ErrInFlight reports that a request with the same key is still running.
	ErrInFlight error = newProblem(409, "idempotency_key_in_flight",
		"a request with this key is still running; retry with the same key")
	// ErrDuplicateJob reports that the unique job of an endpoint with "finish" exists for another
	// request. Nothing was committed.
	ErrDuplicateJob error = newProblem(409, "idempotency_job_exists",
		"another request has already started this work")
	// ErrTooLarge reports content over max_request_bytes.
	ErrTooLarge error = newProblem(413, "request_too_large", "the request body is too large")
	// ErrMismatch reports that the key was used for different content.
	ErrMismatch error = newProblem(422, "idempotency_key_reused",
		"this key was used for a different request; use a new key")
	// ErrScope reports an empty scope on an endpoint with "scope: caller".
	ErrScope error = newProblem(500, "idempotency_scope_missing",
		"the scope is empty; the server must identify the caller first")
	// ErrTxEnded reports a handler that committed or rolled back its transaction.
	ErrTxEnded error = newProblem(500, "idempotency_transaction_ended",
		"the handler must not commit or roll back its transaction")
	// ErrUnavailable reports a timeout, an unreachable database or a commit whose outcome is
	// unknown. A retry with the same key finds out whether the request was applied.
	ErrUnavailable error = newProblem(503, "request_unconfirmed",
		"the request could not be confirmed; retry with the same key")

	errInternal  = newProblem(500, "request_failed", "the request failed")
	errMediaType = newProblem(415, "request_media_type", "send uncompressed application/json")
)

var ownErrors = []error{
	ErrKey, ErrContent, ErrInFlight, ErrTooLarge, ErrMismatch, ErrScope, ErrTxEnded, ErrUnavailable,
	ErrDuplicateJob, errInternal, errMediaType,
}

// Problem is an error response in the form of RFC 9457. With errors.Is it matches any Problem or
// [Error] with the same code.
type Problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail,omitempty"`
}

func newProblem(status int, code, detail string) *Problem {
	return &Problem{"about:blank", http.StatusText(status), status, code, detail}
}

// Error includes the detail only for this package's errors. Others may hold personal data.
func (p *Problem) Error() string {
	text := p.Title
	if slices.ContainsFunc(ownErrors, p.Is) {
		text = cmp.Or(p.Detail, text)
	}
	return "idempotency: " + cmp.Or(p.Code, "request failed") + ": " + text
}

// Is reports whether target has the same code.
func (p *Problem) Is(target error) bool {
	switch t := target.(type) {
	case *Problem:
		return t.Code == p.Code
	case *Error:
		return t.Code == p.Code
	}
	return false
}

func (p *Problem) answer() answer {
	body, _ := json.Marshal(p) // cannot fail on these types
	header := http.Header{"Content-Type": {"application/problem+json"}}
	return answer{status: p.Status, header: header, body: body}
}

// detailed returns one of this package's errors with a more specific explanation.
func detailed(err error, detail string) *Problem {
	p := *problemOf(err)
	p.Detail = detail
	return &p
}

// problemOf returns the part of err that a client may see.
func problemOf(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	return errInternal
}

// Error is an error declared in the catalogue. A handler, or the job that finishes its request,
// returns it to answer with its status.
type Error struct {
	Code   string `json:"code"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"` // sent to the client
	Store  bool   `json:"-"`                // retries get the same answer
}

// Error leaves out the detail, which may hold personal data.
func (e *Error) Error() string { return cmp.Or(e.Code, http.StatusText(e.Status)) }

// WithDetail returns a copy of e with an explanation for the client.
func (e *Error) WithDetail(detail string) *Error {
	c := *e
	c.Detail = detail
	return &c
}

// Is reports whether target is an Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// JobFailure implements jobs.Failure, so that a job can have e as its result.
func (e *Error) JobFailure() []byte { return e.answer().body }

// EndpointCode returns e.Code. Package jobs uses it to tell e from other failures.
func (e *Error) EndpointCode() string { return e.Code }

func (e *Error) answer() answer { return newProblem(e.Status, e.Code, e.Detail).answer() }

// declared returns the answer for err, if the endpoint declares it.
func (e *endpoint) declared(err error) (answer, bool) {
	if returned, ok := errors.AsType[*Error](err); ok {
		for _, d := range e.Errors {
			if d.Code == returned.Code {
				a := d.WithDetail(returned.Detail).answer()
				a.transient = !d.Store
				return a, true
			}
		}
	}
	return answer{}, false
}

// stores reports whether errors with this status are declared, all with "store: true".
func (e *endpoint) stores(status int) bool {
	has := func(store bool) bool {
		return slices.ContainsFunc(e.Errors, func(d *Error) bool {
			return d.Status == status && d.Store == store
		})
	}
	return has(true) && !has(false)
}
