package adapter

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Postgres describes the properties of a PostgreSQL database that a relay depends on.
type Postgres struct {
	Service                        string // the owner of the tables
	Version                        int32
	ServerEncoding, ClientEncoding string
	Standby, ReadOnly              bool
	InOrder                        bool // the sequence issues numbers in order
	Forgets                        bool // outbox_relay is unlogged
	Role                           string
	Hidden                         string // a table that row-level security hides from Role
	SequenceIsBehind               bool
	OutboxDenied                   bool // Role may not read the table outbox
}

// Check reports why service's relay cannot use the database. The error wraps storage.ErrUnusable if
// retrying cannot help.
func (d Postgres) Check(service string) error {
	err := d.check(service)
	if err == nil || errors.Is(err, handlertx.ErrReadOnly) {
		return err
	}
	return storage.RefusedSetting{Err: err}
}

func (d Postgres) check(service string) error {
	const oldest = 140000
	switch {
	case d.Service == "":
		return fmt.Errorf("the row of outbox_meta is missing, or hidden from the role %q: "+
			"insert it again as the migration does, with the service %q, or grant SELECT",
			d.Role, service)
	case d.Service != service:
		return CheckOwner(d.Service, service)
	case d.Version < oldest:
		return fmt.Errorf("%w: the server's version is %d, and at least %d (PostgreSQL 14) "+
			"is needed: upgrade it",
			storage.ErrUnusable, d.Version, oldest)
	case d.ServerEncoding != "UTF8":
		return fmt.Errorf("%w: its encoding is %s, which cannot hold every key and header: "+
			"create it with ENCODING 'UTF8'",
			storage.ErrUnusable, d.ServerEncoding)
	case d.ClientEncoding != "UTF8":
		return fmt.Errorf("client_encoding is %s, but pgx requires UTF8: remove the setting from "+
			"the role %q, the database or the connection string",
			d.ClientEncoding, d.Role)
	case d.Standby:
		return fmt.Errorf("the server is a standby, but %w, for example with "+
			"target_session_attrs=read-write", handlertx.ErrReadOnly)
	case d.ReadOnly:
		return fmt.Errorf("transactions are read-only, but %w, or set "+
			"default_transaction_read_only to off for the role %q", handlertx.ErrReadOnly, d.Role)
	case !d.InOrder:
		return errors.New("the sequence outbox_seq can issue numbers out of order, which would " +
			"lose events: ALTER SEQUENCE … CACHE 1 INCREMENT BY 1 NO CYCLE, then restart the " +
			"applications that enqueue")
	case d.SequenceIsBehind:
		return errors.New("the sequence outbox_seq is behind the pending events, so new events " +
			"would overtake them: use the sequences command, or " +
			"run SELECT setval('outbox_seq', max(seq)) FROM outbox")
	case !d.Forgets:
		return errors.New("outbox_relay is not an unlogged table, and a crash of the database " +
			"would go unnoticed: ALTER TABLE outbox_relay SET UNLOGGED")
	case d.OutboxDenied:
		return handlertx.ErrOutboxDenied
	case d.Hidden != "":
		return fmt.Errorf("row-level security hides every row of %s from the role %q: "+
			"create a policy for the role that allows SELECT, UPDATE and DELETE", d.Hidden, d.Role)
	}
	return nil
}

// CheckServer returns an error that wraps storage.ErrUnusable if version, the result of the SQL
// function, belongs to a server that is known to lose events.
func CheckServer(version string) error {
	for mark, name := range map[string]string{"CockroachDB": "CockroachDB", "-YB-": "YugabyteDB"} {
		if strings.Contains(version, mark) {
			return fmt.Errorf("%w: %s is not supported, because the relay relies on PostgreSQL's "+
				"rules for sequences and snapshots: use PostgreSQL, with several stores if one "+
				"server is too small", storage.ErrImitation, name)
		}
	}
	return nil
}

// MissingIndexes describes each of the named PostgreSQL indexes that does not exist, or that a
// failed CREATE INDEX CONCURRENTLY has left invalid.
func MissingIndexes(ctx context.Context, s interface {
	QuerySchema(ctx context.Context, query string, args ...any) (string, error)
}, names []string) (all []string, _ error) {
	// The index of a partitioned table is marked invalid while any partition lacks it. That is
	// intended, because the migration must not keep a relay waiting while it builds those.
	const query = `SELECT coalesce((SELECT (i.indisvalid OR c.relkind = 'I')::text
		FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
		WHERE i.indexrelid = to_regclass($1::text)), '')`
	for _, name := range names {
		switch isValid, err := s.QuerySchema(ctx, query, name); {
		case err != nil:
			return nil, err
		case isValid == "":
			all = append(all, "the index "+name+" is missing: create it as in schema.sql")
		case isValid == "false":
			all = append(all, "the index "+name+" is invalid: repair it with REINDEX CONCURRENTLY")
		}
	}
	return all, nil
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

// Listen implements storage.Store.Listen. It regularly sends itself a notification, and returns an
// error if that does not arrive.
func Listen(ctx context.Context, l Listener, p storage.ListenParams) error {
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
func deliverTo(p storage.ListenParams) func(message string) {
	return func(message string) {
		switch isNamed := doorbell.IsMessage(message); {
		case isNamed && p.Named != nil:
			p.Named(message)
		case isNamed, message == "":
			p.Ring()
		}
	}
}

// SQLState returns the code of a PostgreSQL error from any driver, or "".
func SQLState(err error) string { return handlertx.SQLState(err) }

// Protect takes a PostgreSQL store's tables away from the roles of a public API. If the store's
// role may not do that, the error wraps storage.ErrUnusable and gives the remedy.
func Protect(ctx context.Context, store pgcatalog.Store) error {
	return pgcatalog.Protect(ctx, store)
}
