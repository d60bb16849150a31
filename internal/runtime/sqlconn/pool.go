package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// Discard closes a connection instead of returning it to the pool.
func Discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// DropIdle closes the idle connections of pool. database/sql has no method for that, so DropIdle
// takes each of them. A driver may ping it first, and closes it if the ping is interrupted.
func DropIdle(pool *sql.DB) {
	const pingTimeout = 20 * time.Millisecond
	for left := pool.Stats().Idle; left > 0 && pool.Stats().Idle > 0; left-- {
		ctx, cancel := context.WithTimeout(context.Background(), pingTimeout)
		if conn, err := pool.Conn(ctx); err == nil {
			Discard(conn)
		}
		cancel()
	}
}

// OpenExtra returns a pool of one connection, which connects in the same way as db.
//
// database/sql has no accessor for a pool's connector, so OpenExtra reads the field, which never
// changes. Raising the limit of db instead would let any other caller take the new connection.
func OpenExtra(db *sql.DB) (*sql.DB, error) {
	field := reflect.ValueOf(db).Elem().FieldByName("connector")
	if !field.IsValid() || field.Type() != reflect.TypeFor[driver.Connector]() {
		return nil, errors.ErrUnsupported
	}
	connector := *(*driver.Connector)(field.Addr().UnsafePointer())
	extra := sql.OpenDB(borrowed{connector})
	extra.SetMaxOpenConns(1)
	return extra, nil
}

// ConnectExtra is OpenExtra, and returns when the connection is open.
func ConnectExtra(ctx context.Context, db *sql.DB) (*sql.DB, error) {
	extra, err := OpenExtra(db)
	if err != nil {
		return nil, err
	}
	conn, err := extra.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, extra.Close())
	}
	return extra, conn.Close()
}

// borrowed is the connector of another pool. It has no Close method, because that pool still needs
// the connector.
type borrowed struct{ driver.Connector }

// Connect marks ctx itself, because database/sql replaces a broken connection in the background,
// without the context of the caller that waits.
func (b borrowed) Connect(ctx context.Context) (driver.Conn, error) {
	return b.Connector.Connect(env.BeyondBudget(ctx))
}
