package inbox

import (
	"github.com/outboxgen/outboxgen/runtime/internal/enclosing"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// asHandler describes the consumer to Store.Atomically.
func (i *Inbox[Tx]) asHandler(cause outbox.ID) enclosing.Handler {
	return enclosing.Handler{
		Store: i.store.Doorbell(), Kind: "consumer", Name: i.consumer, Cause: cause,
		Emits: i.config.Emits,
	}
}
