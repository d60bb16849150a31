package subscribe_test

import (
	"context"
	"errors"
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestDelayedOriginalWaitsForItsFailingCorrection(t *testing.T) {
	t.Parallel()
	correction := event("x", "k")
	correction.Payload, correction.CreatedAt = []byte("correction"), time.Now()
	original := *correction
	original.Payload, original.CreatedAt = []byte("original"), time.Now().Add(time.Hour)
	original.Headers = map[string]string{
		relayed.EnqueuedHeader: strconv.FormatInt(time.Now().Add(-time.Hour).UnixMicro(), 10),
	}
	b := newBroker(time.Minute)
	publish(t, b, correction, &original)
	failures, accepted := 0, make(chan string, 2)
	run(t, &source{broker: b}, handlerFunc(
		func(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
			if string(m.Payload) == "correction" && failures < 5 {
				failures++
				return inbox.OutcomeFailed, errors.New("not yet")
			}
			accepted <- string(m.Payload)
			return inbox.OutcomeApplied, nil
		}), io.Discard)
	if got := eventually.Receive(t, "the first payload", accepted); got != "correction" {
		t.Errorf("the handler first accepted the %s", got)
	}
}
