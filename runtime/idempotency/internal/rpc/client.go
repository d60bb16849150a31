package rpc

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Retry holds the settings of a client interceptor. Zero values select the defaults.
type Retry idempotency.InterceptorConfig

// MethodSet returns the methods that a client may retry. It panics if a name is wrong.
func MethodSet(names []string) map[string]bool {
	if len(names) == 0 {
		panic("idempotency: ClientConfig.Methods must list the idempotent methods")
	}
	set := map[string]bool{}
	for _, name := range names {
		findMethod(name)
		set[name] = true
	}
	return set
}

// Attempt is the outcome of sending a request once.
type Attempt struct {
	Err  error
	Code Code
	Name string // the value of ErrorTrailer
}

// IsCutShort reports whether an error that arose in a Connect client may mean that the connection
// broke after the response's headers. Connect reports only an earlier break as unavailable.
func IsCutShort(err error, code Code, message string) bool {
	return code == unknown || code == internal ||
		errors.As(err, new(net.Error)) || strings.HasPrefix(message, "protocol error:")
}

// Call repeats send until the outcome is final. It returns nil after a success.
func (r Retry) Call(
	ctx context.Context, key string, send func(context.Context) Attempt,
) *idempotency.CallError {
	for n := 1; ; n++ {
		limited, cancel := context.WithTimeout(ctx, cmp.Or(r.AttemptTimeout, 30*time.Second))
		a := send(limited)
		cancel()
		if a.Err == nil {
			return nil
		}
		if !a.isRetryable() || n >= cmp.Or(r.MaxAttempts, 8) || !r.wait(ctx, n, a) {
			return &idempotency.CallError{Key: key, Attempts: n, Err: &clientError{a, ctx.Err()}}
		}
	}
}

func (a Attempt) is(target error) bool {
	return a.Name != "" && errors.Is(&idempotency.Problem{Code: a.Name}, target)
}

func (a Attempt) isRetryable() bool {
	if a.Name != "" {
		return a.is(idempotency.ErrInFlight) || a.is(idempotency.ErrUnavailable)
	}
	return a.Code == unavailable || a.Code == deadlineExceeded
}

// wait reports whether ctx is still alive after the delay that follows attempt n.
func (r Retry) wait(ctx context.Context, n int, a Attempt) bool {
	maxDelay := cmp.Or(r.MaxDelay, 30*time.Second)
	delay := waits.Backoff(n, cmp.Or(r.MinDelay, 200*time.Millisecond), maxDelay)
	if a.is(idempotency.ErrInFlight) { // short delays would use up the attempts on a slow handler
		delay = min(delay+time.Second, maxDelay)
	}
	return waits.Sleep(ctx, delay)
}

// clientError is the framework's error, and also matches the endpoint's error and the context's.
type clientError struct {
	last       Attempt
	contextErr error
}

// Error leaves out the endpoint's message, as Failure.Error does.
func (e *clientError) Error() string {
	if e.last.Name != "" {
		return "idempotency: " + e.last.Name
	}
	return e.last.Err.Error()
}

func (e *clientError) Unwrap() error { return e.last.Err }

func (e *clientError) Is(target error) bool {
	return e.last.is(target) || errors.Is(e.contextErr, target)
}
