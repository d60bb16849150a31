package pausing

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errDown = errors.New("connection refused")

type stock struct {
	inbox.Handler
	paused, down atomic.Bool
}

func (*stock) Consumer() string { return "stock" }

func (*stock) Ignores(_ context.Context, m *outbox.Message) bool { return m.Type != "placed" }

func (s *stock) KeepPause(context.Context) (bool, error) {
	if s.down.Load() {
		return false, errDown
	}
	return s.paused.Load(), nil
}

func expect(t *testing.T, g *Gate, event string, want error) {
	t.Helper()
	_, leave, err := g.Enter(t.Context(), &outbox.Message{Type: event})
	if err == nil {
		leave()
	}
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", event, err, want)
	}
}

func TestGateStopsOnceRunningWorkHasFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(stock)
		g := New(s)
		var working atomic.Bool
		go g.Run(t.Context(), func(ctx context.Context) {
			working.Store(true)
			<-ctx.Done()
			working.Store(false)
		})
		ctx, leave, err := g.Enter(t.Context(), &outbox.Message{Type: "placed"})
		if err != nil {
			t.Fatal(err)
		}
		s.paused.Store(true)
		time.Sleep(lifetime)
		expect(t, g, "placed", relayed.ErrPaused)
		expect(t, g, "paid", ErrIgnored)
		if g.Stopped() || working.Load() || ctx.Err() != nil {
			t.Errorf("while a handler runs: stopped is %v, working is %v, and its context has %v",
				g.Stopped(), working.Load(), ctx.Err())
		}
		leave()
		if !g.Stopped() {
			t.Error("the gate has not stopped after the handler has returned")
		}
		s.paused.Store(false)
		time.Sleep(lifetime)
		expect(t, g, "placed", nil)
		if !working.Load() {
			t.Error("the background work has not resumed")
		}
	})
}

func TestOutageDoesNotEndAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(stock)
		s.paused.Store(true)
		s.down.Store(true)
		g := New(s)
		expect(t, g, "placed", errDown)
		for _, down := range []bool{false, true} {
			s.down.Store(down)
			time.Sleep(lifetime)
			expect(t, g, "placed", relayed.ErrPaused)
		}
	})
}
