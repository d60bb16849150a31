package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// deafInbox returns a consumer whose handler ignores its context for the key "deaf", until the test
// ends.
func deafInbox(t *testing.T, config inbox.Config) *inbox.Inbox[*memTx] {
	handle := func(_ context.Context, all []inbox.Delivered[string]) error {
		time.Sleep(time.Millisecond)
		for _, d := range all {
			switch d.Event {
			case "deaf":
				<-t.Context().Done()
			case "exit":
				runtime.Goexit()
			}
		}
		return nil
	}
	route := func(ctx context.Context, _ *memTx, m *outbox.Message) error {
		return inbox.JoinSet(ctx, m, m.Key, handle)
	}
	return inbox.New("books", inbox.Store[*memTx](newMemStore()),
		map[string]inbox.Route[*memTx]{"x@1": route}).Configure(config)
}

func deliverWithin(i inbox.Handler, timeout time.Duration, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := i.Handle(ctx, &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: key})
	return err
}

func TestDeafHandlerKeepsNeitherItsPlaceNorOtherKeys(t *testing.T) {
	for _, config := range []inbox.Config{{}, {Batch: 10}, {Set: 10}} {
		t.Run(fmt.Sprint("batch ", config.Batch, ", set ", config.Set), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config.CancelSlowAfter = time.Second
				i := deafInbox(t, config)
				var running sync.WaitGroup
				for _, key := range []string{"a", "b", "c", "deaf", "d"} {
					running.Go(func() {
						err := deliverWithin(i, time.Minute, key)
						if errors.Is(err, context.DeadlineExceeded) != (key == "deaf") {
							t.Errorf("%s: got %v", key, err)
						}
					})
					synctest.Wait()
				}
				running.Wait()
			})
		})
	}
}

func TestMiddlewaresTimeoutAbandonsOnlyWithTheSetting(t *testing.T) {
	for _, config := range []inbox.Config{{}, {Batch: 10}, {Set: 10}} {
		for setting, want := range map[time.Duration]int64{0: 0, time.Hour: 4} {
			synctest.Test(t, func(t *testing.T) {
				config.CancelSlowAfter = setting
				i := deafInbox(t, config).Use(inbox.Timeout(time.Second))
				var timedOut atomic.Int64
				var running sync.WaitGroup
				t.Cleanup(running.Wait)
				for range 4 {
					running.Go(func() {
						err := deliverWithin(i, time.Hour, "deaf")
						if errors.Is(err, context.DeadlineExceeded) {
							timedOut.Add(1)
						}
					})
				}
				time.Sleep(time.Minute)
				if got := timedOut.Load(); got != want {
					t.Errorf("with %+v, %d deliveries have timed out, want %d", config, got, want)
				}
			})
		}
	}
}

func TestMiddlewareThatIgnoresAnothersTimeoutIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := deafInbox(t, inbox.Config{CancelSlowAfter: time.Hour}).Use(inbox.Timeout(time.Second),
			func(context.Context, *outbox.Message, func(context.Context) error) error {
				<-t.Context().Done()
				return nil
			})
		began := time.Now()
		err := deliverWithin(i, time.Hour, "a")
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > time.Minute {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestMiddlewareMayContinueAfterItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := deafInbox(t, inbox.Config{CancelSlowAfter: time.Hour}).Use(
			func(ctx context.Context, _ *outbox.Message, next func(context.Context) error) error {
				defer time.Sleep(time.Minute)
				return next(ctx)
			}, inbox.Timeout(time.Second))
		if err := deliverWithin(i, time.Hour, "a"); err != nil {
			t.Error(err)
		}
	})
}

func TestAbandonedHandlersAreLimited(t *testing.T) {
	for setting, want := range map[time.Duration]int64{0: 0, time.Hour: 1000} {
		synctest.Test(t, func(t *testing.T) {
			i := deafInbox(t, inbox.Config{CancelSlowAfter: setting})
			var returned atomic.Int64
			for range 1001 {
				go func() {
					_ = deliverWithin(i, time.Second, "deaf")
					returned.Add(1)
				}()
			}
			time.Sleep(time.Minute)
			if got := returned.Load(); got != want {
				t.Errorf("with %v, %d deliveries have returned, want %d", setting, got, want)
			}
		})
	}
}

func TestAbandonedHandlerIsListedAsRunning(t *testing.T) {
	var running delivery.Running
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(env.With(t.Context(), env.Env{Attempts: &running}),
			time.Second)
		defer cancel()
		m := &outbox.Message{ID: uuid.New(), Type: "x", Version: 1, Key: "deaf"}
		_, _ = deafInbox(t, inbox.Config{CancelSlowAfter: time.Hour}).Handle(ctx, m)
		time.Sleep(time.Minute)
		if got := running.Slow(); len(got) != 1 || got[0].ID != m.ID {
			t.Errorf("the slow handlers are %v", got)
		}
	})
	if got := running.Slow(); len(got) > 0 {
		t.Errorf("after the handler has returned, the slow handlers are %v", got)
	}
}

func TestHandlerThatMayBeAbandonedStillEndsItsCallersGoroutine(t *testing.T) {
	i, ended := deafInbox(t, inbox.Config{CancelSlowAfter: time.Hour}), make(chan struct{})
	go func() {
		defer close(ended)
		t.Errorf("Handle returned %v", deliverWithin(i, time.Hour, "exit"))
	}()
	<-ended
}
