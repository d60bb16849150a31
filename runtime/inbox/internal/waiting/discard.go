package waiting

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

// DiscardHeld implements inbox.DiscardHeld.
func DiscardHeld(
	ctx context.Context, store consumerstore.Store, tx any, d DeadMessage, discard func() error,
) error {
	if !d.Blocking {
		return discard()
	}
	w := &Store{consumer: d.Consumer, db: store}
	holds := possibleHolds(&d)
	for n, h := range holds {
		var err error
		if holds[n], err = store.LockHold(ctx, tx, h); err != nil {
			return err
		}
	}
	err := discard()
	for _, h := range holds {
		switch {
		case err != nil:
		case h.Head == 0: // LockHold has created it
			_, err = store.SaveHold(ctx, tx, consumerstore.SaveHoldParams{Hold: h})
		case h.Head == d.Number:
			h.Failures = 0
			err = w.postpone(ctx, tx, &h, 0)
		}
	}
	return err
}

// possibleHolds returns the holds that d may be in. A key has two, because only the consumer's
// subscriber knows whether keys are ordered by topic.
func possibleHolds(d *DeadMessage) []Hold {
	w := &Store{consumer: d.Consumer}
	holds := []Hold{w.holdOf(&d.Message)}
	if d.Key != "" {
		w.holds.byTopic.Store(true)
		holds = append(holds, w.holdOf(&d.Message))
	}
	return holds
}

// holdsPerCheck is how many holds DeleteEmptyHolds locks in one transaction.
const holdsPerCheck = 50

// DeleteEmptyHolds implements inbox.Inbox.DeleteEmptyHolds.
func (w *Store) DeleteEmptyHolds(ctx context.Context, left []DeadMessage) error {
	var holds []Hold
	for n := range left {
		holds = append(holds, possibleHolds(&left[n])...)
	}
	// Concurrent commands must lock holds in the same order. As in DiscardHeld, a key's hold for
	// all topics comes first, since its Key starts with a newline.
	slices.SortFunc(holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(a.Key, b.Key),
			bytes.Compare(a.ID[:], b.ID[:]))
	})
	for some := range slices.Chunk(slices.Compact(holds), holdsPerCheck) {
		err := w.deleteIfEmpty(ctx, some)
		if handlertx.IsDenied(err) {
			return nil // the holds are left to the consumer
		} else if err != nil {
			return err
		}
	}
	return nil
}

// deleteIfEmpty leaves holds that still have messages unchanged, so that no key resumes early.
func (w *Store) deleteIfEmpty(ctx context.Context, holds []Hold) error {
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	return dbcall.InBriefTx(ctx, w.db, func(tx any) error {
		for _, h := range holds {
			h, err := w.db.LockHold(ctx, tx, h)
			var rest consumerstore.ReadHeldResult
			if err == nil && h.Head != 0 { // otherwise LockHold has created the hold
				topic, key, _ := strings.Cut(h.Key, "\n")
				rest, err = w.db.ReadHeld(ctx, tx,
					consumerstore.ReadHeldParams{Hold: h, Topic: topic, Key: key, Limit: 1})
			}
			if err == nil && len(rest.Messages) == 0 {
				h.Head = 0
				_, err = w.db.SaveHold(ctx, tx, consumerstore.SaveHoldParams{Hold: h})
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
