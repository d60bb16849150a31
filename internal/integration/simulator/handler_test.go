package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errBroken = errors.New("the handler is broken")

// handle is the consumer's handler, for one event or a set. It writes the effects first, so that a
// failure has something to roll back.
func (w *world) handle(
	ctx context.Context, r *replica, tx dbTx, all []inbox.Delivered[sqlite.ThingHappenedV1],
) error {
	var fault, rows string
	var repaired <-chan struct{}
	var events []*event
	end := sync.OnceFunc(func() {
		w.locked(func() {
			for _, e := range events {
				e.running, e.ranAt = e.running-1, time.Now()
				e.wasCancelled = fault != "" && ctx.Err() == context.Canceled
			}
		})
	})
	defer end()
	w.mu.Lock()
	for _, d := range all {
		e := w.events[d.Event.N]
		rows += fmt.Sprintf(",(%d)", w.invoke(ctx, r, tx, e, d.Message))
		e.running++
		events = append(events, e)
		if own := cmp.Or(w.broken[e.key], e.fault); own != "" && !e.isStray {
			w.checkRetry(e)
			e.failures++
			e.refused = e.refused || own == "permanent"
			if own == "poison" {
				e.crashes++
			}
			if fault == "" {
				fault, repaired = own, w.repairOf(e.key)
			}
		}
	}
	isolated := w.isolated[all[0].Message.RecordID()]
	w.mu.Unlock()
	if err := tx.exec(ctx, "INSERT INTO effect (invocation) VALUES "+rows[1:]); err != nil {
		return err
	}
	work, result := w.Latency, error(nil)
	switch fault {
	case "fail":
		return errBroken
	case "permanent":
		return outbox.Permanent(errBroken)
	case "panic":
		panic(errBroken)
	case "poison":
		w.crash(r)
		return errLost
	case "commit":
		return tx.Commit(ctx)
	case "rollback":
		return tx.Rollback(ctx)
	case "late":
		work, result = 8*time.Second, errBroken
	case "slow":
		work = w.scaled(promptly + 4*tick)
	case "hang":
		if isolated {
			return errBroken
		}
		work = 24 * time.Hour
	}
	if work == 0 || isolated {
		return result
	}
	if w.simulated {
		if err := tx.exec(ctx, suspend); err != nil {
			return err
		}
	}
	select {
	case <-time.After(work):
	case <-repaired:
	case <-ctx.Done():
	case <-r.alive.Done():
		return errLost
	}
	if w.Deaf && fault == "hang" && ctx.Err() != nil {
		end() // the checks expect the same as from a handler that has returned
		if w.slowSQL != "" {
			_ = tx.exec(context.WithoutCancel(ctx), w.slowSQL)
		}
		select {
		case <-repaired:
		case <-r.alive.Done():
		}
		_ = tx.exec(context.WithoutCancel(ctx), "INSERT INTO effect (invocation) VALUES "+rows[1:])
	}
	return cmp.Or(ctx.Err(), result)
}

// repairOf returns a channel that is closed when the key is next repaired. The caller holds w.mu.
func (w *world) repairOf(key string) <-chan struct{} {
	if w.repairs[key] == nil {
		w.repairs[key] = make(chan struct{})
	}
	return w.repairs[key]
}

// repair ends the faults of a key and its events.
func (w *world) repair(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.repairLaterCalls(key)
	if repaired := w.repairs[key]; repaired != nil {
		close(repaired)
	}
	delete(w.repairs, key)
}

// repairLaterCalls is like repair, but leaves running handlers hanging. The caller holds w.mu.
func (w *world) repairLaterCalls(key string) {
	for _, e := range w.events {
		if e.key == key {
			e.fault, e.refusal = "", ""
		}
	}
	delete(w.broken, key)
}
