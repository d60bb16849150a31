package simulator

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// phase is a part of a story in which some calls get new names. A call can thus fail when it first
// occurs in that part, although the service has often made it before.
type phase struct {
	name        string
	callers     *regexp.Regexp // matches a function on the stack
	occurrences int            // how many of each call get a name

	mu   sync.Mutex
	seen map[string]int
}

// mark begins a phase, and ends the previous one. It has an effect only on servers.
func (w *trial) mark(name, callers string, occurrences int) {
	w.phase.Store(&phase{
		name: name, callers: regexp.MustCompile(callers), occurrences: occurrences,
		seen: map[string]int{},
	})
}

// suffix counts a call, and returns the text to add to its name. The phase may be nil.
func (p *phase) suffix(call, functions string) string {
	if p == nil || !p.callers.MatchString(functions) {
		return ""
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen[call]++
	if p.seen[call] > p.occurrences {
		return ""
	}
	return fmt.Sprintf(",%s-%d", p.name, p.seen[call])
}

// relayTap overrides two methods of a generated store, so that a story can follow the relay's
// position and hold the relay between two steps of a read.
type relayTap struct {
	eventstore.Relay
	w *trial
}

func (w *trial) tapped(s storage.Store) *parts.Store {
	return storetest.Replace(s, relayTap{parts.Of(s).Relay, w})
}

// relayState is what the taps of a trial share.
type relayState struct {
	gate      atomic.Pointer[gate]
	positions sync.Map // from a label to its storage.Position
	passed    sync.Map // has the labels after whose events the relay has begun a read
}

// gate holds the relay before one call of a method.
type gate struct {
	method          string
	reached, opened chan struct{}
}

func (t relayTap) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	state := &t.w.relay
	for label, at := range state.positions.Range {
		for _, r := range p.Shards {
			if at := at.(storage.Position); r.Shard == at.Shard && r.After >= at.Seq {
				state.passed.Store(label, nil)
			}
		}
	}

	t.pass(ctx, "Read")
	if t.w.withoutStatus {
		p.Status = nil
	}
	result, err := t.Relay.Read(ctx, p)
	for _, item := range result.Items {
		if item.Key == "a" {
			state.positions.Store(labelOf(new(consumerstore.MessageOf(item.Message))),
				item.Position)
		}
	}
	return result, err
}

func (t relayTap) Watermark(
	ctx context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	t.pass(ctx, "Watermark")
	return t.Relay.Watermark(ctx, p)
}

func (t relayTap) pass(ctx context.Context, method string) {
	g := t.w.relay.gate.Load()
	if g == nil || g.method != method || !t.w.relay.gate.CompareAndSwap(g, nil) {
		return
	}

	close(g.reached)
	select {
	case <-g.opened:
	case <-ctx.Done():
	}
}

// holdRelay waits until the relay is about to call a method of its store, and holds it there.
func (w *trial) holdRelay(method string) (release func()) {
	w.Helper()
	g := &gate{method, make(chan struct{}), make(chan struct{})}
	w.relay.gate.Store(g)
	eventually.Receive(w, "the relay's call of "+method, g.reached)
	return func() { close(g.opened) }
}

// awaitPassed waits until the relay's reads begin after an event of the key "a".
func (w *trial) awaitPassed(label string) {
	w.Helper()
	eventually.True(w, "the relay to pass "+label, func() bool {
		_, ok := w.relay.passed.Load(label)
		return ok
	})
}
