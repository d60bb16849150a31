package postgres

import (
	"context"
	"database/sql"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgxtx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
)

// probeOn returns the probe of one connection. Closing a silent one can take long.
func (s *engine) probeOn(conn sender, closeConn func()) fault.Probe {
	db := s.queriesOn(planned{conn, queries.PlanRead})
	read := func(ctx context.Context) error {
		_, err := db.SchemaVersions(ctx)
		return err
	}
	return fault.Probe{Read: read, Close: func() { go closeConn() }}
}

// openProbe implements fault.Judge.Connect.
func (p *pgxPool) openProbe(ctx context.Context) (fault.Probe, error) {
	ctx = env.BeyondBudget(ctx)
	extra, err := pgxtx.ExtraPool(ctx, p.Pool, 0)
	if err != nil {
		return fault.Probe{}, err
	}
	conn, err := extra.Acquire(ctx)
	if err != nil {
		go extra.Close() // it may wait for the attempt to connect
		return fault.Probe{}, err
	}
	return p.s.probeOn(conn, func() { conn.Release(); extra.Close() }), nil
}

// openProbe implements fault.Judge.Connect for the store's pool.
func (p *sqlPool) openProbe(ctx context.Context, pool *sql.DB) (fault.Probe, error) {
	extra, err := sqlconn.OpenExtra(pool)
	if err != nil {
		return fault.Probe{}, err
	}
	db := pgsql.New(extra, identify)
	conn, err := db.Acquire(ctx)
	if err != nil {
		_ = extra.Close()
		return fault.Probe{}, err
	}
	closeConn := func() { conn.Release(); _ = extra.Close() }
	return p.s.probeOn(sqlSender{DB: db, reserved: conn}, closeConn), nil
}
