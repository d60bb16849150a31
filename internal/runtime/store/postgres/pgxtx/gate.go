package pgxtx

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// gate keeps a handler's goroutines off the connection once the handler has returned. An
// http.TimeoutHandler, for example, leaves one running. Calls may nest.
type gate struct {
	mu     sync.Mutex
	closed bool
	inside int
	empty  chan struct{} // see shut

	isLent    bool // the handler has been called
	steps     int  // counts the changes that progress must reveal
	callbacks int  // running calls in which pgx may be waiting for the handler's own code
}

// progress returns a number that stays the same while one call waits for the server. It also
// reports whether the handler's own code may be running instead.
func (g *gate) progress() (steps int, isInHandler bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.steps, g.callbacks > 0 || g.isLent && !g.closed && g.inside == 0
}

func (g *gate) lend() *gate {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isLent = true
	return g
}

func (g *gate) addCallbacks(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.callbacks += n
	g.steps++
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.inside++
		g.steps++
	}
	return !g.closed
}

func (g *gate) exit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inside--; g.inside == 0 && g.empty != nil {
		close(g.empty)
	}
}

// shut refuses further calls. If any is running, it returns a channel that the last one closes.
func (g *gate) shut() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.steps++
	if g.inside > 0 && g.empty == nil {
		g.empty = make(chan struct{})
	}
	return g.empty
}

// reclaim ends the handler's access. It reports false if another goroutine may be using the
// connection. It then interrupts that call, and only release may use the transaction.
func (t *tx) reclaim() bool {
	t.running = t.lent.shut()
	// A cancelled handler may have left a goroutine that reaches the connection without the gate.
	if t.inUse() || t.unchecked && t.ctx.Err() != nil {
		t.Interrupt(t.ctx)
	}
	return !t.inUse()
}

func (t *tx) inUse() bool { return t.running != nil || t.abandoned }

// Interrupt uses only those parts of the connection that goroutines can share. A server does not
// notice a closed socket until its statement ends, and a pooler then ignores the cancellation.
func (t *tx) Interrupt(ctx context.Context) {
	t.interrupt.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = t.conn.PgConn().CancelRequest(ctx)
		_ = t.conn.PgConn().Conn().Close()
	})
}

// release returns the connection to the pool. If a call is blocked in the handler's own code, such
// as a pgx.CopyFromSource, the pool gets to replace the connection without waiting for that call.
func (t *tx) release(pooled *pgxpool.Conn) {
	defer pooled.Release()
	if t.abandoned { // reclaim has closed the socket
		pooled.Hijack()
	}
	if t.abandoned || t.running == nil {
		return
	}
	finish := func() {
		<-t.running
		t.finishInherited()
		_ = t.conn.Close(t.ctx)
	}
	select {
	case <-t.running:
		finish()
	case <-time.After(time.Second):
		pooled.Hijack()
		go finish()
	}
}

// do calls f, which may use the connection, unless the gate is shut.
func (h *handle) do(f func() error) error {
	if !h.gate.enter() {
		return pgx.ErrTxClosed
	}
	defer h.gate.exit()
	return h.t.note(f())
}

// get is do for a function with a result.
func (h *handle) get[R any](f func() (R, error)) (result R, err error) {
	err = h.do(func() error { result, err = f(); return err })
	return result, err
}
