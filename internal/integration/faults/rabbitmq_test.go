//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func init() {
	dialers["amqp"] = func(url string) (client, error) { return rabbitClient(url), nil }
}

// The faults mostly wait, so the brokers' suites run in parallel.
func TestServersFaultsOnRabbitMQ(t *testing.T) {
	t.Parallel()
	b := rabbitBroker{rabbitmqenv.New(t, rabbitmqenv.Default())}
	for _, name := range []string{durable, "audit"} {
		queue := transporttest.Group{Name: name, Topics: []string{"things"}}
		must(t, queue.Ensure(t.Context(), rabbitTransport(b.direct())))
	}
	must(t, b.SyncTopology(t.Context()))
	runWithReplicas(t, func(*world) broker { return b })
}

type rabbitBroker struct{ *rabbitmqenv.Server }

func (b rabbitBroker) direct() outboxrabbitmq.Server {
	return rabbitClient(rabbitmqenv.URL(b.Address())).server()
}

func (b rabbitBroker) address(w *world, process string) string {
	_, address := w.through(process+" to the broker", b.Address())
	return rabbitmqenv.URL(address) + "?heartbeat=2"
}

func (b rabbitBroker) faults(w *world) []fault {
	return []fault{
		{"kill the broker", 1, func(*rand.Rand) string {
			b.Kill()
			must(w.T, b.Restart(w.Context()))
			return "and restart it"
		}},
		{"raise a memory alarm", 1, func(random *rand.Rand) string {
			d := breather(random)
			must(w.T, b.SetAlarm(w.Context(), true))
			pause(w.Context(), d)
			must(w.T, b.SetAlarm(w.Context(), false))
			return fmt.Sprint("for ", d)
		}},
	}
}

func (b rabbitBroker) count(w *world, queue string) int {
	n, err := b.Messages(w.Context(), "/", queue)
	must(w.T, err)
	return n
}

func (b rabbitBroker) unsettled(w *world) int { return b.count(w, durable) }

func (b rabbitBroker) state() string {
	queue, err := b.API(context.Background(), "GET", "queues/%2F/"+durable, "")
	return fmt.Sprintf("%s (%v)", queue, err)
}

func (b rabbitBroker) messages(w *world) []message {
	var a auditor
	queue := transporttest.Group{Name: "audit"}
	s, err := queue.Subscribe(rabbitTransport(b.direct()), &a, subscribe.Config{})
	must(w.T, err)
	return a.start(w, s, func() int { return b.count(w, "audit") })()
}

func rabbitTransport(server outboxrabbitmq.Server) *outboxrabbitmq.Transport {
	return outboxrabbitmq.NewTransport(server, outboxrabbitmq.TransportConfig{})
}

// rabbitClient is a URL.
type rabbitClient string

func (c rabbitClient) server() outboxrabbitmq.Server {
	return outboxrabbitmq.Server{URLs: []string{string(c)}}
}

func (rabbitClient) Close() {}

func (c rabbitClient) publisher() (outbox.BatchPublisher, error) {
	return transporttest.OpenPublisher(rabbitTransport(c.server()))
}

func (c rabbitClient) subscriber(
	_ context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	return transporttest.Group{Name: durable}.Subscribe(rabbitTransport(c.server()), h, config)
}
