package outboxsqs

import (
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestDeduplicationIDTellsACorrectionFromARepeat(t *testing.T) {
	send := func(payload string) *outgoing {
		return encode(&outbox.Message{Type: "order.placed", Version: 1, Payload: []byte(payload)})
	}
	first, repeat, corrected := send(`{"n":1}`), send(`{"n":1}`), send(`{"n":2}`)
	if repeat.deduplicationID != first.deduplicationID {
		t.Error("a repeat has another deduplication id")
	}
	if corrected.deduplicationID == first.deduplicationID {
		t.Error("a correction has the same deduplication id")
	}
	if corrected.group != first.group {
		t.Errorf("a correction has the group %s, want %s", corrected.group, first.group)
	}
}
