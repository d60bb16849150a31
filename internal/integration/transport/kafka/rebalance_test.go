//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// ledger is an inbox in memory that all members share. The payload of an event is its number in its
// key, beginning with 0.
type ledger struct {
	mu       sync.Mutex
	applied  map[outbox.ID]bool
	handling map[outbox.ID]bool
	next     map[string]int
	faults   []string
	calm     bool // no handler fails any more
}

// Handle fails one time in ten, and for one key always, until it is calm.
func (l *ledger) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.applied[m.ID]:
		return inbox.OutcomeDuplicate, nil
	case l.handling[m.ID]:
		return inbox.OutcomeFailed, inbox.ErrInFlight
	case !l.calm && (m.Key == "0" || rand.IntN(10) == 0):
		return inbox.OutcomeFailed, errors.New("no stock")
	}
	l.handling[m.ID] = true
	l.mu.Unlock()
	for range rand.IntN(100) { // the handler's transaction
		runtime.Gosched()
	}
	l.mu.Lock()
	delete(l.handling, m.ID)
	if n, _ := strconv.Atoi(string(m.Payload)); n != l.next[m.Key] {
		l.faults = append(l.faults, fmt.Sprintf("key %s: %d was applied, not %d", m.Key, n,
			l.next[m.Key]))
	}
	l.applied[m.ID] = true
	l.next[m.Key]++
	return inbox.OutcomeApplied, nil
}

func (l *ledger) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.applied)
}

func (l *ledger) calmDown() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calm = true
}

// TestMembersComeAndGoAtRandom has members join, leave and die while handlers fail. Each event is
// applied once, and those of a key in order.
func TestMembersComeAndGoAtRandom(t *testing.T) {
	t.Parallel()
	const keys, each = 40, 250
	w := newWorld(t)
	p := w.publisher(t)
	for i := range each {
		batch := make([]*outbox.Message, keys)
		for k := range batch {
			batch[k] = event(strconv.Itoa(k), strconv.Itoa(i))
		}
		check(t, errors.Join(p.PublishBatch(t.Context(), batch)...))
	}
	l := &ledger{
		applied: map[outbox.ID]bool{}, handling: map[outbox.ID]bool{}, next: map[string]int{},
	}
	join := func() (*running, *cable) {
		line := &cable{}
		return w.start(t, subscribe.Config{}, l, kgo.Dialer(line.dial),
			kgo.SessionTimeout(time.Second), kgo.RebalanceTimeout(time.Second)), line
	}
	r, line := join()
	for range 8 {
		before := l.count()
		next, nextLine := join()
		eventually.True(t, "some are applied", func() bool {
			return l.count() >= min(before+200, (keys-1)*each)
		})
		if rand.IntN(2) == 0 {
			line.cut()
			r.Cancel()
		} else {
			r.Stop()
		}
		r, line = next, nextLine
	}
	l.calmDown()
	w.untilSettled(t, 0)
	l.mu.Lock() // a member that was cut off may still be handling a duplicate
	defer l.mu.Unlock()
	if len(l.applied) != keys*each || len(l.faults) > 0 {
		t.Errorf("%d of %d events were applied; %d not in order, such as %q", len(l.applied),
			keys*each, len(l.faults), l.faults[:min(5, len(l.faults))])
	}
}
