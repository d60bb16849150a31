package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

func (s *engine) Channel() string { return s.Settings.Names.Channel() }

// Notify implements eventstore.Relay.
func (s *engine) Notify(
	ctx context.Context, p eventstore.NotifyParams,
) (eventstore.NotifyResult, error) {
	return eventstore.NotifyResult{},
		s.failed("outbox: notify", s.notify(ctx, s.sql.SendWakeup(s.announce(p.Message))))
}

// notify runs a statement that reads no table, and so needs no settings.
func (s *engine) notify(ctx context.Context, statement query.Statement) error {
	batch := &pgx.Batch{}
	batch.Queue(statement.Text, statement.Args...)
	return s.pool.SendBatch(ctx, batch).Close()
}

// Listen implements eventstore.Relay.
func (s *engine) Listen(
	ctx context.Context, p eventstore.ListenParams,
) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{},
		s.failed("outbox: listen", Listen(ctx, &listener{s: s}, p))
}

// listener implements Listener on a connection of its own.
type listener struct {
	s       *engine
	conn    *pgx.Conn
	release func() // nil unless the pool has to learn that the connection is gone
}

func (l *listener) Connect(ctx context.Context) (pooled bool, err error) {
	if err := l.s.pool.connect(ctx, l); err != nil {
		return false, err
	}
	pid, err := l.s.queriesOn(l.conn).BackendPID(ctx)
	return uint32(pid) != l.conn.PgConn().PID(), err
}

func (l *listener) Subscribe(ctx context.Context) error {
	_, err := l.conn.Exec(ctx, "LISTEN "+pgx.Identifier{l.s.Channel()}.Sanitize())
	return err
}

func (l *listener) Send(ctx context.Context, message string) error {
	return l.s.notify(ctx, l.s.sql.RingDoorbell(l.s.announce(message)))
}

func (l *listener) Receive(ctx context.Context) (string, error) {
	n, err := l.conn.WaitForNotification(ctx)
	if n == nil { // without an error, the pool's own OnNotification took it
		return "", err
	}
	return n.Payload, nil
}

func (l *listener) Close(ctx context.Context) {
	if l.conn != nil {
		_ = l.conn.Close(ctx)
	}
	if l.release != nil {
		l.release()
	}
}

// A listener checks every listenInterval that notifications arrive, which may take listenTimeout.
const (
	listenInterval = 10 * time.Second
	listenTimeout  = 5 * time.Second
)

// errPooler is returned for connections through a pooler. A LISTEN would stay in effect on a server
// connection that the pooler then gives to others, and some versions of PgBouncer crash when a
// notification arrives on it.
var errPooler = errors.New("the connection goes through a pooler, so LISTEN is unsafe and the " +
	"relay relies on polling; if the proxy never shares server connections, set " +
	"--direct-connection (Config.DirectConnection in Go)")

// A Listener receives PostgreSQL notifications on a dedicated connection.
type Listener interface {
	// Connect opens the connection, and reports whether it seems to go through a pooler.
	Connect(context.Context) (pooled bool, err error)
	Subscribe(context.Context) error
	// Send sends a notification on another connection.
	Send(ctx context.Context, message string) error
	Receive(context.Context) (message string, err error)
	// Close is called even if Connect failed.
	Close(context.Context)
}

// Listen implements eventstore.Relay.Listen. It regularly sends itself a notification, and returns
// an error if that does not arrive.
func Listen(ctx context.Context, l Listener, p eventstore.ListenParams) error {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), listenTimeout)
		defer cancel()
		l.Close(ctx)
	}()
	if err := subscribe(ctx, l, p.Direct); err != nil {
		return err
	}
	deliver := deliverTo(p)
	for {
		if err := probe(ctx, l, deliver); err != nil {
			return err
		}
		p.Ready()
		interval, cancel := context.WithTimeout(ctx, listenInterval)
		err := receive(interval, l, "", deliver)
		cancel()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

func subscribe(ctx context.Context, l Listener, direct bool) error {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	pooled, err := l.Connect(ctx)
	if err != nil {
		return err
	}
	if pooled && !direct {
		return errPooler
	}
	return l.Subscribe(ctx)
}

func probe(ctx context.Context, l Listener, deliver func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	message := rand.Text()
	if err := l.Send(ctx, message); err != nil {
		return err
	}
	if err := receive(ctx, l, message, deliver); err != nil {
		return fmt.Errorf("a notification was sent and did not arrive: %w", err)
	}
	return nil
}

// receive passes notifications to deliver, until it receives probe or ctx ends.
func receive(ctx context.Context, l Listener, probe string, deliver func(string)) error {
	for {
		message, err := l.Receive(ctx)
		if err != nil {
			return err
		}
		if deliver(message); message == probe && probe != "" {
			return nil
		}
	}
}

// deliverTo returns a function that passes wake-ups to p.
func deliverTo(p eventstore.ListenParams) func(message string) {
	return func(message string) {
		switch isNamed := doorbell.IsMessage(message); {
		case isNamed && p.Named != nil:
			p.Named(message)
		case isNamed, message == "":
			p.Ring()
		}
	}
}

func (s *engine) announce(message string) queries.SendWakeupParams {
	return queries.SendWakeupParams{Channel: s.Channel(), Message: message}
}
