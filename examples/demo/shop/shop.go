// Package shop implements the demo's shop on SQLite.
package shop

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/google/uuid"
	_ "github.com/ncruces/go-sqlite3/driver" // the driver "sqlite3"
	"github.com/outboxgen/outboxgen/examples/demo/play"
	"github.com/outboxgen/outboxgen/examples/demo/shop/internal/events"
)

// SQLite is the demo's SQLite engine.
var SQLite = play.Engine{Open: open, Connect: connect}

//go:embed db/migrations/*.sql
var migrations embed.FS

// open creates a database file in dir.
func open(ctx context.Context, dir string) (*play.Shop, error) {
	url := "file:" + filepath.ToSlash(filepath.Join(dir, "shop.db")) +
		"?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)" +
		"&_pragma=synchronous(full)"
	db, err := sql.Open("sqlite3", url)
	if err != nil {
		return nil, err
	}
	if err := migrate(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	store := events.NewStore(db)
	return &play.Shop{
		Package:  "github.com/outboxgen/outboxgen/examples/demo/shop",
		Database: "SQLite, a file that every process opens", Driver: "sqlite3", URL: url,
		PlaceOrder: func(ctx context.Context, id uuid.UUID, declined error) error {
			return placeOrder(ctx, store, id, declined)
		},
		Payments: func(ctx context.Context) (*play.Payments, error) {
			return payments(ctx, db, store)
		},
		PutOff: putOff, EndPutOff: "DROP TRIGGER put_off", PutOffFor: putOffFor,
		Close: db.Close,
	}, nil
}

// connect opens the database in a process of the shop.
func connect(_ context.Context, url string) (*play.Connection, error) {
	db, err := sql.Open("sqlite3", url)
	if err != nil {
		return nil, err
	}
	store := events.NewStore(db)
	return &play.Connection{
		Store: store, Inventory: events.NewInventory(store, stock{}),
		Close: func() { _ = db.Close() },
	}, nil
}

// migrate applies the migrations to an empty database.
func migrate(ctx context.Context, db *sql.DB) error {
	names, err := fs.Glob(migrations, "db/migrations/*.sql")
	for _, name := range names {
		statements, err := fs.ReadFile(migrations, name)
		if err != nil {
			return err
		}
		if _, err := db.ExecContext(ctx, string(statements)); err != nil {
			return err
		}
	}
	return err
}

func placeOrder(ctx context.Context, store *events.Store, id uuid.UUID, declined error) error {
	return store.Atomically(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, `
			INSERT INTO orders (id, customer_id, email, total, currency, placed_at)
			VALUES (?, ?, 'customer@shop.example', 990, 'EUR', ?)`,
			id.String(), uuid.NewString(), time.Now().Format(time.RFC3339)); err != nil {
			return err
		}
		_, err := store.EnqueueOrderPlacedV1(ctx, tx, events.OrderPlacedV1{OrderID: id, Sku: "mug"})
		return errors.Join(err, declined)
	})
}

// stock is the consumer "inventory".
type stock struct{}

// HandleOrderPlacedV1 reduces the stock and emits stock.reserved, both in tx.
func (stock) HandleOrderPlacedV1(
	ctx context.Context, tx events.InventoryTx, e events.OrderPlacedV1,
) error {
	if _, err := tx.ExecContext(ctx,
		"UPDATE stock SET available = available - 1 WHERE sku = ?", e.Sku); err != nil {
		return err
	}
	_, err := tx.EnqueueStockReservedV1(ctx, events.StockReservedV1{OrderID: e.OrderID})
	return err
}

const (
	putOff = `
		CREATE TRIGGER put_off AFTER INSERT ON outbox WHEN NEW.type = 'stock.reserved'
		BEGIN
			UPDATE outbox SET attempts = 9, available_at = (unixepoch() + 16 * 3600) * 1000000
			WHERE seq = NEW.seq;
		END`
	putOffFor = `
		SELECT (available_at / 1000000 - unixepoch()) / 3600.0 FROM outbox
		WHERE type = 'stock.reserved' AND available_at / 1000000 > unixepoch() + 60`
)
