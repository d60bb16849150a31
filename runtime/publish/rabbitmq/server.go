package outboxrabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Server describes how to reach RabbitMQ. Errors never contain its passwords.
type Server struct {
	// URLs has one or more nodes of a cluster, as amqp://user:password@host:5672/vhost or
	// amqps://.... They are tried in random order. With several, a client leaves a node that
	// makes no progress for 20 s.
	URLs []string
	// Configure, if set, adjusts each new connection: TLS, SASL or rotated credentials. It may be
	// called concurrently. Recovery is ignored, because this package reconnects by itself.
	Configure func(*amqp.Config)
	// ManagementURL is the address of the management plugin, such as https://host:15671. It is
	// used to find bindings and policies that lose messages. If it has no credentials, those of the
	// first URL are used.
	ManagementURL string
	// HTTPClient calls ManagementURL. Defaults to http.DefaultClient.
	HTTPClient *http.Client

	reload func() Server // reads the URLs again, if they come from variables
}

// latest returns s with the current URLs, whose passwords may have been rotated.
func (s Server) latest() Server {
	if s.reload != nil {
		loaded := s.reload()
		s.URLs, s.ManagementURL = loaded.URLs, loaded.ManagementURL
	}
	return s
}

const (
	// ioTimeout limits a handshake, a write and a request of a running subscriber.
	ioTimeout = 10 * time.Second
	// closeTimeout limits an orderly disconnection.
	closeTimeout = 5 * time.Second
)

func (s Server) validate() error {
	if len(s.URLs) == 0 {
		return errors.New("outboxrabbitmq: Server.URLs is empty")
	}
	for i, text := range s.URLs {
		if _, err := amqp.ParseURI(text); err != nil || broker.ParseURL(text) == nil {
			// err would quote the password.
			return fmt.Errorf("outboxrabbitmq: URL %d is invalid; use amqp://user:password@host/"+
				"vhost, and percent-encode special characters", i+1)
		}
	}
	if s.ManagementURL != "" && broker.ParseURL(s.ManagementURL) == nil {
		return errors.New("outboxrabbitmq: ManagementURL is invalid; use https://host:15671, " +
			"and percent-encode special characters")
	}
	return nil
}

// connection adds the socket, because closing it is the only way to interrupt the client.
type connection struct {
	*amqp.Connection
	socket net.Conn
	server Server
	gate   gate
}

func (c *connection) abort() { _ = c.socket.Close() }

func (c *connection) close() {
	defer time.AfterFunc(closeTimeout, c.abort).Stop()
	_ = c.Close()
}

func (s Server) dial(ctx context.Context) (c *connection, err error) {
	s = s.latest()
	for _, i := range rand.Perm(len(s.URLs)) {
		if c, err = s.dialNode(ctx, s.URLs[i]); err == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("connect: %w", broker.MarkCredentials(err, isRejectedLogin(err)))
}

func isRejectedLogin(err error) bool {
	return errors.Is(err, amqp.ErrCredentials) || errors.Is(err, amqp.ErrSASL)
}

func (s Server) dialNode(ctx context.Context, url string) (_ *connection, err error) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	config := amqp.Config{
		Properties: amqp.NewConnectionProperties(),
		Dial: func(network, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	if s.Configure != nil {
		s.Configure(&config)
	}
	config.Recovery, config.TLSClientConfig = nil, config.TLSClientConfig.Clone()
	c, dial, keep := &connection{server: s}, config.Dial, func() bool { return true }
	c.gate.taken = make(chan struct{}, 1)
	config.Dial = func(network, address string) (_ net.Conn, err error) {
		if c.socket, err = dial(network, address); err != nil {
			return nil, err
		}
		keep = context.AfterFunc(ctx, c.abort)
		return timedSocket{c.socket, &c.gate}, nil
	}
	c.Connection, err = amqp.DialConfig(url, config)
	if !keep() {
		return nil, ctx.Err()
	}
	return c, err
}

// stallTimeout is how long a node's requests may fail before a client tries another node.
const stallTimeout = 20 * time.Second

// stall measures how long requests have failed.
type stall struct{ since atomic.Pointer[time.Time] }

// note records the result of a request, and reports whether to leave the node.
func (s *stall) note(began time.Time, succeeded bool) bool {
	if succeeded {
		s.since.Store(nil)
		return false
	}
	s.since.CompareAndSwap(nil, &began)
	return time.Since(*cmp.Or(s.since.Load(), &began)) >= stallTimeout
}

// timedSocket limits writes, which otherwise block for the duration of a resource alarm.
type timedSocket struct {
	net.Conn
	gate *gate
}

func (s timedSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	s.gate.pass(n) // after the read, which may wait for a heartbeat
	return n, err
}

func (s timedSocket) Write(p []byte) (int, error) {
	_ = s.SetWriteDeadline(time.Now().Add(ioTimeout)) // fails only if Write does
	n, err := s.Conn.Write(p)
	if err != nil {
		_ = s.Close() // a frame is incomplete
	}
	return n, err
}

// with calls f with a new connection. It marks outages, but not refusals, as unreachable.
func (s Server) with(ctx context.Context, f func(*connection) error) error {
	if err := s.validate(); err != nil {
		return err
	}
	c, err := s.dial(ctx)
	if err == nil {
		defer context.AfterFunc(ctx, c.abort)()
		defer c.close()
		err = f(c)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("outboxrabbitmq: %w", err)
	switch {
	case isRejectedLogin(err):
		return fmt.Errorf("%w: %w", err, broker.ErrCredentials)
	case isRefusal(err):
		return err
	}
	return cmp.Or(broker.CertificateError(err), outbox.Unreachable(err))
}

// try calls f with a new channel, since any refusal closes a channel.
func (c *connection) try(f func(*amqp.Channel) error) error {
	ch, err := c.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	return f(ch)
}

func hasCode(err error, code int) bool {
	e, ok := errors.AsType[*amqp.Error](err)
	return ok && e.Code == code
}

// isMissing tells a missing queue or exchange from an unavailable one, which has the same code.
func isMissing(err error) bool {
	return hasCode(err, amqp.NotFound) && strings.Contains(err.Error(), "NOT_FOUND - no ")
}

func isRefusal(err error) bool {
	return isMissing(err) || hasCode(err, amqp.AccessRefused) ||
		hasCode(err, amqp.PreconditionFailed) || errors.Is(err, errNoRoute)
}
