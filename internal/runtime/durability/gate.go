// Package durability keeps a topic's events in the outbox while its broker has a setting that would
// lose them. A publisher only describes such settings; see outbox.DurabilityChecker.
//
// The relay treats a held topic as unreachable, so it uses no attempts, and each probe repeats the
// check. A check that fails or hangs changes nothing: a held topic stays held, and any other topic
// is published to, even if it was never read. Trouble with a broker's administrative requests must
// neither lose events nor stop them.
//
// A Gate has only its own process's answers. The relay restores the holds of earlier and other
// processes from the errors of the held events.
package durability

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrHeld is wrapped by the error of a topic that has such a setting.
var ErrHeld = errors.New("events stay in the outbox, because the broker would lose them")

const (
	// SafeFor is how long a topic is published to without another check.
	SafeFor = 30 * time.Second
	// retryAfter separates the checks of a held topic, and the first checks that fail.
	retryAfter = time.Second
	// maxDelay is how long any check but the first may delay a topic that is not held.
	maxDelay = time.Second
	// briefFailures is how many checks fail in a row before they become rare, and delay nothing.
	briefFailures = 3
)

// Check returns the settings with which the broker would lose a topic's events.
type Check func(ctx context.Context, topic string) (risks []string, err error)

// Gate remembers the result of each topic's last check. The zero value is ready for concurrent use.
// The relays of a service's stores share one, so that they do not each ask the broker.
type Gate struct {
	// OnChange, if set, is called when a topic is held or released.
	OnChange func()

	mu     sync.Mutex
	topics map[string]*topicState
}

type topicState struct {
	wasChecked bool      // a check has ended, with or without an answer
	risks      []string  // in the last answer
	answered   time.Time // when that answer came; zero if there was none
	failure    error     // of the last check
	failures   int       // in a row
	expires    time.Time

	running chan struct{} // closed when the running check ends; nil if there is none
	began   time.Time     // of the running check
}

func (t *topicState) isHeld() bool { return len(t.risks) > 0 }

// Doubt describes a topic that is admitted without a recent answer. The zero value is no doubt.
type Doubt struct {
	// Err says why the topic has no recent answer.
	Err error
	// IsUnread is set if the topic has never had an answer.
	IsUnread bool
}

var errSlow = errors.New("the check of the topic's settings has not ended")

// failureNote separates the risks in the error of a held topic from the failure of its last check.
const failureNote = "; the settings cannot be read again: "

// Admit returns no error if the topic's events may be published, and first checks the topic if that
// is due. If it also returns a Doubt, another process may know better; see Restore.
func (g *Gate) Admit(ctx context.Context, topic string, check Check) (Doubt, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.stateOf(topic)
	if t.running == nil && !time.Now().Before(t.expires) {
		t.running, t.began = make(chan struct{}), time.Now()
		go g.run(ctx, topic, t, check)
	}
	if t.running != nil {
		g.await(ctx, t)
	}

	switch {
	case t.isHeld():
		return Doubt{}, t.heldError()
	case !t.wasChecked: // the caller, or the one that began the check, is stopping
		return Doubt{}, cmp.Or(ctx.Err(), errSlow)
	case time.Since(t.answered) < 2*SafeFor:
		return Doubt{}, nil
	}
	return Doubt{Err: cmp.Or(t.failure, errSlow), IsUnread: t.answered.IsZero()}, nil
}

func (t *topicState) heldError() error {
	text := strings.Join(t.risks, "; ")
	if t.failure != nil {
		text += failureNote + t.failure.Error()
	}
	return fmt.Errorf("%w: %s", ErrHeld, text)
}

// Restore holds a topic until its next answer, given the text of an error that wrapped ErrHeld in
// any process. It returns what Admit would, so nil if an answer has released the topic meanwhile.
func (g *Gate) Restore(topic, heldError string) error {
	_, risks, _ := strings.Cut(heldError, ErrHeld.Error()+": ")
	risks, _, _ = strings.Cut(risks, failureNote)

	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.stateOf(topic)
	if !t.isHeld() && time.Since(t.answered) >= 2*SafeFor {
		t.risks, t.expires = []string{risks}, time.Time{}
	}
	if t.isHeld() {
		return t.heldError()
	}
	return nil
}

// Expire makes the next call of Admit check the topic. The relay calls it after an outage, from
// which a server or a topic can return with other settings.
func (g *Gate) Expire(topic string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.stateOf(topic)
	t.expires, t.failures = time.Time{}, 0
}

// stateOf returns a topic's state. The caller holds mu.
func (g *Gate) stateOf(topic string) *topicState {
	if g.topics == nil {
		g.topics = map[string]*topicState{}
	}
	if g.topics[topic] == nil {
		g.topics[topic] = new(topicState)
	}
	return g.topics[topic]
}

// await releases mu while it waits for the running check.
func (g *Gate) await(ctx context.Context, t *topicState) {
	var overdue <-chan time.Time
	if t.wasChecked && !t.isHeld() {
		if t.failures >= briefFailures {
			return
		}
		overdue = time.After(time.Until(t.began.Add(maxDelay)))
	}
	running := t.running

	g.mu.Unlock()
	defer g.mu.Lock()
	select {
	case <-running:
	case <-overdue:
	case <-ctx.Done():
	}
}

// run checks a topic, and records the result.
func (g *Gate) run(ctx context.Context, topic string, t *topicState, check Check) {
	risks, err := check(ctx, topic)

	g.mu.Lock()
	hasChanged := err == nil && !slices.Equal(risks, t.risks)
	if err == nil || ctx.Err() == nil { // an interrupted check has not failed
		t.record(risks, err)
	}
	close(t.running)
	t.running = nil
	g.mu.Unlock()

	if hasChanged && g.OnChange != nil {
		g.OnChange()
	}
}

// record stores the result of a check, and sets the time of the next one.
func (t *topicState) record(risks []string, err error) {
	t.wasChecked, t.failure = true, err
	if err == nil {
		t.risks, t.answered, t.failures = risks, time.Now(), 0
	} else {
		t.failures++
	}

	mayRecoverSoon := err != nil && t.failures < briefFailures
	if t.isHeld() || mayRecoverSoon {
		t.expires = time.Now().Add(retryAfter)
	} else {
		t.expires = time.Now().Add(SafeFor)
	}
}
