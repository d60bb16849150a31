package tail

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

// Ticket follows one attempt to publish.
type Ticket struct {
	topic    *Topic
	isResend bool

	// These are set when the publisher confirms that it may write.
	era    uint64
	serial int64

	ackedAt    time.Time // of the first acknowledgement, or zero
	isDoubtful bool      // an era has begun while the publish was in flight
	wasRefused bool      // by Confirm
	hasEnded   bool
}

// Begin returns a ticket for a topic's pending events, or ErrHeld.
func (r *Tracker) Begin(topic string) (*Ticket, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.topicOf(topic)
	if t.state != open {
		return nil, ErrHeld
	}
	return &Ticket{topic: t}, nil
}

var errEnded = errors.New("the relay has given up on this attempt")

// Confirm returns nil if the publisher may write on the connections that it has opened so far. If
// that is in doubt, it waits for a check. An outage counts only if concerns is true of its
// partition.
func (k *Ticket) Confirm(ctx context.Context, concerns func(partition int32) bool) (err error) {
	t := k.topic
	connection := t.tracker.config.Connection(t.Name)
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	if k.hasEnded {
		return errEnded
	}
	defer func() { k.wasRefused = k.wasRefused || err != nil && ctx.Err() == nil }()

	t.noteConnection(connection)
	t.noteSilence(time.Now())
	if t.outage(concerns) != nil && time.Since(t.checkedAt) > rereadDelay {
		t.doubts++
	}

	era, doubts := t.era, t.doubts
	for k.refusal(ctx) == nil && t.cleared < doubts {
		t.await(ctx, t.startCheck())
	}
	if err := k.refusal(ctx); err != nil {
		return err
	}
	k.era, k.serial, k.isDoubtful = era, t.tracker.nextSerial(), false
	return t.outage(concerns)
}

// refusal returns why the ticket allows no write, whatever a check finds.
func (k *Ticket) refusal(ctx context.Context) error {
	switch state := k.topic.state; {
	case k.hasEnded:
		return errEnded
	case state == lost, state == resending && !k.isResend:
		return ErrHeld
	}
	return ctx.Err()
}

// outage returns the error of a partition that could not be read back.
func (t *Topic) outage(concerns func(partition int32) bool) error {
	for partition, err := range t.unavailable {
		if concerns(partition) {
			return err
		}
	}
	return nil
}

// Record notes where the broker has stored an event of a shard.
func (k *Ticket) Record(number int32, at checkpoint.Position) {
	t := k.topic
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	if _, isOwned := t.tracker.fences[number]; !isOwned || k.hasEnded {
		return
	}
	if k.ackedAt.IsZero() {
		k.ackedAt = time.Now()
		t.noteSilence(k.ackedAt)
		t.ackedAt, t.heardAt = k.ackedAt, k.ackedAt
	}
	if t.shards[number] == nil {
		t.shards[number] = new(shard)
	}
	s := t.shards[number]

	// A broker that uses a position again has lost its end.
	known := s.find(series{at.Partition, t.era})
	if known != nil && known.serial < k.serial && !at.IsAfter(known.Position) {
		t.era = newEra()
	}

	// A publish that spans two eras belongs to neither, and the next one waits for its check.
	if k.era != t.era && !k.isDoubtful {
		k.era, k.isDoubtful = newEra(), true
	}
	if k.isDoubtful && t.failure == nil {
		t.doubts++
	}

	s.until = k.ackedAt
	s.add(mark{checkpoint.Mark{Position: at, Era: k.era}, t.tracker.nextSerial()})
}

// End ends the attempt. If the broker has not answered, it may have been down. End does nothing if
// k is nil.
func (k *Ticket) End(isUnanswered bool) {
	if k == nil {
		return
	}
	t := k.topic
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	k.hasEnded = true
	if isUnanswered && !k.wasRefused {
		t.noteOutage()
	}
}
