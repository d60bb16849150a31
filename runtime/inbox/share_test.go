package inbox

import (
	"context"
	"fmt"
	"log/slog"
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
	quick, hangs  = 100 * time.Millisecond, 24 * time.Hour
)

// smallPool stands for a pool of four connections with four consumers.
type smallPool struct {
	Store[int]
	t         *testing.T
	slots     *handlertx.Slots
	consumers [4]Inbox[int]
}

func (p *smallPool) InTx(ctx context.Context, params InTxParams[int]) (InTxResult, error) {
	owner := handlertx.SlotOwner(params.Options)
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

// run handles the messages of one key until the test ends. They are stored unless row is nil.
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
		for p.t.Context().Err() == nil {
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
			for minute := range 60 {
				time.Sleep(time.Minute)
				if n := healthy.applied.Swap(0); n < 50 {
					t.Fatalf("hanging %v: %d retries succeeded in minute %d", hanging, n, minute)
				}
			}
			for n, r := range all {
				if r.cancelled.Load() > int64(min(n, 1)) {
					t.Errorf("hanging %v: key %d: %d cancellations", hanging, n, r.cancelled.Load())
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

func TestRetriesThatTakeTurnsGetTheirWholeTimeout(t *testing.T) {
	for _, setting := range []time.Duration{0, cancelAfter} {
		for _, work := range []time.Duration{hangs, 4 * time.Minute} {
			for keys := 2; keys <= 8; keys++ {
				onSmallPool(t, setting, func(t *testing.T, p *smallPool) {
					var all []*results
					for range keys {
						all = append(all, p.retry(0, work))
						time.Sleep(handleTimeout / time.Duration(keys))
					}
					time.Sleep(24 * handleTimeout)
					var ended int64
					for _, r := range all {
						ended += r.applied.Load() + r.charged.Load()
					}
					if ended < 8 {
						t.Errorf("setting %v, %d keys that take %v: only %d attempts counted",
							setting, keys, work, ended)
					}
				})
			}
		}
	}
}

func TestRetriesBorrowNothingByDefault(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	onSmallPool(t, 0, func(t *testing.T, p *smallPool) {
		first, second := p.retry(0, time.Minute), p.retry(0, time.Minute)
		time.Sleep(2*time.Minute + time.Second)
		synctest.Wait()
		if first.applied.Load() != 1 || second.applied.Load() != 1 || second.cancelled.Load() > 0 {
			t.Error("the two handlers did not run to their end in turn")
		}
		if strings.Count(log.String(), "cancel_slow_after") != 1 {
			t.Errorf("the log is %q, want one warning that names the setting", &log)
		}
	})
}
