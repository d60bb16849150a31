package outbox

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
)

// ginContext resembles a *gin.Context, which by default finds only values with string keys.
type ginContext struct {
	context.Context
	handler context.Context
}

func (c ginContext) Value(key any) any {
	if key == enclosing.AttachedKey {
		return c.handler
	}
	return nil
}

func TestGinContextKeepsTheTrace(t *testing.T) {
	const want = "00-11111111111111111111111111111111-2222222222222222-01"
	ctx := ginContext{t.Context(), ContextWithTraceparent(t.Context(), want)}
	if got := Traceparent(ctx); got != want {
		t.Errorf("got traceparent %q, want %q", got, want)
	}
}

func TestGinContextNotesPersonalDataForScrubbing(t *testing.T) {
	handler := &scrub.Scope{Context: t.Context()}
	scrub.Note(ginContext{t.Context(), handler}, scrub.Source{Data: []byte(`"personal"`)})
	if got := len(scrub.Noted(handler)); got != 1 {
		t.Errorf("the handler has %d sources to scrub, want 1", got)
	}
}
