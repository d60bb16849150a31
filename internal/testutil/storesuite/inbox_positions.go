package storesuite

import (
	"maps"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

func (c *consuming[Tx]) testPositions() {
	store := parts.Of(c.InboxHarness.Store).Consumed
	if store == nil {
		return // a store in memory keeps none
	}
	save := func(consumer, source string, p consumed.Position) {
		if err := store.SavePosition(c.Context(), consumer, source, p); err != nil {
			c.Fatal(err)
		}
	}

	want := map[string]consumed.Position{
		"orders":                 {Unhandled: 3, LastRead: 1 << 40, LastIdentity: "later"},
		"Orders":                 {Unhandled: 4},
		strings.Repeat("s", 600): {},
	}
	save(consumer, "orders", consumed.Position{Unhandled: 9, LastIdentity: "earlier"})
	for source, p := range want {
		save(consumer, source, p)
	}
	save("other", "orders", consumed.Position{Unhandled: 5})

	got, err := store.ReadPositions(c.Context(), consumer)
	if err != nil || !maps.Equal(got, want) {
		c.Errorf("got the positions %v, %v, want %v", got, err, want)
	}
}
