package inbox

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

// A crash during several counted attempts does not show which message caused it. Each of them
// therefore has a mark: an unfinished attempt under this prefix and the consumer's name, which is a
// stored format. After a crash, marked attempts are refunded and repeated one at a time.
const overlapped = "overlapped:"

// attempts holds an inbox's counted attempts that are running outside isolation.
type attempts struct {
	mu      sync.Mutex
	running map[*attempt]bool
	owed    map[consumerstore.EndAttemptParams]bool

	repaying waits.Mutex
}

type attempt struct {
	mark     consumerstore.BeginAttemptParams
	once     waits.Once // writes the mark, or rules that out
	isMarked bool
}

func markOf(p consumerstore.BeginAttemptParams) consumerstore.BeginAttemptParams {
	return consumerstore.BeginAttemptParams{Consumer: overlapped + p.Consumer, Event: p.Event,
		Version: p.Version}
}

func endOf(p consumerstore.BeginAttemptParams) consumerstore.EndAttemptParams {
	return consumerstore.EndAttemptParams{Consumer: p.Consumer, Event: p.Event, Version: p.Version}
}

// enter registers an attempt before it is counted, and marks the attempts that now overlap.
func (i *engine) enter(ctx context.Context, p consumerstore.BeginAttemptParams) *attempt {
	a := &attempt{mark: markOf(p)}
	for _, b := range i.attempts.add(a) {
		b.once.Do(func() {
			r, _ := i.beginAttempt(ctx, b.mark) // without a mark, a crash costs an attempt
			b.isMarked = r.Begun
		})
	}
	return a
}

// add returns the attempts that need a mark because of a.
func (all *attempts) add(a *attempt) []*attempt {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.running == nil {
		all.running = map[*attempt]bool{}
	}
	all.running[a] = true
	switch len(all.running) {
	case 1:
		return nil
	case 2:
		return slices.Collect(maps.Keys(all.running))
	default:
		return []*attempt{a}
	}
}

// leave unregisters an attempt. The first call returns its mark, if any, for the caller to refund.
func (all *attempts) leave(a *attempt) []consumerstore.EndAttemptParams {
	all.mu.Lock()
	delete(all.running, a)
	all.mu.Unlock()
	if a.once.Do(func() {}); !a.isMarked {
		return nil
	}
	a.isMarked = false
	return []consumerstore.EndAttemptParams{endOf(a.mark)}
}

// refundOverlapped refunds an unfinished attempt if it has a mark. It tests for a mark by trying
// to write it.
func (i *engine) refundOverlapped(ctx context.Context, p consumerstore.BeginAttemptParams) error {
	r, err := i.beginAttempt(ctx, markOf(p))
	switch {
	case err != nil:
		return err
	case r.Begun:
		return i.refund(ctx, endOf(markOf(p)))
	default:
		return i.refund(ctx, endOf(markOf(p)), endOf(p))
	}
}

// maxOwed limits the refunds that a process remembers during an outage.
const maxOwed = 10_000

// refund takes back an attempt that was counted before it began. If that fails, repay tries again.
func (i *engine) refund(ctx context.Context, all ...consumerstore.EndAttemptParams) error {
	if len(all) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbcall.Timeout)
	defer cancel()
	_, err := i.store.InTx(ctx, inboxstore.InTxParams[any]{Run: func(tx any) error {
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
func (all *attempts) owe(err error, refunds ...consumerstore.EndAttemptParams) {
	if err == nil || handlertx.IsDenied(err) {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.owed == nil {
		all.owed = map[consumerstore.EndAttemptParams]bool{}
	}
	for _, p := range refunds[:min(len(refunds), maxOwed-len(all.owed))] {
		all.owed[p] = true
	}
}

// repay makes the refunds that are owed. Callers take turns, so that none begins an attempt before
// the refund of its previous one has been written.
func (i *engine) repay(ctx context.Context) error {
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
