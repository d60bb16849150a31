package sqlite_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// compiler is a connector that counts the generated statements that its connections compile, and
// those that are still open.
type compiler struct {
	driver driver.Driver
	uri    string

	mu             sync.Mutex
	compiled, open int
}

func (c *compiler) Driver() driver.Driver { return c.driver }

func (c *compiler) Connect(context.Context) (driver.Conn, error) {
	conn, err := c.driver.Open(c.uri)
	return compilingConn{conn, c}, err
}

func (c *compiler) add(compiled, open int) (int, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compiled, c.open = c.compiled+compiled, c.open+open
	return c.compiled, c.open
}

// compilingConn has no ExecContext or QueryContext, so database/sql prepares every statement.
type compilingConn struct {
	driver.Conn
	*compiler
}

func (c compilingConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	return c.Conn.(driver.ConnBeginTx).BeginTx(ctx, o)
}

func (c compilingConn) Prepare(text string) (driver.Stmt, error) {
	stmt, err := c.Conn.Prepare(text)
	if err != nil || !strings.HasPrefix(text, "-- name: ") {
		return stmt, err
	}
	c.add(1, 1)
	return countedStmt{stmt, c.compiler}, nil
}

type countedStmt struct {
	driver.Stmt
	*compiler
}

func (s countedStmt) Close() error {
	s.add(0, -1)
	return s.Stmt.Close()
}

// work enqueues an event, claims another and reads the outbox, whose size it returns.
func (w *world) work() (int, error) {
	ctx := w.Context()
	err := w.store.Transact(ctx, func(tx *sql.Tx) error {
		if _, err := w.store.Enqueue(ctx, tx, events.ThingHappenedV1{Entity: "a"}); err != nil {
			return err
		}
		_, err := parts.Of(w.store).Inbox.Claim(ctx, tx,
			consumerstore.ClaimParams{Consumer: "c", Event: uuid.New()})
		return err
	})
	if err != nil {
		return 0, err
	}
	return w.readAll()
}

func (w *world) readAll() (int, error) {
	p := eventstore.ReadParams{MaxBytes: 1 << 20}
	for shard := range int32(64) {
		p.Shards = append(p.Shards, eventstore.ShardRead{Shard: shard, Limit: 100})
	}
	r, err := parts.Of(w.store).Read(w.Context(), p)
	return len(r.Items), err
}

func (w *world) mustWork(times int) {
	w.Helper()
	for range times {
		n, err := w.work()
		w.must(err)
		w.equal("events read", n, query[int](w, "SELECT count(*) FROM outbox"))
	}
}

func TestFrequentStatementsAreCompiledOncePerConnection(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, name string) {
		w := newWorld(t, name)
		c := &compiler{driver: w.pool.Driver(), uri: "file:" + w.path + settings}
		w.pool = sql.OpenDB(c)
		defer w.pool.Close()
		w.pool.SetMaxOpenConns(1)
		w.store = events.NewStore(w.pool)
		w.mustWork(2)
		before, open := c.add(0, 0)
		w.equal("some statements are kept", open >= 4, true)
		w.mustWork(5)
		after, _ := c.add(0, 0)
		w.equal("further compilations", after-before, 0)

		w.pool.SetMaxIdleConns(0) // as an idle store of several does
		_, open = c.add(0, 0)
		w.equal("connections and statements", []int{w.pool.Stats().OpenConnections, open}, "[0 0]")
		w.mustWork(2)
	})
}

func TestPreparedStatementsSurviveMigrationsAndFailures(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, name string) {
		w := newWorld(t, name)
		w.pool.SetMaxOpenConns(1)
		w.mustWork(2)
		other := w.again(settings)
		for _, migrator := range []*world{w, other} {
			migrator.exec("ALTER TABLE outbox ADD COLUMN extra TEXT")
			w.mustWork(1)
			migrator.exec("ALTER TABLE outbox DROP COLUMN extra")
			migrator.exec("ALTER TABLE outbox RENAME TO aside")
			_, writeErr := w.work()
			_, readErr := w.readAll()
			w.equal("failures without the table", writeErr != nil && readErr != nil, true)
			migrator.exec("ALTER TABLE aside RENAME TO outbox")
			w.mustWork(1)
		}
		// A statement that was left unfinished would keep a snapshot, and so block the checkpoint.
		var busy, frames, moved int
		w.must(other.pool.QueryRow("PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &frames, &moved))
		w.equal("the checkpoint was blocked", busy, 0)
	})
}
