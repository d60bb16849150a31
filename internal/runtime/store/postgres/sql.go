package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/overflow"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// sqlPool implements pool and driver for database/sql.
type sqlPool struct {
	sqlSender
	s         *Store
	listenURL string
}

// NewSQL returns the store of a catalogue in the database of pool. Consumers is the number of the
// catalogue's consumers.
func NewSQL(c *Catalogue, pool *sql.DB, consumers int) *Outbox[*sql.Tx] {
	p := new(sqlPool)
	s := p.newStore(c)
	adapter.Describe(&s.doorbell, engineName, pool, c.settings.Service)
	p.DB = pgsql.New(pool, func(driverConn any) any {
		if conn := native(driverConn); conn != nil {
			return conn
		}
		return nil
	})
	p.HasSchema = c.settings.Names.Schema != ""
	p.SetBarrier(&s.doorbell)
	if c.settings.HasHandlers() {
		p.Share(c.settings.CountOwners(consumers))
	}
	s.planQueries()
	return s
}

// DetachedSQL returns a store without a pool, for the enqueue methods of a handler's transaction.
func DetachedSQL(c *Catalogue) *Outbox[*sql.Tx] { return new(sqlPool).newStore(c) }

func (p *sqlPool) newStore(c *Catalogue) *Outbox[*sql.Tx] {
	p.s = &Store{catalogue: c, pool: p}
	return &Outbox[*sql.Tx]{Store: p.s, driver: p}
}

// SetListenURL makes a store's listeners open their own connections.
func SetListenURL(s *Outbox[*sql.Tx], url string) { s.pool.(*sqlPool).listenURL = url }

func (p *sqlPool) direct() outboxdb.DBTX   { return planned{sender: p} }
func (p *sqlPool) countConnections() int64 { return p.Connections() }
func (p *sqlPool) reset()                  { p.Reset() }
func (p *sqlPool) isBusy() bool            { return p.Busy() }
func (p *sqlPool) hasSpare() bool          { return p.Spare() }

func (*sqlPool) asTx(untyped any) (transaction, error) {
	if _, ok := untyped.(*sql.Tx); !ok {
		return nil, fmt.Errorf("%T is not a *sql.Tx", untyped)
	}
	return untyped, nil
}

func (*sqlPool) connOf(tx transaction) outboxdb.DBTX { return sqlTx{tx.(*sql.Tx)} }

// connect opens a connection of the listener's own, or pins one in the pool.
func (p *sqlPool) connect(ctx context.Context, l *listener) (err error) {
	if p.listenURL != "" {
		l.conn, err = pgx.Connect(ctx, p.listenURL)
		return err
	}

	pinned, err := p.PinListener(ctx)
	if err != nil {
		return err
	}
	l.conn, l.release = native(pinned.Raw()), pinned.Release
	if l.conn == nil {
		return pgsql.ErrCannotListen
	}
	return nil
}

func (p *sqlPool) transactAt(
	ctx context.Context, level sql.IsolationLevel, f func(*sql.Tx) error,
) error {
	return p.TransactAt(ctx, level, f)
}

func (*sqlPool) control(ctx context.Context, tx *sql.Tx, statement string) error {
	return adapter.Control(ctx, tx, statement)
}

func (*sqlPool) levelOf(ctx context.Context, tx *sql.Tx) (string, error) {
	return pgsql.LevelOf(ctx, tx)
}

func (p *sqlPool) inTx(ctx context.Context, params inboxstore.InTxParams[*sql.Tx]) error {
	return p.InTx(ctx, params)
}

func (*sqlPool) insertTogether(context.Context, transaction, []storage.Row) (bool, error) {
	return false, nil
}

func (*sqlPool) claimStored(
	context.Context, transaction, inboxstore.ClaimParams,
) (*inboxstore.DeadMessage, error) {
	return nil, nil
}

func (p *sqlPool) beginBatch(
	ctx context.Context, tx transaction, params inboxstore.BeginBatchParams,
) (inboxstore.BeginBatchResult, error) {
	db := p.s.queriesIn(tx)
	reset, err := p.BeginBatch(ctx, tx.(*sql.Tx), params.Settings)
	next := func(ctx context.Context, claim inboxstore.ClaimParams) (bool, error) {
		if err := reset(ctx); err != nil {
			return false, err
		}
		if claim.Hold != (outbox.ID{}) {
			return p.s.claimUnheld(ctx, db, claim)
		}
		n, err := db.ClaimFresh(ctx, p.s.freshClaim(claim))
		return n == 1, err
	}
	return inboxstore.BeginBatchResult{Next: next}, err
}

func (p *sqlPool) claimKey(ctx context.Context, params keystore.ClaimParams[*sql.Tx]) error {
	return p.Request(ctx, params.Options, func(tx *sql.Tx, strict bool) error {
		c := keystore.Claim[*sql.Tx]{Tx: tx}
		if err := p.lockKey(ctx, &c, params, strict); err != nil {
			return p.s.failed("lock the key", err)
		}
		return params.Run(c)
	})
}

func (p *sqlPool) lockKey(
	ctx context.Context, c *keystore.Claim[*sql.Tx], params keystore.ClaimParams[*sql.Tx],
	strict bool,
) error {
	db := p.s.queriesIn(c.Tx)
	lock, err := db.LockKey(ctx, outboxdb.LockKeyParams{
		ID: params.ID, IdleMs: fmt.Sprint(min(params.Idle.Milliseconds(), math.MaxInt32)),
	})
	if err != nil {
		return err
	}
	var fresh int64
	c.Locked = lock.Locked
	if c.Locked && strict {
		err = pgsql.Tentatively(ctx, c.Tx,
			func() (err error) { fresh, err = db.ProbeKey(ctx, params.ID); return err })
	}
	if err == nil && fresh == 0 {
		c.Record, err = p.s.keyRecord(db.ReadKey(ctx, params.ID))
	}
	if err != nil {
		return err
	}
	c.DeleteExpired = func() error { return db.DeleteExpiredKey(ctx, params.ID) }
	return p.BeginRequest(ctx, c, pgsql.Key{
		RestorePlanner: outboxdb.RestoreKeyPlanner,
		Insert: func(r keystore.Record) error {
			_, err := db.InsertKey(ctx, outboxdb.InsertKeyParams{
				ID: params.ID, Endpoint: params.Endpoint, Fingerprint: r.Fingerprint,
				Response: r.Response,
				TtlUs:    params.TTL.Microseconds(),
			})
			return err
		},
	})
}

func (p *sqlPool) transactJobs(
	ctx context.Context, idle time.Duration, f func(jobstore.Statements) error,
) error {
	return p.Transact(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, adapter.LimitIdle(outboxdb.PlanRead, idle)); err != nil {
			return err
		}
		return f(p.s.jobsIn(sqlTx{tx}))
	})
}

func (p *sqlPool) reserveForJobs(ctx context.Context) (jobstore.Reserved, error) {
	return p.Reserve(ctx, func(c *pgsql.Conn) jobstore.Statements {
		return p.s.jobsIn(planned{sqlSender{DB: p.DB, reserved: c}, outboxdb.PlanRead})
	})
}

func (p *sqlPool) runJob(ctx context.Context, h jobstore.Handler) error {
	return p.RunJob(ctx, h, pgsql.Job{
		Statements: func(tx *sql.Tx) jobstore.Statements { return p.s.jobsIn(sqlTx{tx}) },
	})
}

func (p *sqlPool) openOverflow() (overflow.Pool, error) {
	return p.OpenOverflow(func(db *pgsql.DB) jobstore.Statements {
		return p.s.jobsIn(planned{sqlSender{DB: db}, outboxdb.PlanRead})
	})
}
