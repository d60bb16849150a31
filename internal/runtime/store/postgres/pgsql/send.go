package pgsql

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/silence"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
)

// Statement is SQL with arguments of the types that sqlc uses for pgx.
type Statement struct {
	SQL   string
	Args  []any
	Query bool // return rows instead of counting them
}

// Result is the outcome of a Statement. Pass its rows to Scan.
type Result struct {
	Rows     [][]any
	Affected int64
}

// Run runs a statement in tx.
func Run(ctx context.Context, tx *sql.Tx, s Statement) (Result, error) {
	s.Args = convert.Map(s.Args, encode)
	r, err := run(ctx, tx, s)
	return r, withContext(ctx, err)
}

type executor interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

func run(ctx context.Context, on executor, s Statement) (r Result, err error) {
	if !s.Query {
		result, err := on.ExecContext(ctx, s.SQL, s.Args...)
		if err == nil {
			r.Affected, err = result.RowsAffected()
		}
		return r, err
	}
	rows, err := on.QueryContext(ctx, s.SQL, s.Args...)
	if err != nil {
		return r, err
	}
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	dest := make([]any, len(columns))
	for err == nil && rows.Next() {
		row := make([]any, len(columns))
		for i := range row {
			dest[i] = &row[i]
		}
		err = rows.Scan(dest...)
		r.Rows = append(r.Rows, row)
	}
	return r, cmp.Or(err, rows.Err())
}

// sendIdle limits how long a process that freezes during Send keeps its locks.
const sendIdle = 5 * time.Second

// Send runs setup and then statements in one transaction, for drivers that have no batches. Setup
// shares a round trip with BEGIN. Send returns when ctx ends, even if the driver is still waiting
// for a silent server, as lib/pq does.
func (c *Conn) Send(ctx context.Context, setup []string, statements []Statement) ([]Result, error) {
	begin := strings.Join(append([]string{"BEGIN"}, setup...), "\n;")
	all := []Statement{{SQL: LimitIdle(begin+"\n", sendIdle)}}
	for _, s := range statements {
		all = append(all, Statement{s.SQL, convert.Map(s.Args, encode), s.Query})
	}
	all = append(all, Statement{SQL: "COMMIT"})

	results, err := c.sendEach(ctx, all)
	if err != nil {
		return nil, err
	}
	return results[1 : len(all)-1], nil
}

// sendEach runs statements in turn, and returns at the latest when ctx ends.
func (c *Conn) sendEach(ctx context.Context, all []Statement) ([]Result, error) {
	if c.endRaw(); c.lost {
		return nil, driver.ErrBadConn
	}
	began := time.Now()
	results, done := make([]Result, len(all)), make(chan error, 1)
	go func() { done <- runAll(ctx, c.conn, all, results) }()
	select {
	case err := <-done:
		return results, cmp.Or(withContext(ctx, err), handlertx.DoubtIfEnded(ctx))
	case <-ctx.Done():
		c.lost = true
		stop := c.link.CutAfter(ctx)
		go func() {
			<-done
			stop()
			sqlconn.Discard(c.conn)
		}()
		if silence.IsSuspect(ctx, began) {
			c.db.dropIdle()
		}
		return nil, ctx.Err()
	}
}

func runAll(ctx context.Context, conn *sql.Conn, all []Statement, results []Result) (err error) {
	for i, s := range all {
		if err = ctx.Err(); err == nil {
			results[i], err = run(ctx, conn, s)
		}
		if err != nil {
			if _, failed := conn.ExecContext(ctx, "ROLLBACK"); failed != nil {
				sqlconn.Discard(conn)
			}
			return err
		}
	}
	return nil
}

// LimitIdle appends a statement that makes PostgreSQL end the transaction if it is idle for d.
func LimitIdle(statements string, d time.Duration) string {
	return statements + "; " + handlertx.LimitIdle(max(d, time.Second))
}
