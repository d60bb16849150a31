package waiting

import (
	"context"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// replays is the state that Upkeep keeps between calls.
type replays struct {
	search    replaySearch
	anyDead   bool             // as of the last sweep
	unscanned int              // calls since the last search for interrupted replays
	begun     map[int64]string // the errors of the replays that this search found, by number

	// running has the numbers of the messages that this process has marked and is still replaying.
	running sync.Map
}

// isReplay reports whether a replay of d was requested or has begun. Stores that were generated
// without holds run waiting messages as replays that nobody requested.
func isReplay(d DeadMessage) bool {
	return d.Replays > 0 || d.Blocking && received.ParseReplay(d.Error).Begun
}

// ResumeReplays runs replays again whose process has died. It acts when it finds one for the second
// time, so that a live process has had time to claim the event.
func (w *Store) ResumeReplays(ctx context.Context) error {
	state := &w.replays
	// The search reads all dead messages, so it is rarer if they exceed one chunk of sweep.
	state.unscanned++
	if !state.anyDead || w.swept > 0 && len(state.begun) == 0 && state.unscanned < maxSkips {
		return nil
	}
	known, resumed := state.begun, false
	state.begun, state.unscanned = map[int64]string{}, 0
	p := inboxstore.ListDeadMessagesParams{
		Filter: Filter{Filter: storage.Filter{Error: received.ReplayText}, Consumer: w.consumer},
		Limit:  sweepChunk,
	}
	for more := true; more; {
		r, err := dbcall.Do(ctx, w.db.ListDeadMessages, p)
		if err != nil {
			return err
		}
		for _, d := range r.Messages {
			p.After = d.Number
			_, isOwn := state.running.Load(d.Number)
			if isOwn || d.Replaying || !isReplay(d) || !received.ParseReplay(d.Error).Resumes() {
				continue
			}
			state.begun[d.Number] = d.Error
			if known[d.Number] == d.Error {
				changed, err := w.requestAgain(ctx, d)
				resumed = resumed || changed
				if err != nil {
					return err
				}
			}
		}
		more = len(r.Messages) == p.Limit
	}
	if !resumed {
		return nil
	}
	state.search.skips = 0
	return w.RunReplays(ctx)
}

// requestAgain marks an interrupted replay as pending, unless a process is still running it. A
// replay that waits for a connection has no claim, and so looks interrupted to other processes.
// That wrong guess is safe, since claims exclude each other and endReplay clears the request.
func (w *Store) requestAgain(ctx context.Context, d DeadMessage) (changed bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, dbcall.Timeout)
	defer cancel()
	r, err := w.db.ListDeadMessages(ctx, inboxstore.ListDeadMessagesParams{
		Filter: Filter{
			Filter:   storage.Filter{IDs: []outbox.ID{d.ID}, Error: d.Error},
			Consumer: w.consumer,
		},
		After: d.Number - 1, Limit: 1, Payloads: true,
	})
	if err != nil || len(r.Messages) == 0 || r.Messages[0].Number != d.Number {
		return false, err
	}
	d = asDelivered(r.Messages[0])
	m, err := w.reread(ctx, d)
	if err != nil { // the replay will report it
		m = eventOf(d)
	}
	if busy, err := w.inbox.IsInFlight(w.PassingHold(ctx, m), m); busy || err != nil {
		return false, err
	}
	// The replay may have failed while the probe was waiting for a connection.
	if now, err := w.currentRow(ctx, d); now == nil || now.Attempts != d.Attempts {
		return false, err
	}
	return w.markReplay(ctx, d, true, d.Error)
}

// currentRow reads d's row again, without its payload. It returns nil if the row has been deleted.
func (w *Store) currentRow(ctx context.Context, d DeadMessage) (*DeadMessage, error) {
	p := w.ofKey(d.Key, d.Number-1)
	p.Limit = 1
	r, err := dbcall.Do(ctx, w.db.ListDeadMessages, p)
	if err != nil || len(r.Messages) == 0 || r.Messages[0].Number != d.Number {
		return nil, err
	}
	return &r.Messages[0], nil
}

// endReplay clears the request for a replay whose failure has been recorded, so that the replay
// does not repeat for ever. It keeps a request that a command has made since d was read.
func (w *Store) endReplay(ctx context.Context, d DeadMessage) error {
	ctx = context.WithoutCancel(ctx)
	now, err := w.currentRow(ctx, d)
	if now == nil || !now.Replaying || now.Replays != d.Replays {
		return err
	}
	changed, err := w.markReplay(ctx, d, false, d.Error)
	if !changed {
		return err
	}
	// A command may have come between the read and the write. In doubt, the replay runs again.
	now, err = w.currentRow(ctx, d)
	if err != nil || now != nil && now.Replays != d.Replays {
		_, err = w.markReplay(ctx, d, true, d.Error)
	}
	return err
}

// undoStart requests d's replay again and restores its error, so that the start does not count as a
// crash. A command or requestAgain may have repeated the request already. The row can then be
// changed only by taking it again.
func (w *Store) undoStart(ctx context.Context, d DeadMessage) error {
	ctx = context.WithoutCancel(ctx)
	const maxTakes = 3
	for takes := 0; ; takes++ {
		changed, err := w.markReplay(ctx, d, true, d.Error)
		if changed || err != nil || takes == maxTakes {
			return err
		}
		now, err := w.currentRow(ctx, d)
		if now == nil ||
			received.ParseReplay(now.Error).Starts <= received.ParseReplay(d.Error).Starts {
			return err
		}
		taken, err := w.markReplay(ctx, d, false, nextMark(d))
		if !taken {
			return err
		}
	}
}
