// Package migrator applies the migrations of a store whose catalogue names no migration tool. It
// imports no driver.
//
// Each step ends by recording its version in outbox_schema, so no other history is kept. A step
// runs in its own transaction, under a lock that the server releases if the process dies. MySQL
// commits each statement separately, so its steps are written to be repeated.
package migrator

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Plan describes a store's tables and the steps that create them.
type Plan struct {
	Engine, Schema, Prefix string // from the catalogue's database section
	Needs                  eventstore.Schema
	Steps                  []Step // in the order of application
}

// Step takes a feature's tables to a version.
type Step struct {
	Feature string
	Version int
	SQL     string
}

const (
	lockPause      = 50 * time.Millisecond
	releaseTimeout = 10 * time.Second
)

var errBusy = errors.New("another process is migrating the database")

// Apply runs the steps that the database lacks. It waits for other callers until ctx ends.
func (p Plan) Apply(ctx context.Context, db *sql.DB) error {
	for {
		done, err := p.applyNext(ctx, db)
		// Polling holds no connection while it waits, and is not ended by the server's timeouts.
		if p.isBusy(err) {
			select {
			case <-time.After(lockPause):
				continue
			case <-ctx.Done():
				err = fmt.Errorf("%w: %w", err, ctx.Err())
			}
		}
		if err != nil {
			return fmt.Errorf("outbox: migrate: %w", err)
		}
		if done {
			return nil
		}
	}
}

func (p Plan) isBusy(err error) bool {
	return errors.Is(err, errBusy) ||
		p.Engine == "sqlite" && err != nil && strings.Contains(err.Error(), " is locked")
}

// applyNext runs the first missing step, or reports that there is none.
func (p Plan) applyNext(ctx context.Context, db *sql.DB) (done bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	// A replica whose tables are current takes no lock, so a newer release cannot delay its start.
	if step, err := p.next(ctx, conn); step == nil {
		return true, err
	}
	e, committed := engines[p.Engine], false
	defer func() {
		if !committed {
			release(ctx, conn, "ROLLBACK")
		}
		if e.unlock != "" {
			release(ctx, conn, e.unlock)
		}
	}()
	if err := p.lock(ctx, conn); err != nil {
		return false, err
	}
	step, err := p.next(ctx, conn)
	if step == nil {
		return true, err
	}
	script, err := p.scriptOf(ctx, conn, step)
	if err != nil {
		return false, err
	}
	for _, statement := range append(e.statements(script), "COMMIT") {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return false, fmt.Errorf("%s_%d: %w", step.Feature, step.Version, err)
		}
	}
	committed = true
	return false, nil
}

var createSchema = regexp.MustCompile(`(?m)^CREATE SCHEMA IF NOT EXISTS .*;$`)

// scriptOf returns a step's SQL, without the creation of a schema that exists. Despite IF NOT
// EXISTS, PostgreSQL would demand the right to create schemas.
func (p Plan) scriptOf(ctx context.Context, conn *sql.Conn, step *Step) (string, error) {
	if !createSchema.MatchString(step.SQL) {
		return step.SQL, nil
	}
	const query = "SELECT EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname::text = $1)"
	var exists bool
	if err := conn.QueryRowContext(ctx, query, p.Schema).Scan(&exists); err != nil || !exists {
		return step.SQL, err
	}
	return createSchema.ReplaceAllString(step.SQL, ""), nil
}

// lock begins a transaction that no other migration of these tables overlaps.
func (p Plan) lock(ctx context.Context, conn *sql.Conn) error {
	e := engines[p.Engine]
	if _, err := conn.ExecContext(ctx, e.begin); err != nil || e.tryLock == "" {
		return err
	}
	if limit := env.From(ctx).LockTimeout; limit > 0 && p.Engine == "postgresql" {
		set := fmt.Sprint("SET LOCAL lock_timeout = ", max(1, limit.Milliseconds()))
		if _, err := conn.ExecContext(ctx, set); err != nil {
			return err
		}
	}
	var locked bool
	err := conn.QueryRowContext(ctx, e.tryLock, p.args()...).Scan(&locked)
	if err == nil && !locked {
		return errBusy
	}
	return err
}

// release runs a statement that frees locks. If that fails, it closes the connection to free them.
func release(ctx context.Context, conn *sql.Conn, statement string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, err := conn.ExecContext(ctx, statement)
	// Closing a sound SQLite connection would lose an in-memory database.
	if err != nil && !strings.Contains(err.Error(), "no transaction is active") {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	}
}

// next returns the first missing step. It returns nil if there is none, or with an error.
func (p Plan) next(ctx context.Context, conn *sql.Conn) (*Step, error) {
	found, err := p.versions(ctx, conn)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(p.Steps, func(s Step) bool {
		return !slices.ContainsFunc(found, func(v eventstore.SchemaVersion) bool {
			return v.Feature == s.Feature && v.Version >= s.Version
		})
	})
	if at != 0 {
		if err := p.checkOwner(ctx, conn); err != nil {
			return nil, err
		}
	}
	copiedWithoutRows := at == 0 && found != nil && !engines[p.Engine].commitsEach
	if at < 0 || copiedWithoutRows {
		return nil, p.Needs.Check(found)
	}
	return &p.Steps[at], nil
}

func (p Plan) checkOwner(ctx context.Context, conn *sql.Conn) error {
	var owner string
	err := conn.QueryRowContext(ctx, "SELECT service FROM "+p.table("outbox_meta")).Scan(&owner)
	if err != nil {
		return fmt.Errorf("read outbox_meta: %w", err)
	}
	return eventstore.CheckOwner(owner, p.Needs.Service)
}

// versions returns the rows of outbox_schema, or nil if that table does not exist.
func (p Plan) versions(ctx context.Context, conn *sql.Conn) ([]eventstore.SchemaVersion, error) {
	var tables int
	row := conn.QueryRowContext(ctx, engines[p.Engine].count, p.args(p.Prefix+"outbox_schema")...)
	if err := row.Scan(&tables); err != nil || tables == 0 {
		return nil, err
	}
	rows, err := conn.QueryContext(ctx,
		"SELECT feature, version, min_compatible FROM "+p.table("outbox_schema"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	found := []eventstore.SchemaVersion{}
	for rows.Next() {
		var v eventstore.SchemaVersion
		if err := rows.Scan(&v.Feature, &v.Version, &v.MinCompatible); err != nil {
			return nil, err
		}
		found = append(found, v)
	}
	return found, rows.Err()
}

// args returns the arguments of one of the engine's statements.
func (p Plan) args(first ...any) []any {
	if p.Engine == "postgresql" {
		return append(first, p.Schema)
	}
	return first
}

func (p Plan) table(name string) string {
	e := engines[p.Engine]
	if p.Schema == "" {
		return e.quoted(p.Prefix + name)
	}
	return e.quoted(p.Schema) + "." + e.quoted(p.Prefix+name)
}
