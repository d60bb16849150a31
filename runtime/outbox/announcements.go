package outbox

import (
	"maps"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// cause is the reason for a wake-up. A higher one asks for more reads.
type cause int

const (
	noCause   cause = iota
	expected        // an announced event may commit soon
	committed       // events have committed
	ongoing         // events have committed, and more may follow unannounced
	unknown         // anything may have been written, and may commit soon
)

// source is where wake-ups come from: this process, or the others.
type source struct {
	*doorbell.Mailbox
	cause cause // of the wake-ups that were collected, and have not been acted on
}

// announcements tracks the events that wake-ups have named. Only the mailboxes are safe for
// concurrent use.
type announcements struct {
	local, remote source
	shards        map[int32]bool   // named since their last events were read
	expected      map[ID]time.Time // when each unread event was announced
}

func newAnnouncements() *announcements {
	a := &announcements{
		local:  source{Mailbox: doorbell.NewMailbox()},
		remote: source{Mailbox: doorbell.NewMailbox()},
		shards: map[int32]bool{}, expected: map[ID]time.Time{},
	}
	a.setShards(nil)
	return a
}

// setShards limits wake-ups to the shards that the relay reads.
func (a *announcements) setShards(shards []int32) {
	a.local.SetShards(shards)
	a.remote.SetShards(shards)
}

// take returns the cause of the wake-ups from s since the last call.
func (a *announcements) take(s *source) (c cause) {
	a.collect(s)
	c, s.cause = s.cause, noCause
	return c
}

func (a *announcements) collect(s *source) {
	w := s.Take()
	for _, e := range w.Expected {
		s.cause = max(s.cause, expected)
		if len(a.expected) < 10*doorbell.MaxExpected {
			a.expected[e.ID], a.shards[e.Shard] = time.Now(), true
		} else {
			w.More = true
		}
	}
	for _, shard := range w.Shards {
		a.shards[shard], s.cause = true, max(s.cause, committed)
	}
	if w.Commit {
		s.cause = max(s.cause, committed)
	}
	if w.More {
		s.cause = max(s.cause, ongoing)
		clear(a.shards) // so that the reader keeps polling
	}
	if w.Any {
		s.cause = unknown
	}
}

// read notes the items of a read, and reports whether a wake-up named the shard of each.
func (a *announcements) read(items []eventstore.Item) (announced bool) {
	a.collect(&a.local)
	a.collect(&a.remote)
	for i := range items {
		if _, ok := a.expected[items[i].ID]; ok {
			delete(a.expected, items[i].ID)
			a.shards[items[i].Shard] = true
		}
	}
	announced = true
	for i := range items {
		announced = announced && a.shards[items[i].Shard]
	}
	for i := range items {
		delete(a.shards, items[i].Shard)
	}
	return announced
}

// nextLook returns how long to wait for expected events, if there are any. The wait is the age of
// the newest, so it doubles with each read. Events older than limit are left to polling.
func (a *announcements) nextLook(now time.Time, limit time.Duration) (wait time.Duration, ok bool) {
	maps.DeleteFunc(a.expected, func(_ ID, at time.Time) bool { return now.Sub(at) >= limit })
	wait = limit
	for _, at := range a.expected {
		wait = min(wait, now.Sub(at))
	}
	return max(wait, minPoll), len(a.expected) > 0
}
