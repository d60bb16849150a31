//go:build servers

package handlers_test

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestAKeyFollowsItsCommits(t *testing.T) {
	runTable(t, []row{
		{name: "a handler is overtaken", run: overtakenHandler},
		{name: "a handler enqueues around its update", run: enqueuesAroundUpdate},
		{name: "random writers", kinds: "consumer", run: randomWriters},
		{name: "batches contend for keys", kinds: "consumer", run: contendingBatches},
		{name: "a return to a state", kinds: "consumer", run: returnToAState},
		{name: "a duplicate is overtaken", kinds: "consumer", run: overtakenDuplicate},
	})
}

func overtakenHandler(w *world) {
	l := newLedger(w, "")
	var wait func()
	w.want("outcome", w.task()(func(t tx) error {
		err := l.announce(t, 1, 100)
		wait = l.overtake(l.set(200))
		return cmp.Or(err, l.update(t, 1, 100))
	}), done)
	wait()
	l.catchUp()
	l.check(1)
}

// enqueuesAroundUpdate has a last event that pgx could send with the commit, which must not pass
// the events before it.
func enqueuesAroundUpdate(w *world) {
	l := newLedger(w, "")
	key := uuid.UUID{1}
	around := func(first int) handler {
		return func(t tx) error {
			return cmp.Or(w.emitFor(t, key, first), t.exec(lockFirst), w.emitFor(t, key, first+1))
		}
	}
	w.want("outcome", w.task()(around(1)), done)
	must(w.T, w.atomically(w.Context(), around(3)))
	must(w.T, w.atomically(w.Context(), func(t tx) error {
		nested := func(t tx) error { return w.emitFor(t, key, 6) }
		return cmp.Or(w.emitFor(t, key, 5), w.atomically(t, nested), w.emitFor(t, key, 7))
	}))

	l.catchUp()
	w.want("the events", fmt.Sprint(l.seen(publisher, 1)), "[1 2 3 4 5 6 7]")
}

// contendingBatches has handlers that enqueue for the same keys in opposite orders, which makes
// them deadlock on MySQL. Each message has one attempt, so it would be parked if that cost one.
func contendingBatches(w *world) {
	const messages = 24
	consumer := w.consuming("contender", inbox.Config{Batch: 4, MaxAttempts: 1},
		func(t tx, m *outbox.Message) error {
			first := 1 + m.ID[15]%2
			if err := w.emitFor(t, uuid.UUID{first}, 1); err != nil {
				return err
			}
			return w.emitFor(t, uuid.UUID{3 - first}, 2)
		})

	var all sync.WaitGroup
	for range messages {
		m := &outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
		all.Go(func() {
			result := retried
			for tries := 0; result == retried && tries < 100; tries++ {
				result = w.outcomeOf(consumer.Handle(w.Context(), m))
			}
			w.want("outcome", result, done)
		})
	}
	all.Wait()
	w.want("events", w.count("outbox"), 2*messages)
}

func returnToAState(w *world) {
	for _, while := range []string{"pending", "unfinished"} {
		l := newLedger(w, while)
		for _, granted := range []int{1, 1, 0, 1, 1} {
			must(w.T, w.atomically(w.Context(), l.set(granted)))
		}
		l.catchUp()
		w.want("the jobs that are unique while "+while, fmt.Sprint(l.seen(worker, 1)), "[1 0 1]")
	}
}

// overtakenDuplicate repeats a grant, while another transaction revokes it.
func overtakenDuplicate(w *world) {
	for _, while := range []string{"pending", "unfinished"} {
		l := newLedger(w, while)
		must(w.T, w.atomically(w.Context(), l.set(1)))
		var wait func()
		must(w.T, w.atomically(w.Context(), func(t tx) error {
			err := l.announce(t, 1, 1)
			wait = l.overtake(l.set(0))
			return cmp.Or(err, l.update(t, 1, 1))
		}))
		wait()

		l.catchUp()
		w.want("the jobs that are unique while "+while,
			fmt.Sprint(l.seen(worker, 1)), fmt.Sprint(slices.Compact(l.seen(commits, 1))))
	}
}
