package play

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Lease and MinRetryDelay configure the relay, and AckWait delays redelivery after a consumer is
// killed. They are short enough to watch.
const (
	Lease         = 4 * time.Second
	MinRetryDelay = 500 * time.Millisecond
	AckWait       = 2 * time.Second
)

// Engine is the shop on one database engine.
type Engine struct {
	// Open creates a database with the shop's tables. The directory is for temporary files.
	Open func(ctx context.Context, dir string) (*Shop, error)
	// Connect connects a process of the shop to it.
	Connect func(ctx context.Context, url string) (*Connection, error)
}

// Connection is a process's connection to the database.
type Connection struct {
	Store     storage.Store
	Inventory inbox.Handler // reserves stock for orders
	Close     func()
}

// Shop is the shop on a new database.
type Shop struct {
	Package     string // the import path of the directory with its catalogue
	Database    string // the database's display name
	Driver, URL string // for sql.Open

	// PlaceOrder orders one mug in a new transaction. If declined is not nil, it rolls back and
	// returns declined.
	PlaceOrder func(ctx context.Context, id uuid.UUID, declined error) error
	// PutOff is SQL that postpones every new stock.reserved event, as repeated rejections would,
	// and EndPutOff undoes it. PutOffFor selects such an event's delay in hours.
	PutOff, EndPutOff, PutOffFor string
	// Payments sets up a payment endpoint, which lasts until ctx ends.
	Payments func(ctx context.Context) (*Payments, error)
	// Close shuts the database down.
	Close func() error
}
