package presence

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
)

// pauseRenewal is the age at which a pause is renewed.
const pauseRenewal = time.Hour

// isPause decodes the count of the notice pauses. The query Peek repeats this test in SQL.
func isPause(count int32) bool { return count%2 == 1 }

// SetPaused pauses or resumes the consumer.
func (n *Notices) SetPaused(ctx context.Context, paused bool) error {
	key := n.key(pauses, "")
	return n.transact(ctx, func(tx any) error {
		count, err := n.increment(ctx, tx, key)
		if err == nil && isPause(count) != paused {
			_, err = n.increment(ctx, tx, key)
		}
		return err
	})
}

// Paused reports whether the consumer is paused, and returns the age of that record. A store that
// cannot keep notices has no pause.
func (n *Notices) Paused(ctx context.Context) (_ bool, age time.Duration, _ error) {
	r, err := n.store.ReadAttempts(ctx, n.key(pauses, ""))
	if handlertx.IsDenied(err) {
		return false, 0, nil
	}
	return isPause(r.Attempts), r.Age, err
}

// RenewPause renews a pause of the given age, if that is due. It adds two to the count, which
// cannot undo a concurrent change.
func (n *Notices) RenewPause(ctx context.Context, age time.Duration) error {
	if age <= pauseRenewal {
		return nil
	}
	key := n.key(pauses, "")
	return n.renew(ctx, key, key)
}

// Reservation returns the notice that pauses d's key, or d's event if it has no key.
func Reservation(d *inboxstore.DeadMessage) consumerstore.ReadAttemptsParams {
	key := noticeOf(reserves, d.Consumer, received.StoredKey(d.Key))
	if d.Key == "" {
		key.Event = d.ID
	}
	return key
}

// IsReserved decodes the row of a Reservation. A reservation ends when its count is set to zero or,
// if the command dies, with its lease.
func IsReserved(r consumerstore.ReadAttemptsResult) bool { return r.Attempts > 0 && r.Age < lease }
