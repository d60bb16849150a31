package outboxredis

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

func (s *server) dial(ctx context.Context, network, host string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: 3 * time.Second}
	fromURL := s.address().TLSConfig
	if fromURL == nil {
		return s.watch(dialer.DialContext(ctx, network, host))
	}
	dialAs := func(name string) (net.Conn, error) {
		config := cmp.Or(s.tls(), fromURL).Clone()
		config.ServerName = name
		secure := tls.Dialer{NetDialer: dialer, Config: config}
		return s.watch(secure.DialContext(ctx, network, host))
	}

	// Sentinels and Clusters announce IP addresses. A certificate may list the URL's name instead.
	name, _, _ := net.SplitHostPort(host)
	if net.ParseIP(name) != nil && net.ParseIP(fromURL.ServerName) == nil {
		if c, err := dialAs(fromURL.ServerName); !errors.As(err, new(x509.HostnameError)) {
			return c, err
		}
	}
	return dialAs(name)
}

// conn is a connection that keeps go-redis from reusing it if it is closed or may be silent.
type conn struct {
	net.Conn
	timeouts       *atomic.Int64 // of all the transport's connections
	timeoutsAtDial int64
}

func (s *server) watch(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	s.dials.Add(1)
	return conn{c, &s.timeouts, s.timeouts.Load()}, nil
}

func (c conn) Read(b []byte) (int, error)  { return c.countTimeout(c.Conn.Read(b)) }
func (c conn) Write(b []byte) (int, error) { return c.countTimeout(c.Conn.Write(b)) }

func (c conn) countTimeout(n int, err error) (int, error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.timeouts.Add(1)
	}
	return n, err
}

// SetReadDeadline limits every read. go-redis pings a Sentinel's subscription every three seconds,
// but would wait for ever for the answer, and so miss the announcement of a failover.
func (c conn) SetReadDeadline(deadline time.Time) error {
	return c.Conn.SetReadDeadline(cmp.Or(deadline, time.Now().Add(requestTimeout)))
}

// SyscallConn is called by go-redis before it reuses an idle connection, to see whether the server
// has closed the socket. An error discards the connection. Connections tend to go silent together,
// so one timeout discards all the older ones, instead of each costing a timeout of its own.
func (c conn) SyscallConn() (syscall.RawConn, error) {
	if c.timeouts.Load() != c.timeoutsAtDial {
		return nil, os.ErrDeadlineExceeded
	}
	socket := c.Conn
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	return socket.(syscall.Conn).SyscallConn()
}
