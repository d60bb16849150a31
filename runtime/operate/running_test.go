package operate_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

type publisherFunc func(context.Context, *outbox.Message) error

func (f publisherFunc) Publish(ctx context.Context, m *outbox.Message) error { return f(ctx, m) }

func TestTheRelayPublishesUntilItIsToldToEnd(t *testing.T) {
	w := newWorld(t)
	w.enqueue(outboxtest.Event{Entity: "a", N: 1})
	ctx, cancel := context.WithCancel(t.Context())
	published := publisherFunc(func(context.Context, *outbox.Message) error {
		cancel()
		return nil
	})
	code := operate.Run(ctx, operate.Config{
		Store:     w.store,
		Publisher: func(context.Context) (outbox.Publisher, error) { return published, nil },
	}, operate.Process{Args: []string{"relay"}, Stdout: t.Output(), Stderr: t.Output()})
	if code != operate.ExitOK || len(w.store.Pending()) > 0 {
		t.Errorf("got exit code %d, and %d pending events", code, len(w.store.Pending()))
	}
	refused := errors.New("no broker")
	var errs strings.Builder
	code = operate.Run(t.Context(), operate.Config{
		Store:     w.store,
		Publisher: func(context.Context) (outbox.Publisher, error) { return nil, refused },
	}, operate.Process{Args: []string{"relay"}, Stdout: t.Output(), Stderr: &errs})
	if code != operate.ExitFailed || !strings.Contains(errs.String(), refused.Error()) {
		t.Errorf("got exit code %d and %s", code, &errs)
	}
}

type subscriberFunc func(context.Context) error

func (f subscriberFunc) Run(ctx context.Context) error { return f(ctx) }

// consume runs the command consume in a program of two consumers.
func consume(
	ctx context.Context, billing, stock subscriberFunc, names ...string,
) (code int, stderr string) {
	connect := func(s subscriberFunc) func(context.Context) (operate.Subscriber, error) {
		return func(context.Context) (operate.Subscriber, error) {
			if s == nil {
				return nil, errors.New("no broker")
			}
			return s, nil
		}
	}
	var errs strings.Builder
	code = operate.Run(ctx, operate.Config{
		Store: outboxtest.NewMemStore(1),
		Consumers: map[string]func(context.Context) (operate.Subscriber, error){
			"billing": connect(billing), "stock": connect(stock),
		},
	}, operate.Process{Args: append([]string{"consume"}, names...), Stderr: &errs})
	return code, errs.String()
}

func TestConsumersRunUntilTheyAreToldToEnd(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ names, run []string }{
		{nil, []string{"billing", "stock"}},
		{[]string{"stock", "billing"}, []string{"billing", "stock"}},
		{[]string{"stock", "stock"}, []string{"stock"}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var mu sync.Mutex
		var run []string
		consumer := func(name string) subscriberFunc {
			return func(ctx context.Context) error {
				mu.Lock()
				run = append(run, name)
				if len(run) == len(test.run) {
					cancel()
				}
				mu.Unlock()
				<-ctx.Done()
				return nil
			}
		}
		code, errs := consume(ctx, consumer("billing"), consumer("stock"), test.names...)
		if slices.Sort(run); code != operate.ExitOK || !slices.Equal(run, test.run) {
			t.Errorf("consume %v: exit code %d, %v have run, want %v\n%s", test.names, code, run,
				test.run, errs)
		}
	}
}

// TestIfOneConsumerEndsSoDoTheOthers: a process that lacks one would look as if all were well.
func TestIfOneConsumerEndsSoDoTheOthers(t *testing.T) {
	t.Parallel()
	waits := func(ctx context.Context) error { <-ctx.Done(); return nil }
	fails := func(context.Context) error { return errors.New("its stream was deleted") }
	code, errs := consume(t.Context(), waits, fails)
	if code != operate.ExitFailed || errs != "consumer stock: its stream was deleted\n" {
		t.Errorf("got exit code %d and %q", code, errs)
	}
	if code, errs = consume(t.Context(), nil, waits); errs != "consumer billing: no broker\n" {
		t.Errorf("got exit code %d and %q", code, errs)
	}
	if code, errs = consume(t.Context(), waits, waits, "stok"); code != operate.ExitFailed ||
		!strings.Contains(errs, `"stok"; choose from billing, stock`) {
		t.Errorf("got exit code %d and %q", code, errs)
	}
}
