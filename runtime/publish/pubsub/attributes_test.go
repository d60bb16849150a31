package outboxpubsub

import (
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestDelayedEventMayUseEveryAttribute(t *testing.T) {
	m := &outbox.Message{Type: "thing.happened", Version: 1, Headers: map[string]string{}}
	plain, err := encode(m)
	if err != nil {
		t.Fatal(err)
	}
	for n := range maxAttributes - len(plain.Attributes) {
		m.Headers[fmt.Sprint("h", n)] = "x"
	}
	m.Headers[relayed.EnqueuedHeader] = "1767225600000000"
	if _, err := encode(m); err != nil {
		t.Error(err)
	}
}
