package rival

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// SlowLink is a connection to JetStream that carries a limited number of bytes per second.
type SlowLink struct {
	BytesPerSecond int
	Sent           atomic.Int64
}

// Dial implements nats.CustomDialer.
func (l *SlowLink) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}

	const queuedWrites = 16 // which stand for the buffers of sockets and routers
	c := &slowConn{Conn: conn, queue: make(chan []byte, queuedWrites), broken: make(chan struct{})}
	go c.forward(l)
	return c, nil
}

type slowConn struct {
	net.Conn
	queue  chan []byte
	broken chan struct{}
	once   sync.Once
}

func (c *slowConn) Write(p []byte) (int, error) {
	select {
	case c.queue <- bytes.Clone(p):
		return len(p), nil
	case <-c.broken:
		return 0, net.ErrClosed
	}
}

func (c *slowConn) Close() error {
	c.once.Do(func() { close(c.broken) })
	return c.Conn.Close()
}

func (c *slowConn) forward(l *SlowLink) {
	for {
		select {
		case p := <-c.queue:
			l.Sent.Add(int64(len(p)))
			time.Sleep(time.Duration(len(p)) * time.Second / time.Duration(l.BytesPerSecond))
			_, _ = c.Conn.Write(p) // the client's reader notices a failure
		case <-c.broken:
			return
		}
	}
}

// DrainOver runs the relay with a new stream behind a link, until the outbox is empty. The stream
// must then hold at least n messages. It can have more, because the publisher sends a repeat as a
// correction if it cannot compare the repeat with the original in time.
func (r Relay) DrainOver(ctx context.Context, db *lab.Database, link *SlowLink, n int) (err error) {
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	conn, err := nats.Connect(server.URL(), nats.SetCustomDialer(link))
	if err != nil {
		return err
	}
	defer conn.Close()

	s, err := createStream(ctx, conn)
	if err != nil {
		return err
	}
	publisher, err := outboxnats.NewPublisher(s.js, outboxnats.PublisherConfig{})
	if err != nil {
		return err
	}
	relay, err := r.New(db, publisher)
	if err != nil {
		return err
	}

	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- relay.Run(running) }()
	for pending := n; pending > 0 && err == nil; time.Sleep(100 * time.Millisecond) {
		err = db.QueryRow(ctx, "SELECT count(*) FROM outbox").Scan(&pending)
	}
	stop()
	if err := errors.Join(err, <-ended); err != nil {
		return err
	}

	info, err := s.Info(ctx)
	if err != nil {
		return err
	}
	return exactly(n, min(int64(n), int64(info.State.Msgs)))
}
