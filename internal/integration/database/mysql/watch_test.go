package mysql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	gomysql "github.com/go-sql-driver/mysql"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/adapter/innodb"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestInboxOnAWatchedPool(t *testing.T) {
	storesuite.TestInbox(t, inboxes(watch))
	storesuite.TestInboxOverlap(t, inboxes(watch))
	storesuite.TestWaitingInbox(t, inboxes(watch))
}

// statementsOf returns how many statements f sends on the pool's only connection.
func (w *world) statementsOf(f func()) int {
	before := w.sessionStatus("Questions")
	f()
	return w.sessionStatus("Questions") - before - 1
}

func TestWatchedPoolSendsNoGuardForPlainStatements(t *testing.T) {
	t.Parallel()
	w := newMishaps(t).with(watch, isolation()+"='READ-COMMITTED'") // needs no second connection
	w.pool.SetMaxOpenConns(1)
	write := func(tx *sql.Tx) error {
		_, err := tx.Exec("-- name: Write :exec\nINSERT INTO effect VALUES (1, 1)")
		return err
	}
	transact := func() { w.must(w.store.Transact(t.Context(), write)) }
	batch := func() {
		_, err := w.batch(newIDs(10), nil, func(tx *sql.Tx, _ int) { w.must(write(tx)) })
		w.must(err)
	}
	batch()
	// SHOW STATUS is not plain, so the first transaction after it has the two SETs.
	once := w.statementsOf(transact)
	w.equal("a further Transact", w.statementsOf(func() { transact(); transact() })-once, 3)
	want := map[mysqlenv.Flavour]int{mysqlenv.MySQL: 7, mysqlenv.MariaDB: 4}[mysqlenv.Default()]
	w.equal("a batch, apart from its handlers", w.statementsOf(batch)-10, want)
}

func TestWatchedTransactRestoresASessionThatOthersHaveChanged(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with(watch)
	w.pool.SetMaxOpenConns(1)
	session := func() string {
		return w.list("CONCAT_WS(' ', @@wait_timeout, IS_USED_LOCK(DATABASE()), @@"+isolation()+")",
			"DUAL")
	}
	w.must(w.store.Transact(t.Context(), succeed))
	want := session()
	for _, statement := range []string{
		"SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET wait_timeout = 99",
		"select get_lock(DATABASE(), 0)",
	} {
		w.exec(statement)
		w.must(w.store.Transact(t.Context(), succeed))
		w.equal("after "+statement, session(), want)
		w.must(w.store.Transact(t.Context(), func(tx *sql.Tx) error {
			_, err := tx.Exec(statement)
			return err
		}))
		w.equal("after a transaction with "+statement, session(), want)
	}
}

func TestWatchedConsumerRestoresWhatAFunctionHasChanged(t *testing.T) {
	t.Parallel()
	w := newWorld(t).with(watch, isolation()+"='READ-COMMITTED'") // needs no second connection
	w.pool.SetMaxOpenConns(1)
	w.exec(`CREATE FUNCTION meddle() RETURNS INT DETERMINISTIC BEGIN
		SET SESSION time_zone = '+03:00', foreign_key_checks = 0, sql_mode = 'ANSI';
		RETURN GET_LOCK(DATABASE(), 0);
	END`)
	session := func() string {
		return w.list("CONCAT_WS(' ', @@time_zone, @@foreign_key_checks, @@sql_mode, "+
			"@@wait_timeout, @@autocommit, IS_USED_LOCK(DATABASE()))", "DUAL")
	}
	want := session()

	outcome := w.deliver(newIDs(1)[0], func(tx *sql.Tx) error {
		_, err := tx.Exec("SELECT meddle()")
		return err
	})
	w.equal("outcome", outcome, inbox.OutcomeApplied)
	w.equal("session", session(), want)
}

func TestWatchedBatchSkipsEventsThatAreHandledLockedOrHeld(t *testing.T) {
	t.Parallel()
	ordinary := newWorld(t)
	w, ids, holds := ordinary.with(watch), newIDs(5), newIDs(2)
	w.equal("handled", ordinary.deliver(ids[1], succeed), inbox.OutcomeApplied)
	w.must(ordinary.handle(func(tx *sql.Tx) error {
		_, err := parts.Of(ordinary.store).Inbox.LockHold(t.Context(), tx,
			consumerstore.Hold{Consumer: "books", ID: holds[0], Key: "a"})
		return err
	}))
	var called []int
	w.equal("locked", ordinary.deliver(ids[2], func(*sql.Tx) (err error) {
		called, err = w.batch(append(ids, ids[3]), holds, func(*sql.Tx, int) {
			elsewhere, err := ordinary.batch(ids[3:], nil, func(*sql.Tx, int) {})
			w.must(err)
			w.equal("called on an ordinary pool meanwhile", elsewhere, "[]")
		})
		return err
	}), inbox.OutcomeApplied)
	w.equal("called", called, "[3 4]")
	w.equal("claims", w.count("inbox"), 4)
}

func TestWatchedBatchTakesTheLocksOfAPrefixedStore(t *testing.T) {
	t.Parallel()
	w, ctx := worldIn(t, mysqlenv.New(t), "personal"), t.Context()
	ordinary, watched := prefixed.NewStore(w.pool), prefixed.NewStore(w.with(watch).pool)
	claim := consumerstore.ClaimParams{Consumer: "books", Event: newIDs(1)[0]}
	claimElsewhere := func() (r consumerstore.ClaimResult) {
		_, err := ordinary.InTx(ctx,
			inboxstore.InTxParams[*sql.Tx]{Run: func(tx *sql.Tx) (err error) {
				r, err = parts.Of(ordinary).Inbox.Claim(ctx, tx, claim)
				return err
			}})
		w.must(err)
		return r
	}
	_, err := watched.InTx(ctx, inboxstore.InTxParams[*sql.Tx]{
		Options: storage.TxOptions{Owner: "books"},
		Run: func(tx *sql.Tx) error {
			p := consumerstore.BeginBatchParams{Consumer: "books"}
			p.Events = append(p.Events, claim.Event)
			b, err := parts.Of(watched).Inbox.BeginBatch(ctx, tx, p)
			w.must(err)
			w.equal("during the batch", claimElsewhere().Claim, consumerstore.ClaimInFlight)
			_, err = b.Next(ctx, claim)
			return err
		},
	})
	w.must(err)
	w.equal("after the batch", claimElsewhere().Claim, consumerstore.ClaimDuplicate)
}

func TestWatchedBatchFailsIfAClaimAppearsWithoutItsLock(t *testing.T) {
	t.Parallel()
	ordinary, ids := newMishaps(t), newIDs(2)
	_, err := ordinary.with(watch).batch(ids, nil, func(tx *sql.Tx, n int) {
		_, _ = tx.Exec("INSERT INTO effect VALUES (?, 0)", n)
		ordinary.exec("INSERT IGNORE INTO inbox (consumer, event_id) VALUES ('books', ?)",
			ids[1][:])
	})
	ordinary.fails(err, "Error 1062")
	ordinary.equal("effects", ordinary.count("effect"), 0)
}

// The deadlock arrives while database/sql closes the rows, after the store's own check.
func TestWatchedTransactFailsAfterADeadlockInUnclosedRows(t *testing.T) {
	t.Parallel()
	w := newMishaps(t)
	ordinary, own := w.pool, w.with(watch)
	other, err := ordinary.Begin()
	w.must(err)
	_, err = other.Exec("UPDATE weight SET n = n + 1")
	w.must(err)
	_, err = other.Exec("UPDATE locks SET n = 1 WHERE id = 50")
	w.must(err)
	done := make(chan error, 1)
	err = own.store.Transact(t.Context(), func(tx *sql.Tx) error {
		_, err := tx.Exec("INSERT INTO effect VALUES (0, 0)")
		w.must(err)
		_, err = tx.Query("SELECT id, REPEAT('x', 100000) FROM locks WHERE id <= 50 FOR UPDATE")
		go func() {
			_, err := other.Exec("UPDATE locks SET n = 1 WHERE id = 0")
			done <- errors.Join(err, other.Rollback())
		}()
		return err
	})
	w.must(<-done)
	w.fails(err, "Error 1213")
	w.equal("effects", w.count("effect"), 0)
}

// describe returns the types and the values of a query's result.
func describe(tx *sql.Tx, query string, args ...any) (text string) {
	rows, err := tx.Query(query, args...)
	if err != nil {
		return err.Error()
	}
	defer rows.Close()
	for more := true; more; more = rows.NextResultSet() {
		types, _ := rows.ColumnTypes()
		values := make([]any, len(types))
		for _, c := range types {
			text += fmt.Sprintf("%+v ", *c)
		}
		for rows.Next() {
			for i := range values {
				values[i] = new(any)
			}
			text += fmt.Sprint(rows.Scan(values...))
			for _, v := range values {
				text += fmt.Sprintf(" %#v", *v.(*any))
			}
		}
	}
	return text
}

func TestWatchedPoolChangesNoArgumentOrResult(t *testing.T) {
	t.Parallel()
	w := newMishaps(t)
	const (
		warns  = "INSERT IGNORE INTO locks (id) VALUES (0)"
		fails  = "INSERT INTO locks (id) VALUES (0)"
		writes = "INSERT INTO effect VALUES (1, 1), (2, 2)"
	)
	for _, statements := range [][]string{
		{"SELECT ?, ?, ?, CAST(0.1234567 AS FLOAT), JSON_SET('{}', '$.a', ?), 1.50, ?"},
		{"SELECT @@autocommit"}, {"SELECT 1; SELECT 'two'"},
		{warns, "SHOW WARNINGS"}, {warns, "show count(*) warnings"}, {fails, "SHOW ERRORS"},
		{fails, "SELECT @@error_count"}, {fails, "SELECT ROW_COUNT()"},
		{fails, "GET DIAGNOSTICS CONDITION 1 @n = MYSQL_ERRNO", "SELECT @n"},
		{writes, "SELECT ROW_COUNT(), 1"}, {writes, "SET @n = ROW_COUNT()", "SELECT @n"},
		{writes, "SET @n = GREATEST(0, ROW_COUNT())", "SELECT @n"},
		{writes, "/** comment */ SELECT ROW_COUNT()"},
	} {
		result := func(options ...string) (text string) {
			own := w.with(append(options, "multiStatements=true", "parseTime=true")...)
			defer own.pool.Close()
			_, err := own.batch(newIDs(1), nil, func(tx *sql.Tx, _ int) {
				for _, s := range statements {
					args := []any{uint64(1 << 63), time.Unix(1, 0), nil, []byte("b"), float32(0.1)}
					text += describe(tx, s, args[:strings.Count(s, "?")]...)
				}
			})
			w.must(err)
			return text
		}
		w.equal(fmt.Sprint(statements), result(watch), result())
	}
}

// traced imitates the connections of an instrumenting driver, which has only the Raw method in
// common with the store.
type traced struct{ driver.Connector }

type tracedConn struct{ contextConn }

type contextConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

func (c tracedConn) Raw() driver.Conn { return c.contextConn }

func (c traced) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return tracedConn{conn.(contextConn)}, nil
}

func TestVerifyReportsWhetherConnectionsAreWatched(t *testing.T) {
	w := newWorld(t)
	t.Setenv("WATCHED_URL", w.database.DSN)
	byLogin, err := mysqllogin.Config{Variable: "WATCHED_URL"}.WatchedDB()
	w.must(err)
	connector, err := gomysql.MySQLDriver{}.OpenConnector(w.database.DSN)
	w.must(err)
	for pool, want := range map[*sql.DB]string{
		sql.OpenDB(connector): "ordinary", byLogin: "watched",
		sql.OpenDB(innodb.Watch(traced{connector})): "watched",
		sql.OpenDB(traced{innodb.Watch(connector)}): "watched",
	} {
		var out strings.Builder
		store := events.NewStore(pool)
		operate.Run(t.Context(), servicetest.OnStore(store),
			operate.Process{Args: []string{"verify"}, Stdout: &out, Stderr: &out})
		line := "ok       " + want + " connections\n"
		w.equal(out.String(), strings.Contains(out.String(), line), true)
		w.must(store.Transact(t.Context(), succeed))
		w.must(pool.Close())
	}
}

func TestRollbackAfterADeadlockIsNotMistakenForACommit(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"interpolateParams=false", watch} {
		ordinary := newMishaps(t)
		w := ordinary.with(option)
		w.deliver(newIDs(1)[0], func(tx *sql.Tx) error { // which makes consumers read the counters
			_, err := tx.Exec("ROLLBACK")
			return err
		})
		run := func(tx *sql.Tx) (err error) {
			deadlocksIn("", func(tx *sql.Tx, id int) {
				_, err = tx.Exec("UPDATE locks SET n = n + 1 WHERE id = ?", id)
			}).do(careless{ordinary, tx, new(int)})
			return errors.Join(err, tx.Rollback())
		}
		_, err := w.store.InTx(t.Context(),
			inboxstore.InTxParams[*sql.Tx]{Run: run, Options: storage.TxOptions{Owner: "books"}})
		isConflict := err != nil && !errors.Is(err, inbox.ErrTxEnded)
		w.equal(fmt.Sprint(option, ": ", err), isConflict, true)
	}
}
