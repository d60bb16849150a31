//go:build servers

package simulator

import (
	"context"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/autoinc"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// wireDialer makes the connections of a process, which all break when it crashes.
func wireDialer(
	w *trial, alive context.Context, l *load, newProtocol func() protocol,
) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if alive.Err() != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: errLost}
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c := &wireConn{
			Conn: conn, w: w, in: w.injector, alive: alive, load: l, protocol: newProtocol(),
		}
		c.setWaiting(true) // for the login
		context.AfterFunc(alive, func() { _ = c.Close() })
		return c, nil
	}
}

// wireConn is a connection to a server, which asks an injector about each statement. It lies below
// the driver, so the store sees the driver's own types and errors.
type wireConn struct {
	net.Conn
	w     *trial
	in    *injector
	alive context.Context

	load      *load
	isWaiting atomic.Bool // for the server

	mu           sync.Mutex
	protocol     protocol
	losesAnswer  bool
	isUnrestored bool // the session has kept a transaction's settings and locks
	aftermath    int  // how many further requests count as the consequences of a refusal
}

func (c *wireConn) Write(request []byte) (int, error) {
	if c.w.hasSlowInserts && slowInsert.Match(request) {
		time.Sleep(autoinc.SlowInsert) // which the store must notice and report
	}
	changed := c.strike(request)
	if changed == nil || c.alive.Err() != nil {
		return 0, c.cut()
	}
	n, err := c.Conn.Write(changed)
	if err != nil {
		return min(n, len(request)), err
	}
	return len(request), nil
}

var slowInsert = regexp.MustCompile(`-- name: InsertEvent `)

// strike returns the bytes to send for a request, or nil if the connection must be cut first.
func (c *wireConn) strike(request []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	statements := c.protocol.statements(request)
	c.setWaiting(len(statements) > 0)
	if c.isUnrestored && len(statements) > 0 {
		c.w.Errorf("a session that could not be restored has run: %.60s", statements[0].text)
	}
	for _, s := range statements {
		for _, query := range queryName.FindAllStringSubmatch(s.text, -1) {
			c.w.queries.Store(query[1], nil)
		}
	}

	// After the only failure of a run, the injector records calls that could fail as well. Those on
	// other connections are mostly periodic, and have nothing to do with the failure.
	c.aftermath--
	if c.in.isPastTargets() && c.aftermath < 0 {
		return request
	}

	mayCommit := slices.ContainsFunc(statements, func(s sent) bool {
		return s.commits() || c.protocol.isAutocommitting() && writes(s.text)
	})
	for n, s := range statements {
		call, isHandlers := c.nameOf(s)
		// A cut ends the transaction, so it differs from a refusal mainly around a commit, and for
		// the handlers' transactions, which treat a lost connection in their own way.
		isLast := n == len(statements)-1
		cutsAfter := isLast && (mayCommit || isHandlers || tier.Full())
		cutsBefore := isLast && (mayCommit && isHandlers || tier.Full())
		switch {
		case call == "":
		case c.in.strikes(call + refused):
			c.aftermath, c.isUnrestored = 4, s.restoresSession()
			return c.protocol.refusing(request, s)
		case cutsBefore && c.in.strikes(call+unsent):
			return nil
		case cutsAfter && c.in.strikes(call+unanswered):
			c.losesAnswer = true
			return request
		}
	}
	return request
}

// Read waits for an answer that is to be lost, so the server has run the request before the cut.
func (c *wireConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.setWaiting(false)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.losesAnswer && n > 0 {
		return 0, c.cut()
	}
	c.protocol.answered(p[:n])
	if c.in.fillsDisk {
		copy(p, c.protocol.asFullDisk(p[:n]))
	}
	return n, err
}

func (c *wireConn) Close() error {
	c.setWaiting(false)
	return c.Conn.Close()
}

func (c *wireConn) cut() error { return serverConn{Conn: c}.cut() }

func (c *wireConn) setWaiting(isWaiting bool) {
	if c.isWaiting.Swap(isWaiting) == isWaiting {
		return
	}
	if isWaiting {
		c.load.waiting.Add(1)
	} else {
		c.load.waiting.Add(-1)
	}
}
