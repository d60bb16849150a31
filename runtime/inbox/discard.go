package inbox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// DiscardHeld is for generated code. It calls discard, which deletes d in tx, under the lock of the
// hold that d may be in. If d was first there, the key resumes, or its empty hold is deleted.
func DiscardHeld[Tx any](
	ctx context.Context, store Store[Tx], tx Tx, d DeadMessage, discard func() error,
) error {
	if !d.Blocking {
		return discard()
	}
	i := &Inbox[Tx]{consumer: d.Consumer, store: store}
	holds := possibleHolds[Tx](&d)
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
			_, err = store.SaveHold(ctx, tx, SaveHoldParams{Hold: h})
		case h.Head == d.Number:
			h.Failures = 0
			_, err = i.advance(ctx, tx, &h, 1, 0)
		}
	}
	return err
}

// possibleHolds returns the holds that d may be in. A key has two, because only the consumer's
// subscriber knows whether keys are ordered by topic.
func possibleHolds[Tx any](d *DeadMessage) []Hold {
	i := &Inbox[Tx]{consumer: d.Consumer}
	holds := []Hold{i.holdOf(&d.Message)}
	if d.Key != "" {
		i.holds.byTopic.Store(true)
		holds = append(holds, i.holdOf(&d.Message))
	}
	return holds
}

// holdsPerCheck is how many holds DeleteEmptyHolds locks in one transaction.
const holdsPerCheck = 50

// DeleteEmptyHolds is for the operator commands. It deletes the holds that have become empty since
// the given messages were parked or discarded. The messages may belong to any consumer in the
// inbox's store, including one that has left the catalogue.
func (i *Inbox[Tx]) DeleteEmptyHolds(ctx context.Context, left []DeadMessage) error {
	var holds []Hold
	for n := range left {
		holds = append(holds, possibleHolds[Tx](&left[n])...)
	}
	// Concurrent commands must lock holds in the same order. As in DiscardHeld, a key's hold for
	// all topics comes first, since its Key starts with a newline.
	slices.SortFunc(holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), cmp.Compare(a.Key, b.Key),
			bytes.Compare(a.ID[:], b.ID[:]))
	})
	for some := range slices.Chunk(slices.Compact(holds), holdsPerCheck) {
		err := i.deleteIfEmpty(ctx, some)
		if isDenied(err) || errors.Is(err, storage.ErrUnsupported) {
			return nil // the store has no holds, or they are left to the consumer
		} else if err != nil {
			return err
		}
	}
	return nil
}

// deleteIfEmpty leaves holds that still have messages unchanged, so that no key resumes early.
func (i *Inbox[Tx]) deleteIfEmpty(ctx context.Context, holds []Hold) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
		for _, h := range holds {
			h, err := i.store.LockHold(ctx, tx, h)
			var rest ReadHeldResult
			if err == nil && h.Head != 0 { // otherwise LockHold has created the hold
				topic, key, _ := strings.Cut(h.Key, "\n")
				rest, err = i.store.ReadHeld(ctx, tx,
					ReadHeldParams{Hold: h, Topic: topic, Key: key, Limit: 1})
			}
			if err == nil && len(rest.Messages) == 0 {
				h.Head = 0
				_, err = i.store.SaveHold(ctx, tx, SaveHoldParams{Hold: h})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}})
	return err
}
