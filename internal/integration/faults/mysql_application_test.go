//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"regexp"
	"strings"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/login/mysqllogin"
)

const onMySQL = "MySQL"

func init() { applications[onMySQL] = connectMySQL }

type mysqlTx struct {
	*sql.Tx
	store *events.Store
	cause *events.WitnessTx // nil in a producer
}

// connectMySQL watches the pool unless it interpolates, so that each role has both kinds of pool.
func connectMySQL(_ context.Context, dsn string) (application, error) {
	login := mysqllogin.Config{Variable: envDatabase}
	open := login.WatchedDB
	if strings.Contains(dsn, "interpolateParams=true") {
		open = login.DB
	}
	pool, err := open()
	if err != nil {
		return application{}, err
	}
	pool.SetMaxOpenConns(8)
	pool.SetMaxIdleConns(8)
	store := events.NewStore(pool)
	return application{
		store: store, close: func() { _ = pool.Close() },
		witness: events.NewWitness(store, mysqlTx{store: store}).Configure(batched),
		transact: func(ctx context.Context, f func(tx transaction) error) error {
			tx, err := pool.BeginTx(ctx, nil) // REPEATABLE READ, as in most services
			if err != nil {
				return err
			}
			defer tx.Rollback()
			if err := f(mysqlTx{Tx: tx, store: store}); err != nil {
				return err
			}
			return tx.Commit()
		},
	}, nil
}

var placeholder = regexp.MustCompile(`\$\d`)

func (tx mysqlTx) exec(ctx context.Context, query string, args ...any) error {
	_, err := tx.ExecContext(ctx, placeholder.ReplaceAllString(query, "?"), args...)
	return err
}

func (tx mysqlTx) number(ctx context.Context, query string, args ...any) (n int64, err error) {
	if query == advanceEntity { // MySQL has no RETURNING
		err := tx.exec(ctx,
			"INSERT INTO entity VALUES (?, ?) ON DUPLICATE KEY UPDATE n = n + VALUES(n)", args...)
		if err != nil {
			return 0, err
		}
		query, args = "SELECT n FROM entity WHERE entity = ?", args[:1]
	}
	err = tx.QueryRowContext(ctx, placeholder.ReplaceAllString(query, "?"), args...).Scan(&n)
	return n, err
}

func (tx mysqlTx) things(
	ctx context.Context, entity string, from, to int64,
) ([]uuid.UUID, error) {
	var list []events.Event
	for n := from; n <= to; n++ {
		list = append(list, events.ThingHappenedV1{Entity: entity, N: n})
	}
	return tx.store.Enqueue(ctx, tx.Tx, list...)
}

func (tx mysqlTx) stray(ctx context.Context, entity string) (uuid.UUID, error) {
	e := events.StrayHappenedV1{Entity: entity}
	if tx.cause != nil {
		return tx.cause.EnqueueStrayHappenedV1(ctx, e)
	}
	return tx.store.EnqueueStrayHappenedV1(ctx, tx.Tx, e)
}

func (tx mysqlTx) HandleThingHappenedV1(
	ctx context.Context, w events.WitnessTx, e events.ThingHappenedV1,
) error {
	return apply(ctx, mysqlTx{w.Tx, tx.store, &w}, w.Message.ID, e.Entity)
}
