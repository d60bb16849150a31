package outboxlocal_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestOnlyTheRuntimesOwnErrorIsShownForAnUnknownEvent(t *testing.T) {
	t.Parallel()
	m := &outbox.Message{Type: "never.declared", Version: 1, Payload: []byte(`{"name":"Ann"}`)}
	source := scrub.Event(m.TypeName(), m.Payload)
	unknown := &inbox.HandlerError{Consumer: "mail", Type: m.TypeName(), Err: inbox.ErrUnknownEvent}
	for failure, want := range map[error]string{
		unknown:                            unknown.Error(),
		fmt.Errorf("for Ann: %w", unknown): scrub.Hidden,
		&inbox.HandlerError{Err: errors.New("no Ann")}: scrub.Hidden,
	} {
		p := newPublisher(func(context.Context, *outbox.Message) error { return failure })
		stored := scrub.Stored(t.Context(), p.Publish(t.Context(), m), source)
		if got := scrub.Shown(stored, source, false); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
