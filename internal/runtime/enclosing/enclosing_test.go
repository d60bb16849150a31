package enclosing

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func open(ctx context.Context) (context.Context, *int) {
	t, store := new(Tx), new(int)
	t.Open("the driver's transaction")
	return t.Context(ctx, Handler{Store: store, Kind: "job", Name: "mail.send"}), store
}

func TestWarningIsLoggedOnceAndReachesEveryTest(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	clear(warnings.logged)
	ctx, store := open(t.Context())
	handler, reports := HandlerOf(ctx), 0
	for range 2 {
		stop := Watch(store, func(...any) { reports++ })
		handler.warn(ctx, "a warning")
		stop()
		handler.warn(ctx, "a warning")
	}
	if lines := strings.Count(log.String(), `inside="job mail.send"`); lines != 1 || reports != 2 {
		t.Errorf("got %d lines and %d reports, want 1 and 2:\n%s", lines, reports, &log)
	}
}

func TestNestedCallWithTheOuterContextWaitsOnlyUntilThatEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ctx, store := open(ctx)
	outer, err := Join(ctx, store)
	if err != nil {
		t.Fatal(err)
	}
	defer outer.Leave()
	cancel()
	if _, err := Join(ctx, store); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestOtherGoroutinesDoNotJoinALentTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tx, store := &Tx{Intermittent: true}, new(int)
		ctx := tx.Context(t.Context(), Handler{Store: store})
		joins := func() bool {
			call, err := Join(ctx, store)
			if err != nil {
				t.Error(err)
			}
			if call != nil {
				call.Leave()
			}
			return call != nil
		}
		other, own := make(chan bool), false
		err := tx.Lend("the driver's transaction", func() error {
			go func() { other <- joins() }()
			synctest.Wait()
			own = joins()
			return nil
		})
		if joined := <-other; joined || !own || err != nil {
			t.Errorf("another goroutine joined: %t; the function joined: %t; %v", joined, own, err)
		}
	})
}

func TestAnswerDoesNotCountWhileACallIsRunning(t *testing.T) {
	ctx, store := open(t.Context())
	if _, err := Join(ctx, store); err != nil {
		t.Fatal(err)
	}
	answer := errors.New("declined")
	ended, cancel := context.WithCancel(ctx)
	cancel()
	err := innermost(ctx).tx.Finish(ended, answer)
	if errors.Is(err, answer) || !errors.Is(err, errStillRunning) {
		t.Errorf("got %v, want it to wrap only %v", err, errStillRunning)
	}
}

func TestOwnerAwaitsARunningCallAndALaterCallAwaitsTheCommit(t *testing.T) {
	for committed, want := range map[bool]error{true: nil, false: errEnded} {
		synctest.Test(t, func(t *testing.T) {
			ctx, store := open(t.Context())
			tx := innermost(ctx).tx
			running, _ := Join(ctx, store)
			go func() {
				if call, err := Join(ctx, store); call != nil || err != want {
					t.Errorf("the later call: got %v and %v, want only %v", call, err, want)
				}
			}()
			go func() {
				synctest.Wait()
				running.Leave()
			}()
			if err := tx.Finish(ctx, nil); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			tx.Settle(committed)
		})
	}
}

func TestOwnErrorReplacesACancellationButNotADeadlock(t *testing.T) {
	tx, own, deadlock := new(Tx), errors.New("out of stock"), errors.New("deadlock")
	tx.Cancel(context.Canceled)
	ignored, replaced := tx.Close(nil), OwnError(tx.Close(own))
	tx.Fail(deadlock)
	if last := tx.Close(own); ignored != context.Canceled || replaced != own || last != deadlock {
		t.Errorf("got %v, %v and %v", ignored, replaced, last)
	}
}

func TestOnlyTheGoroutineOfALentTransactionMayNotBeginAnother(t *testing.T) {
	tx := &Tx{Intermittent: true}
	ctx := tx.Context(t.Context(), Handler{Store: new(int)})
	var inside, beside error
	err := tx.Lend("the driver's transaction", func() error {
		result := make(chan error)
		go func() { result <- CheckBegin(ctx) }()
		inside, beside = CheckBegin(ctx), <-result
		return nil
	})

	if after := CheckBegin(ctx); inside == nil || errors.Join(err, beside, after) != nil {
		t.Errorf("got %v inside, %v beside and %v after, want only the first to be an error",
			inside, beside, errors.Join(err, after))
	}
}

func TestContextOfAFinishedCallMayNotBeginInsideItsHandler(t *testing.T) {
	ctx, store := open(t.Context())
	call, err := Join(ctx, store)
	if err != nil {
		t.Fatal(err)
	}
	call.Settle(true)
	call.Leave()

	if err := CheckBegin(call.Ctx); err == nil {
		t.Error("got no error, although the handler's transaction is open")
	}
}

func TestSeparateCommitAwaitsTheOutcomeOfAnEndingTransaction(t *testing.T) {
	enqueue := func(ctx context.Context) error { return CheckEnqueue(ctx, new(sql.Tx)) }
	for _, check := range []func(context.Context) error{CheckBegin, enqueue} {
		for committed, want := range map[bool]error{true: nil, false: errEnded} {
			synctest.Test(t, func(t *testing.T) {
				ctx, _ := open(t.Context())
				tx, early := innermost(ctx).tx, make(chan error, 1)
				_ = tx.Finish(ctx, nil)
				go func() { early <- check(ctx) }()
				synctest.Wait()
				if len(early) > 0 {
					t.Errorf("got %v before the outcome was known", <-early)
					return
				}

				tx.Settle(committed)
				if first, second := <-early, check(ctx); first != want || second != want {
					t.Errorf("got %v and then %v, want %v", first, second, want)
				}
			})
		}
	}
}

func TestJoinedCallWithItsHandlersContextDoesNotWaitForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tx, raw, store := new(Tx), new(sql.Tx), new(int)
		tx.Open(raw)
		ctx := tx.Context(t.Context(), Handler{Store: store})
		call, _ := Join(ctx, store)
		defer call.Leave()
		go func() { _ = tx.Finish(ctx, nil) }()
		synctest.Wait()

		own, other, begin := CheckEnqueue(ctx, raw), CheckEnqueue(ctx, new(sql.Tx)), CheckBegin(ctx)
		if own != nil || other == nil || begin == nil {
			t.Errorf("got %v, %v and %v, want only the first to be nil", own, other, begin)
		}
	})
}
