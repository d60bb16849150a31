package rival

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/bench"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// SQLiteContestant is an outbox in a SQLite database.
type SQLiteContestant interface {
	Name() string
	// Fill creates its tables in an empty database, and commits events.
	Fill(ctx context.Context, db *lab.File, orders []Order) error
	// Drain publishes n events, which must be all that is pending. It returns the time until all of
	// them were recorded as published.
	Drain(
		ctx context.Context, db *lab.File, publisher outbox.Publisher, n int,
	) (time.Duration, error)
}

// SQLiteRelay is the relay as users get it, with the code generated for SQLite.
type SQLiteRelay struct{}

// Name implements SQLiteContestant.
func (SQLiteRelay) Name() string { return "outboxgen" }

// Fill implements SQLiteContestant.
func (SQLiteRelay) Fill(ctx context.Context, db *lab.File, orders []Order) error {
	if _, err := db.ExecContext(ctx, bench.SQLiteMigration); err != nil {
		return err
	}
	store := sqlite.NewStore(db.DB)
	return InBatches(orders, func(batch []Order) error {
		events := make([]sqlite.Event, len(batch))
		for i, o := range batch {
			events[i] = SQLiteOrder(o)
		}
		return InTx(ctx, db.DB, func(tx *sql.Tx) error {
			_, err := store.Enqueue(ctx, tx, events...)
			return err
		})
	})
}

// SQLiteOrder returns an order as the event of the catalogue for SQLite.
func SQLiteOrder(o Order) sqlite.OrderPlacedV1 {
	return sqlite.OrderPlacedV1{
		OrderID: o.OrderID, CustomerID: o.CustomerID, Total: sqlite.Money(o.Total), Note: o.Note,
		PlacedAt: o.PlacedAt,
	}
}

// InTx runs f in a transaction.
func InTx(ctx context.Context, db *sql.DB, f func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// Drain implements SQLiteContestant.
func (SQLiteRelay) Drain(
	ctx context.Context, db *lab.File, publisher outbox.Publisher, n int,
) (time.Duration, error) {
	var warning firstWarning
	relay, err := outbox.NewRelay(sqlite.NewStore(db.DB), publisher,
		outbox.Config{Logger: warning.logger()})
	if err != nil {
		return 0, err
	}
	began := time.Now()
	stats, err := relay.RunOnce(ctx)
	took := time.Since(began)
	return took, errors.Join(err, warning.err(), exactly(n, stats.Published))
}

// SQLiteLoop is an outbox as teams write it by hand for SQLite: a loop that publishes rows while
// its transaction holds the write lock.
type SQLiteLoop struct {
	SQLiteRelay     // whose table it uses
	Batch       int // rows of a transaction
}

// Name implements SQLiteContestant.
func (l SQLiteLoop) Name() string {
	return fmt.Sprintf("a loop by hand that holds the write lock, batch %d", l.Batch)
}

const (
	readBatch = `SELECT seq, id, type, version, topic, key, payload, content_type, created_at
		FROM outbox ORDER BY seq LIMIT ?`
	deleteBatch = `DELETE FROM outbox WHERE seq <= ?`
)

// Drain implements SQLiteContestant.
func (l SQLiteLoop) Drain(
	ctx context.Context, db *lab.File, publisher outbox.Publisher, n int,
) (time.Duration, error) {
	published, began := 0, time.Now()
	for published < n {
		err := InTx(ctx, db.DB, func(tx *sql.Tx) error {
			batch, last, err := l.read(ctx, tx)
			for i := 0; err == nil && i < len(batch); i++ {
				err = publisher.Publish(ctx, &batch[i])
			}
			if err != nil {
				return err
			}
			published += len(batch)
			_, err = tx.ExecContext(ctx, deleteBatch, last)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return time.Since(began), exactly(n, int64(published))
}

// read returns the next messages, and the seq of the last one.
func (l SQLiteLoop) read(
	ctx context.Context, tx *sql.Tx,
) (batch []outbox.Message, last int64, err error) {
	rows, err := tx.QueryContext(ctx, readBatch, l.Batch)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var m outbox.Message
		var createdAt int64
		if err := rows.Scan(&last, &m.ID, &m.Type, &m.Version, &m.Topic, &m.Key, &m.Payload,
			&m.ContentType, &createdAt); err != nil {
			return nil, 0, err
		}
		m.CreatedAt = time.UnixMicro(createdAt)
		batch = append(batch, m)
	}
	if len(batch) == 0 {
		return nil, 0, errors.New("bench: the outbox is empty too early")
	}
	return batch, last, rows.Err()
}

// InsertSQLite inserts the row that the generated code inserts for an order, by hand.
func InsertSQLite(ctx context.Context, tx *sql.Tx, o Order) error {
	id, t := uuid.Must(uuid.NewV7()), o.EventType()
	_, err := tx.ExecContext(ctx, `
		INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?)`,
		shardOf(o.EventKey()), id[:], t.Name, t.Version, t.Topic, o.EventKey(), JSON(o),
		outbox.ContentType)
	return err
}
