//go:build servers

package erasure_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestErasureWaitsForALaggingConsumerOnNATS(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sqlite")
	conn, err := nats.Connect(natsenv.New(t).URL(), nats.Timeout(never))
	w.must(err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	w.must(err)
	testLaggingConsumer(w, func() transport.Transport {
		return outboxnats.NewTransport(js, outboxnats.TransportConfig{Partitions: 2})
	})
}

func TestErasureWaitsForALaggingConsumerOnKafka(t *testing.T) {
	t.Parallel()
	options := []kgo.Opt{kgo.SeedBrokers(kafkaenv.New(t).Addresses()...)}
	testLaggingConsumer(newWorld(t, "sqlite"), func() transport.Transport {
		return outboxkafka.NewTransport(options,
			outboxkafka.TransportConfig{Partitions: 2, Replicas: 1})
	})
}

// testLaggingConsumer holds back Ann's event and then Bob's, so that the lag is never zero.
func testLaggingConsumer(w *world, open func() transport.Transport) {
	store := sqlite.NewStore(w.open(4))
	handlers := sqlite.Handlers{Witness: idleWitness{}, Elsewhere: []string{"Default", "API"}}
	config := service.Config{
		Store: store, Transport: open(), Roles: []string{"relay", "consume"},
		Handlers: handlers.Bind(store),
	}
	servicetest.Command(w, operate.Config{Service: config}, "setup")
	gated := &gatedTransport{
		Transport: open(), subscriber: make(chan progressing, 1),
		gates: map[string]*gate{ann.email: newGate(), bob.email: newGate()},
	}
	config.Transport = gated
	servicetest.Start(w, config)
	for _, g := range gated.gates {
		defer g.open()
	}
	subscriber := eventually.Receive(w, "the subscriber", gated.subscriber)
	eventually.Receive(w, "the subscription", subscriber.Joined())
	caughtUp := func() time.Time {
		eventually.Succeeds(w, func() error {
			lag, err := subscriber.Lag(w.Context())
			if err == nil && lag == 0 {
				return fmt.Errorf("the lag is %d beside an unacknowledged message", lag)
			}
			return err
		})
		return subscriber.CaughtUp()
	}
	command := strings.Fields("erase --write --reason x --subject " + ann.id.String())

	w.enqueue("OrderPlacedV2", ann.json("shop"))
	received := eventually.Receive(w, "Ann's event", gated.gates[ann.email].reached)
	w.awaitRows("outbox", 0)
	w.equal("caught up with an unacknowledged event", caughtUp().After(received), false)
	eventually.True(w, "erase names the consumer's lag", func() bool {
		code, output := w.command(append(command, "--wait", "0s")...)
		w.equal("exit code while the consumer lags", code, operate.ExitProblems)
		return strings.Contains(output, "witness: its lag is")
	})

	w.enqueue("OrderPlacedV2", bob.json("shop"))
	w.awaitRows("outbox", 0)
	before := caughtUp()
	gated.gates[ann.email].open()
	eventually.Receive(w, "Bob's event", gated.gates[bob.email].reached)
	eventually.True(w, "a consumer that still lags has caught up with Ann's event",
		func() bool { return caughtUp().After(before) })

	gated.gates[bob.email].open()
	eventually.Equal(w, "exit code once the consumer has caught up", func() int {
		code, _ := w.command(command...)
		return code
	}, operate.ExitOK)
	w.equal("Ann's rows", w.search(ann.email), map[string]int{})
}

type progressing interface {
	transport.Subscriber
	CaughtUp() time.Time
}

// gate holds back a delivery before it reaches the inbox, so that no table has the message.
type gate struct {
	reached chan time.Time
	opened  chan struct{}
	open    func()
}

func newGate() *gate {
	g := &gate{reached: make(chan time.Time, 1), opened: make(chan struct{})}
	g.open = sync.OnceFunc(func() { close(g.opened) })
	return g
}

// gatedTransport passes deliveries through gates, and gives the test its subscriber.
type gatedTransport struct {
	transport.Transport
	gates      map[string]*gate // by the address in the payload
	subscriber chan progressing
}

func (t *gatedTransport) Subscriber(
	ctx context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	c.Handler = gatedInbox{c.Handler, t.gates}
	config.HandleTimeout = never
	s, err := t.Transport.Subscriber(ctx, topology, c, config)
	if err == nil {
		t.subscriber <- s.(progressing)
	}
	return s, err
}

type gatedInbox struct {
	inbox.Handler
	gates map[string]*gate
}

func (in gatedInbox) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	for email, g := range in.gates {
		if strings.Contains(string(m.Payload), email) {
			select {
			case g.reached <- time.Now():
			default: // a redelivery
			}
			<-g.opened
		}
	}
	return in.Handler.Handle(ctx, m)
}

// idleWitness accepts orders, which are the only events that the test publishes.
type idleWitness struct{ sqlite.WitnessConsumer }

func (idleWitness) HandleOrderPlacedV2(
	context.Context, sqlite.WitnessTx, sqlite.OrderPlacedV2,
) error {
	return nil
}
