package inbox

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

const (
	handleTimeout = 5 * time.Minute
	quick, hangs  = 250 * time.Millisecond, 24 * time.Hour
)

// smallPool stands for a pool of four connections with four consumers.
type smallPool struct {
	Store[int]
	t         *testing.T
	slots     *handlertx.Slots
	consumers [4]Inbox[int]
}

func (p *smallPool) InTx(ctx context.Context, params InTxParams[int]) (InTxResult, error) {
	owner := handlertx.SlotOwner(p.slots.DecideLoan(params.Options))
	if err := p.slots.Take(ctx, owner); err != nil {
		return InTxResult{}, err
	}
	defer p.slots.Release(owner)
	return InTxResult{}, params.Run(0)
}

func onSmallPool(t *testing.T, setting time.Duration, test func(*testing.T, *smallPool)) {
	synctest.Test(t, func(t *testing.T) {
		p := &smallPool{t: t, slots: handlertx.NewSlots(func() int { return 3 })}
		p.slots.Declare(len(p.consumers))
		for n := range p.consumers {
			i := &p.consumers[n]
			i.store, i.consumer, i.crowd.cancelAfter = p, fmt.Sprint(n), setting
		}
		test(t, p)
	})
}

// results counts how the calls of a key's handler have ended.
type results struct{ applied, charged, cancelled atomic.Int64 }

func (r *results) attempts() int64 { return r.applied.Load() + r.charged.Load() }

// run handles the messages of one key until the test ends, or a slow key has had three attempts.
// The messages are stored unless row is nil.
func (p *smallPool) run(consumer int, row *DeadMessage, work time.Duration) *results {
	i, r, event := &p.consumers[consumer], new(results), chance{event: uuid.New()}
	handle := func(ctx context.Context, _ int) error {
		started := time.Now()
		pause(ctx, work, nil)
		switch {
		case ctx.Err() == nil:
			r.applied.Add(1)
		case ctx.Err() == context.Canceled:
			r.cancelled.Add(1)
		case hadItsTime(ctx, started):
			r.charged.Add(1)
		}
		return ctx.Err()
	}
	go func() {
		for p.t.Context().Err() == nil && (work == quick || r.attempts() < 3) {
			ctx, cancel := context.WithTimeout(p.t.Context(), handleTimeout)
			ctx = withArrival(pass{consumer: i.consumer, row: row}.in(ctx))
			err := i.inTurn(ctx, event, i.txOptions(ctx), handle)
			cancel()
			if err != nil {
				pause(p.t.Context(), 2*time.Second, nil)
			}
		}
	}()
	synctest.Wait()
	return r
}

func (p *smallPool) retry(consumer int, work time.Duration) *results {
	return p.run(consumer, new(DeadMessage), work)
}

func TestRetriesPassThoseThatHangOnASmallPool(t *testing.T) {
	for _, hanging := range [][]int{{0}, {0, 0, 0}, {1, 2}, {0, 1, 2, 3}} {
		onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
			var all []*results
			for _, consumer := range hanging {
				all = append(all, p.retry(consumer, hangs))
			}
			healthy := p.retry(0, quick)
			for period := range 6 {
				time.Sleep(2 * time.Minute)
				if n := healthy.applied.Swap(0); n < 30 {
					t.Fatalf("hanging %v: %d retries succeeded in period %d", hanging, n, period)
				}
			}
			rechecks := map[int]time.Duration{} // by consumer
			for n, r := range all {
				rechecks[hanging[n]] += time.Duration(r.cancelled.Load() - int64(min(n, 1)))
			}
			for consumer, n := range rechecks {
				if n*recheckFactor*cancelAfter > 12*time.Minute || len(all) == 1 && n > 0 {
					t.Errorf("hanging %v: consumer %d made %d rechecks", hanging, consumer, n)
				}
			}
		})
	}
}

func TestLoansThatHangLeaveHalfOfTheTimeToNewMessages(t *testing.T) {
	onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
		for n := range 60 {
			p.retry(n%4, hangs)
		}
		delivered := p.run(0, nil, quick)
		time.Sleep(handleTimeout)
		if busy := time.Duration(delivered.applied.Load()) * quick; busy < handleTimeout*45/100 {
			t.Errorf("new messages had a connection for %v of %v", busy, handleTimeout)
		}
	})
}

func TestLoansLeaveTimeToRequestsThatGiveUp(t *testing.T) {
	onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
		for n := range 60 {
			p.retry(n%4, hangs)
		}
		served := 0
		for range 250 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if p.slots.Take(ctx, handlertx.Endpoints) == nil {
				p.slots.Release(handlertx.Endpoints)
				served++
			}
			<-ctx.Done()
			cancel()
		}
		if served < 110 {
			t.Errorf("%d of 250 requests were served", served)
		}
	})
}

func TestOneHangingRetryDelaysTheOthersOnce(t *testing.T) {
	onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
		p.retry(0, hangs)
		healthy := p.retry(0, quick)
		time.Sleep(4 * time.Minute)
		idle := 4*time.Minute - time.Duration(healthy.applied.Load())*quick
		if idle > 2*cancelAfter {
			t.Errorf("the healthy retries waited for %v", idle)
		}
	})
}

func TestSlowRetryIsNotCancelledWithoutALoan(t *testing.T) {
	onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
		p.slots = handlertx.NewSlots(func() int { return 1 })
		p.retry(0, time.Minute)
		slow := p.retry(0, time.Minute)
		time.Sleep(3 * time.Minute)
		if slow.cancelled.Load() > 0 || slow.applied.Load() == 0 {
			t.Error("the retry did not finish on the only connection")
		}
	})
	onSmallPool(t, cancelAfter, func(t *testing.T, p *smallPool) {
		p.consumers[0].crowd.share.lendsUntil = time.Now().Add(lendingPeriod)
		slow := p.retry(0, time.Minute)
		time.Sleep(2 * time.Minute)
		if slow.cancelled.Load() > 0 || slow.applied.Load() == 0 {
			t.Error("the retry did not finish although the share had room")
		}
	})
}

func TestRetriesThatTakeTurnsGetTheirWholeTimeout(t *testing.T) {
	for _, setting := range []time.Duration{0, cancelAfter} {
		for _, work := range []time.Duration{hangs, 4 * time.Minute} {
			for _, keys := range []int{2, 3, 5, 8, 13} {
				onSmallPool(t, setting, func(t *testing.T, p *smallPool) {
					var all []*results
					for range keys {
						all = append(all, p.retry(0, work))
						time.Sleep(handleTimeout / time.Duration(keys))
					}
					time.Sleep(time.Duration(10*keys) * handleTimeout)
					for _, r := range all {
						if r.attempts() < 3 {
							t.Errorf("setting %v, %d keys that take %v: one had only %d attempts",
								setting, keys, work, r.attempts())
						}
					}
				})
			}
		}
	}
}

func TestRetriesBorrowNothingByDefault(t *testing.T) {
	log := captureLog(t)
	onSmallPool(t, 0, func(t *testing.T, p *smallPool) {
		first, second := p.retry(0, time.Minute), p.retry(0, time.Minute)
		time.Sleep(2*time.Minute + time.Second)
		synctest.Wait()
		if first.applied.Load() != 1 || second.applied.Load() != 1 || second.cancelled.Load() > 0 {
			t.Error("the two handlers did not run to their end in turn")
		}
		if strings.Count(log.String(), "cancel_slow_after") != 1 {
			t.Errorf("the log is %q, want one warning that names the setting", log)
		}
	})
}
