package inbox

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// maxOwed limits the refunds that a process remembers during an outage.
const maxOwed = 10_000

// refund takes back an attempt that was counted before it began. If that fails, repay tries again.
func (i *Inbox[Tx]) refund(ctx context.Context, all ...EndAttemptParams) error {
	if len(all) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbcall.Timeout)
	defer cancel()
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Run: func(tx Tx) error {
		for _, p := range all {
			if _, err := i.store.EndAttempt(ctx, tx, p); err != nil {
				return err
			}
		}
		return nil
	}})
	i.attempts.owe(err, all...)
	return err
}

// owe remembers attempts that err may have left counted. Unless they are refunded, their messages
// look as if they had crashed the process.
func (all *attempts) owe(err error, refunds ...EndAttemptParams) {
	if err == nil || handlertx.IsDenied(err) || errors.Is(err, storage.ErrUnsupported) {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.owed == nil {
		all.owed = map[EndAttemptParams]bool{}
	}
	for _, p := range refunds[:min(len(refunds), maxOwed-len(all.owed))] {
		all.owed[p] = true
	}
}

// repay makes the refunds that are owed. Callers take turns, so that none begins an attempt before
// the refund of its previous one has been written.
func (i *Inbox[Tx]) repay(ctx context.Context) error {
	i.attempts.repaying.Lock()
	defer i.attempts.repaying.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	i.attempts.mu.Lock()
	owed := slices.Collect(maps.Keys(i.attempts.owed))
	i.attempts.owed = nil
	i.attempts.mu.Unlock()
	return i.refund(ctx, owed...)
}
