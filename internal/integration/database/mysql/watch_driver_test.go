package mysql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"testing"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/adapter/innodb"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// wrapping is a connector whose connections are wrapped.
type wrapping struct {
	driver.Connector
	wrap func(driver.Conn) driver.Conn
}

func (c wrapping) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return c.wrap(conn), nil
}

func (w *world) connector() driver.Connector {
	connector, err := gomysql.MySQLDriver{}.OpenConnector(w.database.DSN)
	w.must(err)
	return connector
}

// watching returns the same database through a watched pool that has a wrapper inside.
func (w *world) watching(wrap func(driver.Conn) driver.Conn) *world {
	pool := sql.OpenDB(innodb.Watch(wrapping{w.connector(), wrap}))
	w.Cleanup(func() { _ = pool.Close() })
	return &world{w.T, w.database, pool, events.NewStore(pool)}
}

func has[Interface any](v any) bool {
	_, ok := v.(Interface)
	return ok
}

// preparingConn has no way to run a statement without preparing it.
type preparingConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
}

func TestWatchedConnectionResetsAndValidatesOnlyIfTheInnerOneDoes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	describe := func(c driver.Conn) string {
		return fmt.Sprint(has[driver.SessionResetter](c), has[driver.Validator](c))
	}
	for _, wrap := range []func(driver.Conn) driver.Conn{
		func(c driver.Conn) driver.Conn { return c },
		func(c driver.Conn) driver.Conn { return struct{ contextConn }{c.(contextConn)} },
		func(c driver.Conn) driver.Conn { return struct{ preparingConn }{c.(preparingConn)} },
		func(c driver.Conn) driver.Conn {
			return struct {
				contextConn
				driver.SessionResetter
			}{c.(contextConn), c.(driver.SessionResetter)}
		},
		func(c driver.Conn) driver.Conn {
			return struct {
				contextConn
				driver.Validator
			}{c.(contextConn), c.(driver.Validator)}
		},
	} {
		inner, err := wrapping{w.connector(), wrap}.Connect(t.Context())
		w.must(err)
		watched, err := innodb.Watch(wrapping{w.connector(), wrap}).Connect(t.Context())
		w.must(err)
		w.equal(fmt.Sprintf("around %T", inner), describe(watched), describe(inner))
		w.must(inner.Close())
		w.must(watched.Close())

		own := w.watching(wrap)
		w.equal("watched", parts.Of(own.store).MySQL.IsWatched(t.Context()), true)
		w.must(own.store.Transact(t.Context(), succeed))
		w.equal("a message", own.deliver(newIDs(1)[0], succeed), inbox.OutcomeApplied)
	}
}

// A wrapper outside Watch can leave the conversion of arguments to the statement alone.
func TestWatchedStatementConvertsArgumentsAsTheInnerOneDoes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	hideChecker := func(c driver.Conn) driver.Conn { return struct{ contextConn }{c.(contextConn)} }
	pool := sql.OpenDB(wrapping{innodb.Watch(w.connector()), hideChecker})
	defer pool.Close()

	var got uint64
	stmt, err := pool.Prepare("SELECT ?")
	w.must(err)
	w.must(stmt.QueryRow(uint64(1 << 63)).Scan(&got))
	w.equal("the argument", got, uint64(1<<63))
}

// plainRowsConn returns rows that have none of the optional methods.
type plainRowsConn struct{ contextConn }

func (c plainRowsConn) QueryContext(
	ctx context.Context, text string, args []driver.NamedValue,
) (driver.Rows, error) {
	rows, err := c.contextConn.QueryContext(ctx, text, args)
	if err != nil {
		return nil, err
	}
	return struct{ driver.Rows }{rows}, nil
}

func TestWatchedPoolSendsNothingAfterAnInnerWrappersRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t).watching(func(c driver.Conn) driver.Conn {
		return plainRowsConn{c.(contextConn)}
	})
	var count int
	w.must(w.store.Transact(t.Context(), func(tx *sql.Tx) error {
		w.must(tx.QueryRow("SELECT 1").Scan(&count))
		return tx.QueryRow("SELECT ROW_COUNT(), 1").Scan(&count, new(int))
	}))
	w.equal("ROW_COUNT() after a query", count, -1)
}
