package subscribe_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// wrappedInbox embeds an inbox, but handles messages itself.
type wrappedInbox struct {
	*inbox.Inbox[any]
	handle handlerFunc
}

func (w wrappedInbox) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return w.handle(ctx, m)
}

func TestFailingMessagesThatCannotBeStoredStallOtherKeysOnlyWithALimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasInbox bool
		limit    int
		waiting  int
		wrapped  bool
		warning  string
	}{
		"custom handler":      {warning: "set MaxHeldBytes"},
		"store without holds": {hasInbox: true, warning: "set MaxHeldBytes"},
		"storing turned off":  {hasInbox: true, waiting: -1, warning: "set MaxHeldBytes"},
		"a wrapper's error":   {hasInbox: true, wrapped: true, warning: "set MaxHeldBytes"},
		"explicit limit":      {hasInbox: true, limit: 16 << 20, warning: "raise MaxHeldBytes"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, payload := newBroker(time.Minute), make([]byte, 1<<20)
				for range 40 {
					m := event("x", "failing")
					m.Payload = payload
					publish(t, b, m)
				}
				publish(t, b, event("x", "other"))
				var passed atomic.Bool
				handle := func(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
					if m.Key == "other" {
						passed.Store(true)
						return inbox.OutcomeApplied, nil
					}
					return inbox.OutcomeFailed, errors.New("not yet")
				}
				var h inbox.Handler = handlerFunc(handle)
				if c.hasInbox {
					h = inbox.New[any]("books", new(meminbox.Store),
						map[string]inbox.Route[any]{
							"x@1": func(ctx context.Context, _ any, m *outbox.Message) error {
								_, err := handle(ctx, m)
								return err
							},
						})
				}
				if c.wrapped {
					h = wrappedInbox{h.(*inbox.Inbox[any]), handle}
				}
				var log strings.Builder
				s, err := subscribe.New(&source{broker: b}, h, subscribe.Config{
					MaxHeldBytes: c.limit, MaxWaiting: c.waiting,
					Logger: slog.New(slog.NewTextHandler(&log, nil)),
				})
				if err != nil {
					t.Fatal(err)
				}
				stop := servicetest.Go(t, s.Run)
				time.Sleep(40 * time.Second)
				stop()
				if passed.Load() != (c.limit == 0) || !strings.Contains(log.String(), c.warning) {
					t.Errorf("the other key passed: %v; want the warning %q in:\n%s",
						passed.Load(), c.warning, &log)
				}
			})
		})
	}
}
