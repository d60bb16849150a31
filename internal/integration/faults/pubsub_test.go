//go:build unix && servers

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func init() {
	// The processes connect by the variables, so that they reconnect as a deployed service does.
	dialers["pubsub"] = func(url string) (client, error) {
		err := errors.Join(os.Setenv("PUBSUB_PROJECT_ID", pubsubenv.Project),
			os.Setenv("PUBSUB_EMULATOR_HOST", strings.TrimPrefix(url, "pubsub://")))
		return pubsubClient{outboxpubsub.TransportFromEnv(pubsubConfig)}, err
	}
}

var (
	pubsubConfig = outboxpubsub.TransportConfig{
		AckDeadline:   3 * time.Second,
		Subscriptions: map[string]string{durable + "/things": durable, "audit/things": "audit"},
	}
	pubsubTopology = transport.Topology{
		Service: "faults", Topics: []string{"things"},
		Consumers: []transport.Consumer{pubsubConsumer(durable, nil), pubsubConsumer("audit", nil)},
	}
)

func pubsubConsumer(name string, h inbox.Handler) transport.Consumer {
	return transport.Consumer{Name: name, Topics: []string{"things"}, Handler: h}
}

func TestServersFaultsOnPubSub(t *testing.T) {
	t.Parallel()
	server := pubsubenv.New(t)
	direct := outboxpubsub.NewTransport(pubsubenv.Client(t, server.Address()), pubsubConfig)
	must(t, direct.Ensure(t.Context(), pubsubTopology))
	runWithReplicas(t, func(*world) broker { return pubsubBroker{server, direct} })
}

// pubsubBroker is a double of Pub/Sub that has one topic with two subscriptions.
type pubsubBroker struct {
	*pubsubenv.Server
	direct transport.Transport
}

func (b pubsubBroker) address(w *world, process string) string {
	_, address := w.through(process+" to the broker", b.Address())
	return "pubsub://" + address
}

func (b pubsubBroker) faults(w *world) []fault {
	// fail refuses the requests of one method, or of all methods if only is empty.
	fail := func(name, only string, code codes.Code) fault {
		return fault{name, 1, func(random *rand.Rand) string {
			d := breather(random)
			b.Intercept(func(method string, _ any) (any, error) {
				if only != "" && method != only {
					return nil, nil
				}
				return nil, status.Error(code, name)
			})
			pause(w.Context(), d)
			b.Intercept(nil)
			return fmt.Sprint("for ", d)
		}}
	}
	return []fault{
		fail("exhaust the quota", "", codes.ResourceExhausted),
		fail("reject the credentials", "", codes.Unauthenticated),
		fail("fail the acknowledgements", "Acknowledge", codes.Unavailable),
		{"stop the broker", 1, func(random *rand.Rand) string {
			d := breather(random)
			b.Stop()
			pause(w.Context(), d)
			must(w.T, b.Restart())
			return fmt.Sprint("for ", d)
		}},
	}
}

func (b pubsubBroker) count(subscription string) int {
	return b.Backlog("projects/" + pubsubenv.Project + "/subscriptions/" + subscription)
}

func (b pubsubBroker) unsettled(*world) int { return b.count(durable) }
func (b pubsubBroker) state() string        { return fmt.Sprint(b.count(durable), " messages") }

func (b pubsubBroker) messages(w *world) []message {
	var a auditor
	s, err := b.direct.Subscriber(w.Context(), pubsubTopology, pubsubConsumer("audit", &a),
		subscribe.Config{})
	must(w.T, err)
	return a.start(w, s, func() int { return b.count("audit") })()
}

type pubsubClient struct{ over transport.Transport }

func (c pubsubClient) Close() { _ = c.over.Close() }

func (c pubsubClient) publisher() (outbox.BatchPublisher, error) {
	p, err := c.over.Publisher(context.Background(), pubsubTopology)
	if err != nil {
		return nil, err
	}
	return p.(outbox.BatchPublisher), nil
}

func (c pubsubClient) subscriber(
	ctx context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	return c.over.Subscriber(ctx, pubsubTopology, pubsubConsumer(durable, h), config)
}
