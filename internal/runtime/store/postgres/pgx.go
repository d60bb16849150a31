package postgres

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/overflow"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgxtx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// pgxPool implements pool and driver for pgx.
type pgxPool struct {
	*pgxpool.Pool
	s            *Store
	transactions func() *pgxtx.Pool
	handlers     *pgxtx.Pool
	inbox        pgxtx.Inbox
	keys         pgxtx.Keys
}

// NewPgx returns the store of a catalogue in the database of pool. Consumers is the number of the
// catalogue's consumers.
func NewPgx(c *Catalogue, pool *pgxpool.Pool, consumers int) *Outbox[pgx.Tx] {
	p := &pgxPool{Pool: pool}
	s := p.newStore(c)
	adapter.Describe(&s.doorbell, engineName, pool, c.settings.Service)
	pgxtx.SetBarrier(&s.doorbell, pool)
	s.planQueries()

	p.transactions = sync.OnceValue(func() *pgxtx.Pool { return pgxtx.New(pool, 0) })
	if c.settings.HasHandlers() {
		p.handlers = pgxtx.New(pool, c.settings.CountOwners(consumers))
	}
	if c.settings.HasConsumers {
		p.inbox = inboxStatements(c)
	}
	if c.sql.Has(tables.Idempotency) {
		p.keys = keyStatements(c)
	}
	return s
}

// DetachedPgx returns a store without a pool, for the enqueue methods of a handler's transaction.
func DetachedPgx(c *Catalogue) *Outbox[pgx.Tx] { return new(pgxPool).newStore(c) }

func (p *pgxPool) newStore(c *Catalogue) *Outbox[pgx.Tx] {
	p.s = &Store{catalogue: c, pool: p}
	return &Outbox[pgx.Tx]{Store: p.s, driver: p}
}

func (p *pgxPool) direct() outboxdb.DBTX   { return p.Pool }
func (p *pgxPool) countConnections() int64 { return p.Stat().NewConnsCount() }
func (p *pgxPool) reset()                  { p.Reset() }
func (p *pgxPool) isBusy() bool            { return p.handlers.Busy() }

func (*pgxPool) asTx(untyped any) (transaction, error) {
	if _, ok := untyped.(pgx.Tx); !ok {
		return nil, fmt.Errorf("%T is not a pgx.Tx", untyped)
	}
	return untyped, nil
}

func (*pgxPool) connOf(tx transaction) outboxdb.DBTX { return tx.(pgx.Tx) }

// connect takes a connection out of the pool.
func (p *pgxPool) connect(ctx context.Context, l *listener) error {
	conn, err := p.Acquire(ctx)
	if err != nil {
		return err
	}
	l.conn = conn.Hijack()
	return nil
}

func (p *pgxPool) transactAt(
	ctx context.Context, level sql.IsolationLevel, f func(pgx.Tx) error,
) error {
	return p.transactions().TransactAt(ctx, level, f)
}

func (*pgxPool) control(ctx context.Context, tx pgx.Tx, statement string) error {
	return pgxtx.Control(ctx, tx, statement)
}

func (*pgxPool) levelOf(ctx context.Context, tx pgx.Tx) (string, error) {
	return pgxtx.LevelOf(ctx, tx)
}

func (p *pgxPool) inTx(ctx context.Context, params inboxstore.InTxParams[pgx.Tx]) error {
	return p.handlers.InTx(ctx, params)
}

func (p *pgxPool) claimKey(ctx context.Context, params keystore.ClaimParams[pgx.Tx]) error {
	return p.handlers.ClaimKey(ctx, params, p.keys)
}

func (p *pgxPool) beginBatch(
	ctx context.Context, tx transaction, params inboxstore.BeginBatchParams,
) (inboxstore.BeginBatchResult, error) {
	return p.handlers.BeginBatch(ctx, tx.(pgx.Tx), params, p.inbox)
}

func (p *pgxPool) claimStored(
	ctx context.Context, tx transaction, claim inboxstore.ClaimParams,
) (*inboxstore.DeadMessage, error) {
	if err := p.s.checkRegularly(ctx, p.s.queriesIn(tx)); err != nil {
		return nil, err
	}

	var batch pgx.Batch
	batch.Queue(p.inbox.ClaimFresh, claim.Consumer, toID(claim.Event), p.s.settings.Service)
	batch.Queue(p.s.sql.ReadMessageState, claim.Stored)
	results := tx.(pgx.Tx).SendBatch(ctx, &batch)

	tag, claimErr := results.Exec()
	var state inboxstore.DeadMessage
	err := results.QueryRow().Scan(&state.Number, &state.Blocking, &state.Replays)
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	if err := cmp.Or(claimErr, err, results.Close()); err != nil || tag.RowsAffected() == 0 {
		return nil, err
	}
	return &state, nil
}

func (p *pgxPool) transactJobs(
	ctx context.Context, idle time.Duration, f func(jobstore.Statements) error,
) error {
	begin := adapter.LimitIdle("BEGIN ISOLATION LEVEL READ COMMITTED;\n"+outboxdb.PlanRead, idle)
	return pgx.BeginTxFunc(ctx, p.Pool, pgx.TxOptions{BeginQuery: begin},
		func(tx pgx.Tx) error { return f(p.s.jobsIn(tx)) })
}

func (p *pgxPool) reserveForJobs(ctx context.Context) (jobstore.Reserved, error) {
	extra, err := pgxtx.ExtraPool(context.WithoutCancel(ctx), p.Pool, 1)
	q := p.s.jobsIn(planned{extra, outboxdb.PlanRead})
	run := func(_ context.Context, f func(jobstore.Statements) error) error { return f(q) }
	return jobstore.Reserved{Run: run, Close: extra.Close}, err
}

func (p *pgxPool) runJob(ctx context.Context, h jobstore.Handler) error {
	return p.handlers.RunJob(ctx, h, p.s.sql.CompleteJob,
		func(tx pgx.Tx) jobstore.Statements { return p.s.jobsIn(tx) })
}

func (p *pgxPool) hasSpare() bool {
	if p.Pool == nil {
		return false
	}
	stat := p.Stat()
	return stat.AcquiredConns() < stat.MaxConns()
}

func (p *pgxPool) openOverflow() (overflow.Pool, error) {
	if p.Pool == nil {
		return overflow.Pool{}, storage.ErrUnsupported
	}
	extra, err := pgxtx.ExtraPool(context.Background(), p.Pool, 0)
	q := p.s.jobsIn(planned{extra, outboxdb.PlanRead})
	return overflow.Pool{Statements: q, Close: extra.Close}, err
}
