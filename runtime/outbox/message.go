package outbox

import "github.com/outboxgen/outboxgen/internal/runtime/store/storage"

// ID identifies an event. It is assigned at enqueue and stays the same if the event is published
// again. Versions of one fact that are enqueued together share an ID.
type ID = storage.ID

// Message is an event with its envelope, as sent by a Publisher and received by a subscriber.
// [storage.Message] lists its fields.
type Message = storage.Message

// ErrUnusable is wrapped by errors that retrying cannot fix, such as tables that belong to another
// service or a server that lacks a required feature. Run returns such errors.
var ErrUnusable = storage.ErrUnusable

// ErrMigrationMissing is wrapped by errors that name a migration to apply. It wraps ErrUnusable.
var ErrMigrationMissing = storage.ErrMigrationMissing
