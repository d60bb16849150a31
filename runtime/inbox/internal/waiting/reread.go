package waiting

import (
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/internal/incoming"
	"github.com/outboxgen/outboxgen/runtime/internal/scrub"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// reread returns the event in a dead message. Another system's message is read again from its
// original, so that a corrected catalogue takes effect.
func (w *Store[Tx]) reread(ctx context.Context, d DeadMessage) (*outbox.Message, error) {
	r := incoming.New(w.config.Topics, w.config.Formats, w.config.Catalogue.Types)
	if incoming.HoldsBody(&d.Message, d.Error) {
		return r.RereadBody(ctx, eventOf(d))
	}
	return r.Reread(ctx, eventOf(d))
}

// errorAfterReplay returns the error to store with d. It keeps the first error as well if
// incoming.HoldsBody depends on it.
func errorAfterReplay(d DeadMessage, text string) string {
	const separator = "; in the last replay: "
	if !incoming.HoldsBody(&d.Message, d.Error) || text == d.Error {
		return text
	}
	first, _, _ := strings.Cut(d.Error, separator)
	return scrub.Unmarked(first + separator + text) // the first was not cleaned
}
