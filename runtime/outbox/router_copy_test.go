package outbox

import (
	"encoding/json"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type insisting struct {
	Publisher
	relayed.Insistence
}

// A consumer's copy has a private topic, which no router knows.
func TestRouterAsksThePublisherOfACopysOriginalTopic(t *testing.T) {
	local := insisting{Insistence: relayed.InsistOn(func(string) bool { return true })}
	router := NewRouter(map[string]Publisher{"orders": local}, insisting{})
	for topic, want := range map[string]bool{"orders": true, "stock": false} {
		origin, err := json.Marshal(relayed.Origin{Topic: topic})
		if err != nil {
			t.Fatal(err)
		}
		copied := &eventstore.Item{
			Message: storage.Message{
				Topic: "private", Headers: map[string]string{relayed.OriginHeader: string(origin)},
			},
			Policy: eventstore.Policy{OnlyFor: "witness"},
		}
		if got := mayInsist(router, copied); got != want {
			t.Errorf("a copy of an event of %s: got %t, want %t", topic, got, want)
		}
	}
}
