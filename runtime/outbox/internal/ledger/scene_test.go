package ledger

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// scene plays the reader, the workers and the settler of a ledger, one step at a time and in
// simulated time. The ledger owns shard 0.
type scene struct {
	*testing.T
	*Ledger
	lastSeq int64 // of the events that fresh has made
}

// play runs a scene as a subtest.
func play(t *testing.T, name string, script func(*scene)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &scene{T: t, Ledger: New(testConfig), lastSeq: 100}
			s.Own([]eventstore.Ownership{{Shard: 0}}, 0, 0)
			script(s)
		})
	})
}

var (
	errAttempt = errors.New("the attempt has failed")

	acknowledged = Outcome{Result: Acknowledged}
	refused      = Outcome{Result: Refused, Err: errAttempt}
	impossible   = Outcome{Result: Impossible, Err: errAttempt}
	unreachable  = Outcome{Result: Unreachable, Err: errAttempt}
	silent       = Outcome{Result: Silent, Err: errAttempt}
)

// want compares the printed forms of got and want.
func (s *scene) want(name string, got, want any) {
	s.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s: got %v, want %v", name, got, want)
	}
}

// pass lets time pass, and lets the timers that became due finish.
func (s *scene) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// fresh returns n new events of topic t, each with a key of its own.
func (s *scene) fresh(n int) (items []eventstore.Item) {
	for range n {
		s.lastSeq++
		items = append(items, item(s.lastSeq, fmt.Sprint("key ", s.lastSeq), "t"))
	}
	return items
}

// ofKey returns events of topic t with the key a.
func ofKey(seqs ...int64) (items []eventstore.Item) {
	for _, seq := range seqs {
		items = append(items, item(seq, "a", "t"))
	}
	return items
}

// notDue returns i as an event that waits for its retry.
func notDue(i eventstore.Item) eventstore.Item {
	i.NotDue = true
	return i
}

func (s *scene) plan() Plan {
	s.Helper()
	p, ok := s.Plan(time.Now())
	if !ok {
		s.Fatal("the ledger has no room for a read")
	}
	return p
}

func (s *scene) read(items ...eventstore.Item) {
	s.Helper()
	s.Accept(s.plan(), eventstore.ReadResult{Items: items}, nil)
}

func (s *scene) readDue(items ...eventstore.Item) (accepted int) {
	s.Helper()
	return s.AcceptDue(s.plan(), items, nil)
}

// begin returns the next attempt, or nil if none may begin now.
func (s *scene) begin() *Attempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.beginAttempt(time.Now())
}

// end gives all events of an attempt one outcome, and returns the first of them.
func (s *scene) end(a *Attempt, o Outcome) *Event {
	s.Helper()
	if a == nil {
		s.Fatal("no attempt has begun")
	}
	s.ended(time.Now(), a, func(*Event) Outcome { return o })
	return a.Events[0]
}

// try makes the next attempt, settles it, and returns its first event.
func (s *scene) try(o Outcome) *Event {
	s.Helper()
	defer s.settledAll()
	return s.end(s.begin(), o)
}

// prove has topic t acknowledge an event, after which it gets several attempts at a time.
func (s *scene) prove() {
	s.Helper()
	s.read(s.fresh(1)...)
	s.try(acknowledged)
}

// openBreaker makes new events of topic t fail until its breaker opens, and returns those events.
func (s *scene) openBreaker(o Outcome) []eventstore.Item {
	s.Helper()
	items := s.fresh(breakerThreshold)
	s.read(items...)
	for range items {
		s.try(o)
	}
	return slices.Clone(items)
}

// inMemory returns the seqs of the events in flight.
func (s *scene) inMemory() (seqs []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, shard := range s.shards {
		for seq := range shard.flight {
			seqs = append(seqs, seq)
		}
	}
	slices.Sort(seqs)
	return seqs
}

// topicFailures returns how many failures in a row count towards the breaker of topic t.
func (s *scene) topicFailures() int { return s.topics["t"].failures }

// isReaderWoken reports whether Progress has been signalled since the last call.
func (s *scene) isReaderWoken() bool {
	select {
	case <-s.Progress():
		return true
	default:
		return false
	}
}

// rewinds reports whether the next plan reads the shards again from their start.
func (s *scene) rewinds() bool {
	before := s.rewound
	s.Plan(time.Now())
	return s.rewound != before
}

// giveBackAndRetake hands shard 0 over, and owns it again with a new fence.
func (s *scene) giveBackAndRetake() {
	s.GiveBack(1)
	s.Disown(s.Released())
	s.Own([]eventstore.Ownership{{Shard: 0, Fence: 2}}, 0, 0)
}
