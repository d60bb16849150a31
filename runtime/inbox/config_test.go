package inbox_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestConfigureRefusesWhatContradictsItself(t *testing.T) {
	t.Parallel()
	for _, c := range []inbox.Config{
		{MaxAttempts: -1}, {Batch: -1}, {Retention: -1}, {OnFailure: inbox.PolicyWait},
		{OnFailure: inbox.PolicyIgnore}, {Unknown: inbox.PolicyBlock},
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%+v: no panic", c)
				}
			}()
			newInbox(newMemStore(), record).Configure(c)
		}()
	}
}

func TestMiddlewareRunsAroundTheHandler(t *testing.T) {
	t.Parallel()
	s := newMemStore()
	var steps []string
	step := func(name string) inbox.Middleware {
		return func(
			ctx context.Context, m *outbox.Message, next func(context.Context) error,
		) error {
			steps = append(steps, name+" begins "+m.TypeName())
			err := next(context.WithValue(ctx, key(name), true))
			steps = append(steps, fmt.Sprintf("%s ends with %v", name, err))
			return err
		}
	}
	var fail error
	i := newInbox(s, func(ctx context.Context, tx *memTx, m *outbox.Message, e placed) error {
		if ctx.Value(key("first")) == nil || outbox.Traceparent(ctx) != traceparent {
			t.Error("the handler has not the context of the middleware")
		}
		steps = append(steps, "handles")
		return errors.Join(fail, record(ctx, tx, m, e))
	}).Use(step("first")).Use(step("second"))
	m := message("o1")
	expect(t, i, m, inbox.OutcomeApplied)
	expect(t, i, m, inbox.OutcomeDuplicate)
	want := []string{
		"first begins order.placed@1", "second begins order.placed@1", "handles",
		"second ends with <nil>", "first ends with <nil>",
	}
	if diff := cmp.Diff(want, steps); diff != "" {
		t.Error(diff)
	}
	fail = errors.New("no stock")
	if _, err := i.Handle(t.Context(), message("o2")); !errors.Is(err, fail) {
		t.Errorf("got %v", err)
	}
	if diff := cmp.Diff([]string{"o1"}, s.applied()); diff != "" {
		t.Error(diff)
	}
}

func TestTimeoutAndLogging(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	i := newInbox(newMemStore(),
		func(ctx context.Context, _ *memTx, _ *outbox.Message, _ placed) error {
			<-ctx.Done()
			return ctx.Err()
		}).Use(inbox.Logging(slog.New(slog.NewTextHandler(&log,
		&slog.HandlerOptions{Level: slog.LevelDebug}))), inbox.Timeout(time.Millisecond))
	m := message("secret")
	if _, err := i.Handle(t.Context(), m); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	for _, want := range []string{m.ID.String(), "order.placed@1", "deadline exceeded", "took="} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %q:\n%s", want, &log)
		}
	}
	if strings.Contains(log.String(), "secret") {
		t.Errorf("the log has the payload:\n%s", &log)
	}
}

// key is of values in a context.
type key string
