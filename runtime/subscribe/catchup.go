package subscribe

import (
	"context"
	"time"
)

const (
	// catchUpQuiet is how long it may take to catch up before it is worth a line in the log.
	catchUpQuiet = 2 * time.Second
	// othersAlive is for how long other members must be seen to wait for messages before they count
	// as alive. The broker forgets sooner that a member waits which has died.
	othersAlive = 1500 * time.Millisecond
	// These bound the pause after a fetch that brought nothing that was missing.
	minCatchUpPause, maxCatchUpPause = 100 * time.Millisecond, time.Second
)

// catchUp returns once everything that the broker had handed out before is here or answered. Until
// then, no event with a key begins: a member that has died may have held an earlier one. It does
// not wait for longer than the broker takes to deliver that again, nor while other members are at
// work: several members share out the events of a key in any case.
func (s *Subscriber) catchUp(
	ctx context.Context, source Source, l *lanes, deliver func(*Delivery),
) error {
	accounting, ok := source.(AccountingSource)
	if !ok {
		return nil
	}
	began, isLogged := time.Now(), false
	var before Unanswered
	var othersSince time.Time
	size, pause := 1, minCatchUpPause
	for ctx.Err() == nil {
		now, err := accounting.Unanswered(ctx)
		if err != nil {
			return err
		}
		if before == (Unanswered{}) {
			before = now
		}
		missing := now.Messages - l.unanswered()
		if missing <= 0 || now.Answered >= before.Last {
			break
		}
		if now.Waiting > 0 && othersSince.IsZero() {
			othersSince = time.Now()
		} else if now.Waiting > 0 && time.Since(othersSince) > othersAlive {
			break
		}
		l.pause()
		waited := time.Since(began)
		if waited > catchUpQuiet && !isLogged {
			isLogged = true
			s.config.Logger.InfoContext(ctx, "events with a key are paused until the broker "+
				"redelivers another subscriber's messages", "messages", missing,
				"at_most", before.Within)
		}
		again, keyed, keyless := 0, 0, 0
		err = l.fetch(ctx, source, size, func(d *Delivery) {
			d.Message, d.Err = s.Recognise(d.Message, d.Err)
			switch {
			case d.Attempt > 1:
				again++
			case d.Message != nil && d.Message.Key != "":
				keyed++
			default:
				keyless++
			}
			deliver(d)
		})
		switch {
		case err != nil:
			return err
		case again > 0 && waited < 2*before.Within: // What is missing comes before what is new.
			size, pause = min(2*size, missing), minCatchUpPause
			continue
		case waited > before.Within:
			l.resume(ctx)
			return nil
		case keyless > 0 && keyed == 0:
			size = min(2*size, l.waitForRoom(ctx))
			if size > 0 {
				continue
			}
		}
		// New events would only wait here, and another member may be able to handle them.
		size = 1
		select {
		case <-ctx.Done():
		case <-time.After(pause):
			pause = min(2*pause, maxCatchUpPause)
		}
	}
	l.resume(ctx)
	return nil
}
