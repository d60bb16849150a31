package inbox

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/internal/longlock"
)

// A crash during several counted attempts does not show which message caused it. Each of them
// therefore has a mark: an unfinished attempt under this prefix and the consumer's name, which is a
// stored format. After a crash, marked attempts are refunded and repeated one at a time.
const overlapped = "overlapped:"

// attempts holds an inbox's counted attempts that are running outside isolation.
type attempts struct {
	mu      sync.Mutex
	running map[*attempt]bool
	owed    map[EndAttemptParams]bool

	repaying longlock.Mutex
}

type attempt struct {
	mark     BeginAttemptParams
	once     longlock.Once // writes the mark, or rules that out
	isMarked bool
}

func markOf(p BeginAttemptParams) BeginAttemptParams {
	return BeginAttemptParams{Consumer: overlapped + p.Consumer, Event: p.Event, Version: p.Version}
}

func endOf(p BeginAttemptParams) EndAttemptParams {
	return EndAttemptParams{Consumer: p.Consumer, Event: p.Event, Version: p.Version}
}

// enter registers an attempt before it is counted, and marks the attempts that now overlap.
func (i *Inbox[Tx]) enter(ctx context.Context, p BeginAttemptParams) *attempt {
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
func (all *attempts) leave(a *attempt) []EndAttemptParams {
	all.mu.Lock()
	delete(all.running, a)
	all.mu.Unlock()
	if a.once.Do(func() {}); !a.isMarked {
		return nil
	}
	a.isMarked = false
	return []EndAttemptParams{endOf(a.mark)}
}

// refundOverlapped refunds an unfinished attempt if it has a mark. Older stores can test for a mark
// only by trying to write it.
func (i *Inbox[Tx]) refundOverlapped(ctx context.Context, p BeginAttemptParams) error {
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
