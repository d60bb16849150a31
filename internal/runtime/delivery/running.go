package delivery

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// notableAttempt is how long an attempt must take to be reported.
	notableAttempt = time.Second
	// maxRunning limits the running attempts that are reported for each consumer.
	maxRunning = 16
	// maxFailed and keepFailed limit the failed attempts that a process remembers.
	maxFailed, keepFailed = 32, time.Hour
	// maxTypeBytes limits the name of a type, which a foreign producer can choose.
	maxTypeBytes = 200
)

// SlowAttempt is an attempt at a message that is taking long, or that took long and failed. It is
// stored, so it has no key, payload or error text.
type SlowAttempt struct {
	Consumer string        `json:"consumer"`
	Type     string        `json:"type"`
	ID       uuid.UUID     `json:"id"`
	Age      time.Duration `json:"age"`              // the time since the attempt began
	Timeout  time.Duration `json:"timeout,omitzero"` // zero if the attempt has none
}

// Running tracks the attempts of all consumers in a process. The zero value is ready for concurrent
// use.
type Running struct {
	// Each attempt locks only the list that its message's id selects, so handlers rarely contend.
	lists [32]attemptList

	mu     sync.Mutex
	failed []*Attempt // in the order of their failures
}

type attemptList struct {
	mu       sync.Mutex
	attempts []*Attempt
}

// Attempt is a call of a consumer's handler.
type Attempt struct {
	running *Running
	index   int // in its list

	consumer, event string
	version         int
	id              uuid.UUID
	began           time.Time
	timeout         time.Duration
}

// Begin records that a consumer has begun to handle e, with the deadline of ctx. The caller must
// call End once.
func (r *Running) Begin(ctx context.Context, consumer string, e env.Event) env.Attempt {
	a := &Attempt{
		running: r, consumer: consumer, event: e.Type, version: int(e.Version), id: e.ID,
		began: time.Now(),
	}
	if deadline, ok := ctx.Deadline(); ok {
		a.timeout = deadline.Sub(a.began)
	}
	l := a.list()
	l.mu.Lock()
	defer l.mu.Unlock()
	a.index = len(l.attempts)
	l.attempts = append(l.attempts, a)
	return a
}

func (a *Attempt) list() *attemptList {
	return &a.running.lists[int(a.id[len(a.id)-1])%len(a.running.lists)]
}

// End records the result of the attempt.
func (a *Attempt) End(err error) {
	if err != nil && time.Since(a.began) >= notableAttempt {
		a.running.addFailed(a)
	}
	l := a.list()
	l.mu.Lock()
	defer l.mu.Unlock()
	last := len(l.attempts) - 1
	l.attempts[last].index = a.index
	l.attempts[a.index] = l.attempts[last]
	l.attempts[last] = nil
	l.attempts = l.attempts[:last]
}

// addFailed remembers a, unless an earlier attempt at the same message is remembered.
func (r *Running) addFailed(a *Attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sameMessage := func(b *Attempt) bool { return a.id == b.id && a.consumer == b.consumer }
	if !slices.ContainsFunc(r.failed, sameMessage) {
		r.failed = append(r.failed, a)
		r.failed = r.failed[max(0, len(r.failed)-maxFailed):]
	}
}

// Slow returns each consumer's longest running attempts, longest first.
func (r *Running) Slow() (all []SlowAttempt) {
	for i := range r.lists {
		l := &r.lists[i]
		l.mu.Lock()
		for _, a := range l.attempts {
			if time.Since(a.began) >= notableAttempt {
				all = append(all, a.describe())
			}
		}
		l.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b SlowAttempt) int { return cmp.Compare(b.Age, a.Age) })
	listed := map[string]int{}
	return slices.DeleteFunc(all, func(a SlowAttempt) bool {
		listed[a.Consumer]++
		return listed[a.Consumer] > maxRunning
	})
}

// Failed returns the first slow attempt at each of the messages that have recently failed.
func (r *Running) Failed() (all []SlowAttempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = slices.DeleteFunc(r.failed,
		func(a *Attempt) bool { return time.Since(a.began)-keepFailed > a.timeout })
	for _, a := range r.failed {
		all = append(all, a.describe())
	}
	return all
}

func (a *Attempt) describe() SlowAttempt {
	event := eventstore.Text(a.event[:min(len(a.event), maxTypeBytes)])
	return SlowAttempt{
		Consumer: a.consumer, Type: eventstore.TypeName(event, a.version), ID: a.id,
		Age: time.Since(a.began), Timeout: max(0, a.timeout.Round(time.Second)),
	}
}

// BeginAttempt lets the process report an attempt at m that takes long, unless the consumer has no
// name. The attempt has the deadline of ctx. The caller must call End once.
func BeginAttempt(ctx context.Context, consumer string, m *outbox.Message) env.Attempt {
	if all := env.From(ctx).Attempts; all != nil && consumer != "" {
		return all.Begin(ctx, consumer, env.Event{ID: m.ID, Type: m.Type, Version: m.Version})
	}
	return untracked{}
}

type untracked struct{}

func (untracked) End(error) {}
