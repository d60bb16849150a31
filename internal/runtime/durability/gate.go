// Package durability keeps a topic's events in the outbox while its broker has a setting that would
// lose them. A publisher only describes such settings; see outbox.DurabilityChecker.
//
// The relay treats a held topic as unreachable, so it uses no attempts, and each probe repeats the
// check. A topic waits for its first answer. After that, a check that fails leaves the topic as it
// was, and a slow check delays a safe topic by at most a second.
package durability

import (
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
	// safeFor is how long a topic is published to without another check.
	safeFor = 30 * time.Second
	// retryAfter separates the checks of a held topic, and the checks that fail.
	retryAfter = time.Second
	// maxDelay is how long a check may delay a topic that was safe at its previous check.
	maxDelay = time.Second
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
	isKnown bool     // a check has been answered
	risks   []string // in the last answer
	failure error    // of the last check
	expires time.Time

	running chan struct{} // closed when the running check ends; nil if there is none
	began   time.Time     // of the running check
}

func (t *topicState) isSafe() bool { return t.isKnown && len(t.risks) == 0 }

// Admit returns nil if the topic's events may be published, and first checks the topic if that is
// due. A topic is never admitted before its first answer. After that, a check that fails changes
// nothing, so that trouble with a broker's administrative requests does not stop publishing.
func (g *Gate) Admit(ctx context.Context, topic string, check Check) error {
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
	case t.isSafe():
		return nil
	case t.isKnown:
		return fmt.Errorf("%w: %s", ErrHeld, strings.Join(t.risks, "; "))
	case t.failure != nil:
		return t.failure
	default:
		return ctx.Err()
	}
}

// Expire makes the next call of Admit check the topic. The relay calls it after an outage, from
// which a server or a topic can return with other settings.
func (g *Gate) Expire(topic string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stateOf(topic).expires = time.Time{}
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
	if t.isSafe() {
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
	t.failure = err
	if err == nil {
		t.isKnown, t.risks = true, risks
	}
	switch {
	case err == nil && t.isSafe():
		t.expires = time.Now().Add(safeFor)
	case t.isKnown:
		t.expires = time.Now().Add(retryAfter)
	}
	close(t.running)
	t.running = nil
	g.mu.Unlock()

	if hasChanged && g.OnChange != nil {
		g.OnChange()
	}
}
