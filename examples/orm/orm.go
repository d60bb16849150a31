// Package orm shows one service written with GORM, ent, bun and sqlx. Each version enqueues an
// event in the library's transaction, and uses the library in a handler's transaction.
package orm

// Order is a row of the table orders.
type Order struct {
	ID           int64 `bun:",pk,autoincrement"`
	Total        int64
	Reservations int64
}
