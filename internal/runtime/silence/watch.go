// Package silence leaves database connections that have stopped answering without an error, as
// they do when the server's machine vanishes or a gateway forgets them.
//
// The store's own calls have deadlines. A handler's statement may take as long as the handler, so
// time alone cannot tell a silent connection from a slow statement. Neither can TCP, because a
// proxy keeps acknowledging packets. A [Watcher] therefore asks the server, on a new connection,
// about any call whose bytes have not moved for a few seconds. If the server does not have the
// session, or if the session is itself waiting for the client, no answer will come. The Watcher
// then closes the socket, ends the session to release its locks, and drops the pool's idle
// connections.
//
// A transaction whose statements are quick pays only for a timer.
//
// A running statement, a query in a pooler's queue and a commit that waits for a standby are left
// alone. If new connections fail too, the call waits for the handler's timeout, which then uses no
// attempt. The store starts again if taking or opening a connection lasts 30 s. On database/sql, it
// closes the socket of a COMMIT or ROLLBACK 2 s after the context has ended.
package silence

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// tick is the time between looks at a transaction. It is also the least time that a packet is
	// allowed for its way.
	tick = time.Second
	// firstQuestion is how long a call waits before the server is asked about it.
	firstQuestion = 3 * time.Second
	// maxPause is the longest time between two questions about one call.
	maxPause = 5 * time.Second
	// maxTransfer is how long the client and the server may both wait. They also do so while a
	// proxy passes on a large value that it has buffered.
	maxTransfer = 10 * time.Second
	// questionTimeout limits a question, including its connection.
	questionTimeout = 10 * time.Second
)

// Conn is the connection of one transaction. A Watcher calls its methods from another goroutine.
type Conn interface {
	// NoteCall returns a function that reports whether the driver is still in its present call.
	NoteCall() (isWaiting func() bool)
	// Traffic returns the result of the function Traffic for the socket.
	Traffic() uint64
	// Cut closes the socket, which makes the driver's call fail.
	Cut()
	// Inspect opens a connection outside the pool.
	Inspect(ctx context.Context) (Session, error)
}

// Session is the server's side of a Conn, as another connection sees it.
type Session interface {
	// IsWorking reports false if the session is missing, or has waited for its client for idle.
	// The client has waited for at least the time waited.
	IsWorking(ctx context.Context, waited, idle time.Duration) (bool, error)
	// End ends the session if it exists.
	End(ctx context.Context)
	// Close closes the connection that Inspect opened.
	Close()
}

// Watcher watches the transactions of one pool. It is safe for concurrent use.
type Watcher struct {
	dropIdle func()
	turn     chan struct{} // limits the connections outside the pool to one
	found    atomic.Int64  // the number of silent connections so far

	// The transactions take turns to ask, so they share what the questions show about the server.
	failingSince atomic.Pointer[time.Time] // nil once the server has answered a login
}

// NewWatcher returns a Watcher for the pool whose idle connections dropIdle closes.
func NewWatcher(dropIdle func()) *Watcher {
	return &Watcher{dropIdle: dropIdle, turn: make(chan struct{}, 1)}
}

// watch is the state of one watched transaction.
type watch struct {
	*Watcher
	conn     Conn
	transfer time.Duration // see maxTransfer

	mu      sync.Mutex
	cancel  func() // nil until the first tick
	stopped bool
	wasCut  bool
	asking  time.Time // when the present call first needed a question; otherwise zero
}

// Watch watches a transaction until stop is called, which must precede the release of conn. Budget
// is roughly the time that the transaction may take, or zero. If the connection was silent, stop
// adds handlertx.ErrSilent to the transaction's error.
func (p *Watcher) Watch(conn Conn, budget time.Duration) (stop func(error) error) {
	w := &watch{Watcher: p, conn: conn, transfer: maxTransfer}
	if budget > 0 { // the verdict must come before the handler is blamed for its timeout
		w.transfer = min(max(tick, budget/5), maxTransfer)
	}
	timer := time.AfterFunc(tick, w.run)

	return func(err error) error {
		timer.Stop()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.stopped = true
		if w.cancel != nil {
			w.cancel()
		}

		switch {
		case err != nil && w.wasCut:
			return fmt.Errorf("%w: %w", handlertx.ErrSilent, err)
		case handlertx.IsCancelled(err) && w.isUnreachable():
			return fmt.Errorf("%w: %w", handlertx.ErrUnreachable, err)
		}
		return err
	}
}

// isUnreachable reports whether new connections have failed for a while during the present call. A
// question that waits in a pooler's queue has its connection, and so is no such failure.
func (w *watch) isUnreachable() bool {
	failingSince := w.failingSince.Load()
	if w.asking.IsZero() || failingSince == nil {
		return false
	}
	return min(time.Since(*failingSince), time.Since(w.asking)) >= firstQuestion
}

// inspect opens a connection for a question, and records whether the server could be reached.
func (w *watch) inspect(ctx context.Context) (Session, error) {
	began := time.Now()
	w.failingSince.CompareAndSwap(nil, &began)
	session, err := w.conn.Inspect(ctx)
	if isAnswer := ctx.Err() == nil && !errors.As(err, new(*net.OpError)); isAnswer {
		w.failingSince.Store(nil)
	}
	return session, err
}

// update calls change and reports true, unless the transaction is over.
func (w *watch) update(change func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stopped {
		change()
	}
	return !w.stopped
}

func (w *watch) run() {
	ctx, cancel := context.WithCancel(env.BeyondBudget(context.Background()))
	defer cancel()
	for w.update(func() { w.cancel, w.asking = cancel, time.Time{} }) {
		if w.followCall(ctx) {
			return
		}
	}
}

// followCall waits until the driver's present call has returned or its bytes have moved, or cuts
// the connection.
func (w *watch) followCall(ctx context.Context) (wasCut bool) {
	isInCall, traffic := w.conn.NoteCall(), w.conn.Traffic()
	isWaiting := func() bool { return isInCall() && w.conn.Traffic() == traffic }
	foundBefore := w.found.Load()
	next := firstQuestion

	for waited := tick; waits.Sleep(ctx, tick) && isWaiting(); waited += tick {
		transfer := w.transfer
		if w.found.Load() != foundBefore {
			// Connections go silent together. Their sessions may be queueing for one row, and each
			// becomes idle only when the one before it has been ended.
			transfer = tick
		} else if waited < next {
			continue
		}
		next = waited + min(waited, maxPause)

		if waited < transfer { // only a missing session counts so far
			transfer = 24 * time.Hour
		}
		if w.cutIfSilent(ctx, isWaiting, waited, transfer) {
			return true
		}
	}
	return false
}

// cutIfSilent asks the server about the session. Without a clear answer, it lets the call wait.
func (w *watch) cutIfSilent(
	ctx context.Context, isWaiting func() bool, waited, idle time.Duration,
) bool {
	w.update(func() {
		if w.asking.IsZero() {
			w.asking = time.Now()
		}
	})
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return false
	}

	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	session, err := w.inspect(limited)
	if err != nil {
		return false
	}
	defer session.Close()

	if isWorking, err := session.IsWorking(limited, waited, idle); isWorking || err != nil {
		return false
	}

	// The call's answer may only just have arrived. In a pooler's queue, the question may also have
	// passed some of the call's round trips, each of which takes as long as the question did.
	const mostRoundTrips = 5
	if !waits.Sleep(ctx, tick/10+mostRoundTrips*time.Since(began)) || !isWaiting() {
		return false
	}
	limited, cancel = context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	isWorking, err := session.IsWorking(limited, waited, idle)
	if isWorking || err != nil || !isWaiting() {
		return false
	}

	// The locks and the idle connections go first, because the work is retried as soon as it fails.
	// The server's farewell may still reach the driver, so the cause is recorded before that.
	if !w.update(func() { w.wasCut = true }) {
		return false
	}
	session.End(limited)
	w.found.Add(1)
	w.dropIdle()
	w.update(w.conn.Cut)
	return true
}
