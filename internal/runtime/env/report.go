package env

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/logs"
)

// The types behind these interfaces are in other packages, so that a program that only enqueues
// does not compile them.

// Readiness is the service's *health.Monitor.
type Readiness interface {
	Starting(name string) (started func())
}

// DelayReadiness keeps the service, if there is one, from being ready until started is called.
func (e Env) DelayReadiness(name string) (started func()) {
	if e.Readiness == nil {
		return func() {}
	}
	return e.Readiness.Starting(name)
}

// Reporter is the *survey.Reporter that writes the process's report.
type Reporter interface {
	Failed(Failure)
	Ignored(kind Ignored, n int64)
	// AppliedSingly reports how long a message of a consumer without batches or sets has taken.
	AppliedSingly(consumer string, total, handler, commit time.Duration)
}

// Failure is a failed attempt at a message or job. It is stored, so it has no key or error text.
type Failure struct {
	ID      uuid.UUID `json:"id"`
	At      time.Time `json:"at"`
	Subject string    `json:"subject"` // such as "consumer inventory"
	Outcome string    `json:"outcome"`
	Trace   string    `json:"trace,omitzero"`
}

// Failed adds an attempt to the process's report, if there is one.
func (e Env) Failed(id uuid.UUID, subject, outcome, traceparent string) {
	if e.Reporter != nil {
		trace := logs.TraceID(traceparent)
		e.Reporter.Failed(Failure{id, time.Now().UTC(), subject, outcome, trace})
	}
}

// Ignored identifies a kind of message that a consumer ignores. It is stored.
type Ignored struct {
	Consumer string `json:"consumer"`
	Topic    string `json:"topic"`
	Type     string `json:"type"` // as on the wire
}

// CountIgnored adds a message to the process's report, if there is one.
func (e Env) CountIgnored(kind Ignored) {
	if e.Reporter != nil {
		e.Reporter.Ignored(kind, 1)
	}
}

// UncountIgnored undoes CountIgnored.
func (e Env) UncountIgnored(kind Ignored) {
	if e.Reporter != nil {
		e.Reporter.Ignored(kind, -1)
	}
}

// Attempts is the *delivery.Running that tracks the process's running handlers.
type Attempts interface {
	Begin(ctx context.Context, consumer string, e Event) Attempt
}

// Event identifies the message of an attempt.
type Event struct {
	ID      uuid.UUID
	Type    string
	Version int32
}

// Attempt is a call of a consumer's handler.
type Attempt interface{ End(error) }

// Failing is the *delivery.Failing in which a subscriber records its failing messages.
type Failing interface {
	Add(message any, delay time.Duration) time.Duration
	AddAttempt(message any, began time.Time, delay time.Duration) time.Duration
	Retrying(message any)
	Release(message any)
	Remove(message any)
	Since(message any) time.Time
}
