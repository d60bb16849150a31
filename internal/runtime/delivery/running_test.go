package delivery

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestEachConsumersLongestAttemptsAreListedUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Running
		ctx := t.Context()
		var attempts []env.Attempt
		for range 100 {
			attempts = append(attempts, r.Begin(ctx, "busy", env.Event{ID: uuid.New()}))
			time.Sleep(time.Second)
		}
		attempts = append(attempts, r.Begin(ctx, "quiet", env.Event{ID: uuid.New()}))
		time.Sleep(time.Second)
		all := r.Slow()
		if len(all) != maxRunning+1 || all[0].Age != 101*time.Second ||
			all[maxRunning].Consumer != "quiet" {
			t.Errorf("got %+v", all)
		}
		for _, a := range attempts {
			a.End(nil)
		}
		if slow, failed := r.Slow(), r.Failed(); len(slow)+len(failed) > 0 {
			t.Errorf("after all attempts have succeeded: got %+v and %+v", slow, failed)
		}
	})
}

func TestFirstSlowFailureOfAMessageIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Running
		m := &outbox.Message{ID: uuid.New(), Type: "order.placed", Version: 2}
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			a := r.Begin(ctx, "stock", env.Event{ID: m.ID, Type: m.Type, Version: m.Version})
			<-ctx.Done()
			a.End(ctx.Err())
			cancel()
			r.Begin(ctx, "fast",
				env.Event{ID: m.ID, Type: m.Type, Version: m.Version}).End(errors.New("a bug"))
		}
		want := SlowAttempt{"stock", "order.placed@2", m.ID, 3 * time.Minute, time.Minute}
		if got := r.Failed(); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(keepFailed)
		if got := r.Failed(); len(got) > 0 {
			t.Errorf("got %+v after %v", got, keepFailed)
		}
	})
}

func BenchmarkAttempt(b *testing.B) {
	ctx := env.With(b.Context(), env.Env{Attempts: new(Running)})
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		m := &outbox.Message{ID: uuid.New()}
		for pb.Next() {
			BeginAttempt(ctx, "stock", m).End(nil)
		}
	})
}
