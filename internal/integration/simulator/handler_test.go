package simulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errBroken = errors.New("the handler is broken")

// handlerCall is one call of the consumer's handler, for one event or a set.
type handlerCall struct {
	tx        handlerTx
	delivered []inbox.Delivered[sqlite.ThingHappenedV1]
	numbers   []int    // of its invocations
	faulty    []*event // those of its events that have a fault
	fault     string   // of the first of those
	repaired  <-chan struct{}
	isolated  bool // see sqliteParts.BeginAttempt
	hasEnded  bool
}

// handle is the consumer's handler.
func (w *world) handle(
	ctx context.Context, r *replica, tx handlerTx, all []inbox.Delivered[sqlite.ThingHappenedV1],
) (err error) {
	c := &handlerCall{tx: tx, delivered: all}
	w.locked(func() { w.beginCall(ctx, r, c) })
	err = errBroken // unless the handler returns
	defer func() { w.endCall(ctx, c, err) }()
	err = w.work(ctx, r, c)
	// Some handlers hide their timeout, which must fail the call all the same. A middleware's
	// timeout would not.
	if c.fault == "hang" && ctx.Err() != nil && c.numbers[0]%2 == 1 && !w.Wrapped {
		w.endCall(ctx, c, ctx.Err())
		return nil
	}
	return err
}

// beginCall checks the start of a call, and chooses its fault. The caller holds w.mu.
func (w *world) beginCall(ctx context.Context, r *replica, c *handlerCall) {
	if w.Set > 0 && !w.StoreMiddleware {
		w.checkTenant(ctx, "a set", "")
	}

	if len(c.delivered) > 1 {
		w.reached.add("set")
	}

	for _, d := range c.delivered {
		e := w.events[d.Event.N]
		w.checkTenant(d.Context, e, tenantOf(d.Event.N))
		w.checkMiddleware(c.tx.unwrap(), e, tenantOf(d.Event.N))
		c.numbers = append(c.numbers, w.invoke(ctx, r, c.tx.dbTx, e, d.Message))
		if w.Local {
			w.checkOrderAcrossTopics(e)
		}
		e.running++
		w.checkSnoozeHasEnded(e)
		own := cmp.Or(w.broken[e.key], e.fault)
		if own == "" || e.isStray {
			continue
		}
		w.reached.add(own)
		w.checkRetry(e)
		e.failures++
		e.refused = e.refused || own == "permanent"
		e.mayBeParked = e.mayBeParked || own == "commit" && !w.simulated
		if own == "poison" {
			e.crashes++
		}
		if own == "snooze" {
			e.snoozes++
			e.snoozedUntil = time.Now().Add(snoozeDelay)
		}
		c.faulty = append(c.faulty, e)
		if c.fault == "" {
			c.fault, c.repaired = own, w.repairOf(e.key)
		}
	}
	c.isolated = w.isolated[c.delivered[0].Message.RecordID()]
}

// endCall records the first result of a call. A call that failed must leave no write.
func (w *world) endCall(ctx context.Context, c *handlerCall, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.hasEnded {
		return
	}
	c.hasEnded = true
	wasCancelled := c.fault != "" && ctx.Err() == context.Canceled
	for _, n := range c.numbers {
		i := w.invocations[n]
		i.running, i.ranAt = i.running-1, time.Now()
		i.hasLeftRelay = true
		i.wasSlow = c.fault != "" && ctx.Err() != nil
		if wasCancelled && slices.Contains(c.faulty, i.event) {
			i.cancellations++
		}
		if err != nil && c.fault != "commit" || c.fault == "rollback" {
			i.check = "once"
			i.reason = fmt.Sprintf("a call for %v failed (%v), but its write remains", i.event, err)
			if i.committed {
				w.fail(i.check, "%s", i.reason)
			}
		}
	}
}

func insertEffects(invocations ...int) string {
	var rows string
	for _, n := range invocations {
		rows += fmt.Sprintf(",(%d)", n)
	}
	return "INSERT INTO effect (invocation) VALUES " + rows[1:]
}

// work carries out a call. It writes first, so that a failure has something to roll back.
func (w *world) work(ctx context.Context, r *replica, c *handlerCall) error {
	if err := w.write(ctx, c); err != nil {
		return err
	}
	work, result := w.Latency, error(nil)
	switch c.fault {
	case "fail":
		return errBroken
	case "permanent":
		return outbox.Permanent(errBroken)
	case "snooze":
		return inbox.Snooze(w.scaled(snoozeDelay))
	case "panic":
		panic(errBroken)
	case "poison":
		w.crash(r)
		return errLost
	case "commit":
		return c.tx.Commit(ctx)
	case "rollback":
		return c.tx.Rollback(ctx)
	case "late":
		work, result = 8*time.Second, errBroken
	case "slow":
		work = w.scaled(promptly + 4*tick)
	case "hang":
		if c.isolated {
			return errBroken
		}
		work = 24 * time.Hour
	}
	if w.Emits && c.fault == "" && c.numbers[0]%4 == 1 {
		defer w.leaveCallRunning(ctx, c)
	}
	if work == 0 || c.isolated {
		return result
	}
	if w.simulated {
		if err := c.tx.exec(ctx, suspend); err != nil {
			return err
		}
	}
	select {
	case <-time.After(work):
	case <-c.repaired:
	case <-ctx.Done():
	case <-r.alive.Done():
		return errLost
	}
	if w.Deaf && c.fault == "hang" && ctx.Err() != nil {
		w.reached.add("deaf")
		w.endCall(ctx, c, ctx.Err()) // the checks treat the handler as if it had returned
		if w.slowSQL != "" {
			_ = c.tx.exec(context.WithoutCancel(ctx), w.slowSQL)
		}
		select {
		case <-c.repaired:
		case <-r.alive.Done():
		}
		_ = c.tx.exec(context.WithoutCancel(ctx), insertEffects(c.numbers...))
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
