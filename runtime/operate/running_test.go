package operate_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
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
	code := operate.Run(ctx, servicetest.OnBroker(w.store, servicetest.Publishing(published), nil),
		operate.Process{Args: []string{"relay"}, Stdout: t.Output(), Stderr: t.Output()})
	if code != operate.ExitOK || len(w.store.Pending()) > 0 {
		t.Errorf("got exit code %d, and %d pending events", code, len(w.store.Pending()))
	}
	refused := errors.New("no broker")
	var errs strings.Builder
	broker := &servicetest.Transport{
		Connect: func(context.Context) (outbox.Publisher, error) { return nil, refused },
	}
	code = operate.Run(t.Context(), servicetest.OnBroker(w.store, broker, nil),
		operate.Process{Args: []string{"relay"}, Stdout: t.Output(), Stderr: &errs})
	if code != operate.ExitFailed || !strings.Contains(errs.String(), refused.Error()) {
		t.Errorf("got exit code %d and %s", code, &errs)
	}
}

type subscriberFunc = func(context.Context) error

// consume runs the command consume in a program of two consumers.
func consume(
	ctx context.Context, billing, stock subscriberFunc, names ...string,
) (code int, stderr string) {
	subscribe := func(name string) (subscriberFunc, error) {
		run := map[string]subscriberFunc{"billing": billing, "stock": stock}[name]
		if run == nil {
			return nil, errors.New("no broker")
		}
		return run, nil
	}
	c := servicetest.OnBroker(memstore.New(1),
		&servicetest.Transport{Subscribe: subscribe}, nil, "billing", "stock")

	var errs strings.Builder
	code = operate.Run(ctx, c,
		operate.Process{Args: append([]string{"consume"}, names...), Stderr: &errs})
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

func TestRunStopsTheRelayWhenAConsumerFails(t *testing.T) {
	setups := 0
	broker := servicetest.Publishing(new(outboxtest.RecordingPublisher))
	broker.Setup = func(context.Context) error { setups++; return nil }
	broker.Subscribe = func(string) (subscriberFunc, error) { return nil, errors.New("denied") }
	c := servicetest.OnBroker(memstore.New(1), broker, nil, "stock")

	var out strings.Builder
	code := operate.Run(t.Context(), c,
		operate.Process{Args: []string{"run", "--listen=off"}, Stderr: &out})
	if code != operate.ExitFailed || setups != 1 || out.String() != "consumer stock: denied\n" {
		t.Errorf("got exit code %d, %d setups and %q", code, setups, &out)
	}
}
