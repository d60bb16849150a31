package relayed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// watchInterval is the pause between two rounds of a Watcher's questions.
	watchInterval = 5 * time.Second
	// watchPage is the most events in one question.
	watchPage = 500
)

// BlockedText is part of the stored error of a row that a consumer blocks. Relays find the rows
// that earlier releases left by this text, so it must not change.
const BlockedText = "the consumer gave up on the event, which blocks its key"

// Blocked marks the error for a message that blocks its key while a broker or an outbox keeps it.
// An operator resolves such a message in the consumer's database, which neither of those can see.
type Blocked struct {
	Event uuid.UUID // the id under which the consumer would record the message
	Inbox Inbox
	Store string // the name of the inbox's store, if the service has several
}

func (*Blocked) Error() string { return "the message blocks its key" }

// Inbox is one consumer in one store. Its values must be comparable, because the messages of equal
// values share a question.
type Inbox interface {
	// FindResolved returns those of the events that have been applied or discarded.
	FindResolved(ctx context.Context, events []uuid.UUID) ([]uuid.UUID, error)
}

// Watcher ends the delays of blocked messages once they are resolved. A T says where a message
// waits. One goroutine asks about all the messages, a page at a time, and runs only while there are
// any. A Watcher is safe for concurrent use.
type Watcher[T any] struct {
	ctx    context.Context
	resume func(context.Context, []T) error

	mu        sync.Mutex
	added     []watched[T] // since the last round began
	isRunning bool
}

type watched[T any] struct {
	*Blocked
	place T
	until time.Time // when its delay ends by itself
}

// NewWatcher returns a Watcher that passes resolved messages to resume until ctx ends. If resume
// fails, it gets those messages again in the next round.
func NewWatcher[T any](ctx context.Context, resume func(context.Context, []T) error) *Watcher[T] {
	return &Watcher[T]{ctx: ctx, resume: resume}
}

// Watch adds a message whose delay has just begun, if its error is marked as Blocked.
func (w *Watcher[T]) Watch(place T, err error, delay time.Duration) {
	blocked, ok := errors.AsType[*Blocked](err)
	if !ok || delay <= watchInterval {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.added = append(w.added, watched[T]{blocked, place, time.Now().Add(delay)})
	if !w.isRunning {
		w.isRunning = true
		go w.run()
	}
}

// run makes rounds of questions until no message is left.
func (w *Watcher[T]) run() {
	var left []watched[T]
	for waits.Sleep(w.ctx, watchInterval) {
		byInbox := w.beginRound(left)
		if len(byInbox) == 0 {
			return
		}

		// The inboxes are asked concurrently, so that one which does not answer delays no other.
		inboxes := slices.Collect(maps.Values(byInbox))
		var asking sync.WaitGroup
		for n := range inboxes {
			asking.Go(func() { inboxes[n] = w.resumeResolved(inboxes[n]) })
		}
		asking.Wait()
		left = slices.Concat(inboxes...)
	}
}

// beginRound returns the messages whose delays have not ended. If there are none, run must return.
func (w *Watcher[T]) beginRound(left []watched[T]) map[Inbox][]watched[T] {
	w.mu.Lock()
	defer w.mu.Unlock()

	byInbox, now := map[Inbox][]watched[T]{}, time.Now()
	for _, m := range append(left, w.added...) {
		if now.Before(m.until) {
			byInbox[m.Inbox] = append(byInbox[m.Inbox], m)
		}
	}
	w.added, w.isRunning = nil, len(byInbox) > 0
	return byInbox
}

// resumeResolved asks about the messages of one inbox, and returns those that still wait. It stops
// at an error without reporting it, because the relay and the consumer report an outage themselves.
func (w *Watcher[T]) resumeResolved(all []watched[T]) (left []watched[T]) {
	for len(all) > 0 {
		page := all[:min(len(all), watchPage)]
		unresolved, err := w.resumePage(page)
		if err != nil {
			break
		}
		left, all = append(left, unresolved...), all[len(page):]
	}
	return append(left, all...)
}

// resumePage resumes the resolved messages of a page, and returns the others.
func (w *Watcher[T]) resumePage(page []watched[T]) (left []watched[T], _ error) {
	ctx, cancel := context.WithTimeout(w.ctx, 2*watchInterval)
	defer cancel()

	events := make([]uuid.UUID, len(page))
	for n, m := range page {
		events[n] = m.Event
	}
	resolved, err := page[0].Inbox.FindResolved(ctx, events)
	if err != nil || len(resolved) == 0 {
		return page, err
	}

	var places []T
	for _, m := range page {
		if slices.Contains(resolved, m.Event) {
			places = append(places, m.place)
		} else {
			left = append(left, m)
		}
	}
	return left, w.resume(ctx, places)
}
