//go:build servers

package handlers_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// randomWriters has concurrent transactions of several shapes, and a relay and a runner that catch
// up only now and then. The publisher, each consumer and the jobs give up on some values, which are
// replayed later.
func randomWriters(w *world) {
	const writers, transactions = 4, 20
	l := newLedger(w, "")
	l.hasRounds = true
	divisors := map[string]int{publisher: 13, "first": 17, "second": 19, worker: 11}
	l.fails = func(party string, value int) bool {
		return party != commits && value%divisors[party] == 0
	}

	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(writer)))
			for n := range transactions {
				l.writeAtRandom(r, 1+r.IntN(2), 1+n*writers+writer)
				if writer == 0 && r.IntN(5) == 0 {
					l.catchUp()
				}
				if writer == 0 && r.IntN(10) == 0 {
					l.replay()
				}
			}
		})
	}
	all.Wait()

	l.finish()
	w.want("the parties that gave up on work", len(l.failures), len(divisors))
	l.check(1)
	l.check(2)
}

// finish catches up and replays until no work is left. Each failure holds its key until the next
// round, so there are many rounds. The test's patience therefore starts again with each advance.
func (l *ledger) finish() {
	for isFinished := false; !isFinished; {
		before := l.progress()
		eventually.Succeeds(l.T, func() error {
			l.catchUp()
			l.replay()
			left := l.unfinished()
			isFinished = len(left) == 0
			if isFinished || l.progress() > before {
				return nil
			}
			return fmt.Errorf("no progress with this work: %q", left)
		})
	}
}

// unfinished describes the work that is left in each table.
func (l *ledger) unfinished() (left []string) {
	job := "job WHERE queue = '" + l.setter.Queue + "' AND state = "
	for _, rows := range []string{
		"outbox", "outbox_dead", "inbox_dead",
		job + "'ready'", job + "'blocked'", job + "'running'", job + "'dead'",
	} {
		if n := l.count(rows); n > 0 {
			left = append(left, fmt.Sprintf("%d in %s", n, rows))
		}
	}
	return left
}

// writeAtRandom changes an account in one transaction, which may roll back.
func (l *ledger) writeAtRandom(r *rand.Rand, account, value int) {
	announce := func(t tx) error { return l.announce(t, account, value) }
	steps := []handler{announce, func(t tx) error { return l.update(t, account, value) }}
	if r.IntN(2) == 0 {
		slices.Reverse(steps)
	}
	switch r.IntN(6) {
	case 0:
		steps = append(steps, func(tx) error { return errRefused })
	case 1: // an enqueue that is undone, and so releases any lock that it has taken
		undone := func(t tx) error { return l.announce(t, account, -value) }
		steps = slices.Insert(steps, 0,
			sends("SAVEPOINT undone"), undone, sends("ROLLBACK TO SAVEPOINT undone"))
	}

	transact := l.atomically
	if r.IntN(2) == 0 {
		transact = l.inOwnTransaction
	}
	err := transact(l.Context(), func(t tx) error {
		for _, step := range steps {
			if err := step(t); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		return
	}

	// A writer on an unwatched pool locks the key at its enqueue, and so can deadlock with any
	// other.
	// So can a rollback to a savepoint on MySQL itself, which leaves a gap lock.
	mayDeadlock := l.driver == "mysql" ||
		l.family == "mysql" && mysqlenv.Default() == mysqlenv.MySQL
	isDeadlock := mayDeadlock && strings.Contains(err.Error(), "Error 1213")
	if !isDeadlock {
		l.want("the transaction's error", err, errRefused)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	v := view{commits, account}
	l.values[v] = slices.DeleteFunc(l.values[v], func(written int) bool { return written == value })
}

// inOwnTransaction calls h in a transaction that the store knows nothing of.
func (w *world) inOwnTransaction(ctx context.Context, h handler) error {
	raw, err := w.begin(ctx)
	if err != nil {
		return err
	}
	t := tx{ctx, raw}
	if err := h(t); err != nil {
		_ = t.rollback()
		return err
	}
	return t.commit()
}
