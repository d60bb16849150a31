package subscribe

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

func TestRetriesStayFrequentWhileAStoreIsUnavailable(t *testing.T) {
	s := &Subscriber{config: Config{}.withDefaults(inbox.Config{})}
	err := &inbox.HandlerError{Err: relayed.ErrNoStore}
	for attempt := range 100 {
		if got := s.failureOf(&Delivery{Attempt: attempt + 1}, err).delay; got > maxStoreDelay {
			t.Fatalf("got a delay of %v, want at most %v", got, maxStoreDelay)
		}
	}
}
