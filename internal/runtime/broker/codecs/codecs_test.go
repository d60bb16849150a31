package codecs

import (
	"context"
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The letters of a batch stand for messages that are published (p), that the broker refuses (r),
// and that lack a codec (c).
func TestEachMessageOfAMixedBatchGetsItsOwnResult(t *testing.T) {
	errRefused := errors.New("refused")
	results := map[string]error{"p": nil, "r": errRefused, "c": errNoCodec}
	publish := func(_ context.Context, batch []*outbox.Message) (errs []error) {
		for _, m := range batch {
			if m.Key == "c" {
				t.Error("a message was published without its codec")
			}
			errs = append(errs, results[m.Key])
		}
		return errs
	}

	for _, letters := range []string{"prc", "pcr", "rpc", "rcp", "cpr", "crp", "cc", "cpcrcp"} {
		var batch []*outbox.Message
		for _, letter := range letters {
			m := &outbox.Message{Key: string(letter)}
			if letter == 'c' {
				m.Schema.Framing = "plain"
			}
			batch = append(batch, m)
		}

		errs := Encoder{}.PublishBatch(t.Context(), batch, publish)
		for i, m := range batch {
			if errs[i] != results[m.Key] {
				t.Errorf("%s: got %v at %d, want %v", letters, errs[i], i, results[m.Key])
			}
		}
	}
}
