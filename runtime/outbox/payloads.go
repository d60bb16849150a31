package outbox

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var errPayloadChanged = errors.New("outbox: the event has been erased or removed since it was read")

// loadPayloads fetches the payloads that the reads of items have left out. After an error, the
// items must not be published.
func (s *sessionState) loadPayloads(ctx context.Context, items ...*eventstore.Item) error {
	sizes := map[storage.Position]int{}
	for _, i := range items {
		if i.Omitted > 0 {
			sizes[i.Position] = i.Omitted
		}
	}
	found, err := s.payloads.Load(ctx, sizes)
	if err != nil {
		return err
	}

	for _, i := range items {
		if i.Omitted == 0 {
			continue
		}
		payload := found[i.Position]
		if len(payload) != i.Omitted {
			return errPayloadChanged
		}
		i.Payload, i.Omitted = payload, 0
	}
	return nil
}

// readPayloads is the statement of the session's loader.
func (s *sessionState) readPayloads(
	ctx context.Context, at []storage.Position,
) (map[storage.Position][]byte, error) {
	var read eventstore.ReadPayloadsResult
	err := bounded(ctx, s.store, s.config.Lease, func(ctx context.Context) (err error) {
		read, err = s.store.ReadPayloads(ctx, eventstore.ReadPayloadsParams{At: at})
		return err
	})
	s.health.report(ctx, "reading payloads", err)
	return read.Payloads, err
}
