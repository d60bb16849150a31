package relayed_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
)

// operated is an inbox whose messages a test resolves.
type operated struct {
	mu        sync.Mutex
	resolved  map[uuid.UUID]bool
	questions int
	failures  int // of the next questions
	failing   int // the number of one further question that fails
}

func (o *operated) FindResolved(_ context.Context, events []uuid.UUID) ([]uuid.UUID, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.questions++
	if o.failures--; o.failures >= 0 || o.questions == o.failing {
		return nil, errors.New("the database is down")
	}
	isBlocked := func(event uuid.UUID) bool { return !o.resolved[event] }
	return slices.DeleteFunc(slices.Clone(events), isBlocked), nil
}

// watching is a Watcher whose places are numbers.
type watching struct {
	*relayed.Watcher[int]
	mu       sync.Mutex
	resumed  []int
	failures int // of the next calls of resume
}

func newWatching(t *testing.T) *watching {
	w := new(watching)
	w.Watcher = relayed.NewWatcher(t.Context(), func(_ context.Context, places []int) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.failures--; w.failures >= 0 {
			return errors.New("the outbox is down")
		}
		w.resumed = append(w.resumed, places...)
		return nil
	})
	return w
}

// block watches a new message, which the inbox may have resolved already.
func (w *watching) block(place int, in *operated, isResolved bool, delay time.Duration) {
	event := uuid.New()
	in.mu.Lock()
	in.resolved[event] = isResolved
	in.mu.Unlock()
	w.Watch(place, &relayed.Blocked{Event: event, Inbox: in}, delay)
}

// expectAfter lets time pass, and compares all places that have been resumed.
func (w *watching) expectAfter(t *testing.T, d time.Duration, want []int) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := slices.Sorted(slices.Values(w.resumed)); !slices.Equal(got, want) {
		t.Fatalf("got %d resumed places, want %d, or they differ", len(got), len(want))
	}
}

func TestAnyNumberOfResolvedMessagesResumeAfterAFewQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatching(t)
		inboxes := []*operated{{resolved: map[uuid.UUID]bool{}}, {resolved: map[uuid.UUID]bool{}}}
		var want []int
		for place := range 20_000 {
			isResolved := place%3 == 0
			w.block(place, inboxes[place%2], isResolved, time.Hour)
			if isResolved {
				want = append(want, place)
			}
		}

		w.expectAfter(t, 6*time.Second, want)
		if got := inboxes[0].questions + inboxes[1].questions; got != 40 {
			t.Errorf("got %d questions, want 40", got)
		}
		w.expectAfter(t, time.Minute, want) // none is resumed twice
	})
}

func TestResolvedMessageResumesAfterFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, in := newWatching(t), &operated{resolved: map[uuid.UUID]bool{}, failures: 2}
		w.failures = 2
		w.block(1, in, true, time.Hour)
		w.expectAfter(t, 30*time.Second, []int{1})
	})
}

func TestFailureInTheMiddleOfARoundForgetsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, in := newWatching(t), &operated{resolved: map[uuid.UUID]bool{}, failing: 2}
		var want []int
		for place := range 1200 { // three pages
			w.block(place, in, false, time.Hour)
			want = append(want, place)
		}
		w.expectAfter(t, 6*time.Second, nil)

		in.mu.Lock()
		for event := range in.resolved {
			in.resolved[event] = true
		}
		in.mu.Unlock()
		w.expectAfter(t, 6*time.Second, want)
	})
}

func TestMessageIsWatchedOnlyDuringItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, in := newWatching(t), &operated{resolved: map[uuid.UUID]bool{}}
		w.block(1, in, false, 12*time.Second)
		w.Watch(2, errors.New("an ordinary failure"), time.Hour)
		w.expectAfter(t, time.Minute, nil)
		if in.questions != 2 {
			t.Errorf("got %d questions, want 2", in.questions)
		}

		w.block(3, in, true, time.Hour) // the watcher starts again
		w.expectAfter(t, 6*time.Second, []int{3})
	})
}
