//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	natsScheme = "nats://"
	stream     = "THINGS"
	durable    = "witness"
)

// natsBroker is a server with a stream and a consumer.
type natsBroker struct {
	*natsenv.Server
	js    jetstream.JetStream
	links []*tcpproxy.Proxy
}

// openNATS creates a stream that drops hardly any duplicates, so that the inbox has to.
func openNATS(w *world) *natsBroker {
	w.Helper()
	b := &natsBroker{Server: natsenv.New(w.T)}
	c, err := connectNATS(b.URL())
	must(w.T, err)
	w.Cleanup(c.Close)
	b.js = c.js
	_, err = b.js.CreateStream(w.Context(), b.config(-1))
	must(w.T, err)
	_, err = b.js.CreateConsumer(w.Context(), stream, jetstream.ConsumerConfig{
		Durable: durable, AckPolicy: jetstream.AckExplicitPolicy,
		AckWait: 2 * time.Second, MaxAckPending: 1000,
	})
	must(w.T, err)
	return b
}

// config is that of a stream that refuses messages once it has so many.
func (b *natsBroker) config(limit int64) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: stream, Subjects: []string{"things"}, Duplicates: 100 * time.Millisecond,
		MaxMsgs: limit, Discard: jetstream.DiscardNew,
	}
}

func (b *natsBroker) address(w *world, process string) string {
	link, address := w.through(process+" to the broker", strings.TrimPrefix(b.URL(), natsScheme))
	b.links = append(b.links, link)
	return natsScheme + address
}

func (b *natsBroker) faults(w *world) []fault {
	return []fault{
		{"stop the broker", 1, func(random *rand.Rand) string {
			d := breather(random)
			b.Stop()
			b.lead("") // connections to a port that nobody has might take it
			pause(w.Context(), d)
			must(w.T, b.Restart())
			b.lead(strings.TrimPrefix(b.URL(), natsScheme))
			return fmt.Sprint("for ", d)
		}},
		{"fill the broker", 1, func(random *rand.Rand) string {
			d := breather(random)
			s, err := b.js.Stream(w.Context(), stream)
			must(w.T, err)
			kept := s.CachedInfo().State.Msgs
			_, err = b.js.UpdateStream(w.Context(), b.config(int64(kept)))
			must(w.T, err)
			pause(w.Context(), d)
			_, err = b.js.UpdateStream(w.Context(), b.config(-1))
			must(w.T, err)
			return fmt.Sprintf("with %d messages, for %v", kept, d)
		}},
	}
}

func (b *natsBroker) lead(address string) {
	for _, link := range b.links {
		link.Lead(address)
	}
}

func (b *natsBroker) info(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	c, err := b.js.Consumer(ctx, stream, durable)
	if err != nil {
		return nil, err
	}
	return c.Info(ctx)
}

func (b *natsBroker) unsettled(w *world) int {
	w.Helper()
	info, err := b.info(w.Context())
	must(w.T, err)
	return int(info.NumPending) + info.NumAckPending
}

func (b *natsBroker) state() string {
	info, err := b.info(context.Background())
	return fmt.Sprintf("%+v, %v", info, err)
}

func (b *natsBroker) messages(w *world) (all []message) {
	w.Helper()
	c, err := b.js.OrderedConsumer(w.Context(), stream, jetstream.OrderedConsumerConfig{})
	must(w.T, err)
	s, err := b.js.Stream(w.Context(), stream)
	must(w.T, err)
	for total := int(s.CachedInfo().State.Msgs); len(all) < total; {
		batch, err := c.Fetch(min(5000, total-len(all)), jetstream.FetchMaxWait(patience))
		must(w.T, err)
		for m := range batch.Messages() {
			meta, err := m.Metadata()
			must(w.T, err)
			all = append(all, w.message("ce-", m.Headers().Get, meta.Timestamp))
		}
		must(w.T, batch.Error())
	}
	return all
}

// natsClient is a client whose connection may be down.
type natsClient struct {
	*nats.Conn
	js jetstream.JetStream
}

func connectNATS(url string) (*natsClient, error) {
	nc, err := nats.Connect(url, nats.MaxReconnects(-1),
		nats.RetryOnFailedConnect(true), nats.ReconnectWait(50*time.Millisecond),
		nats.PingInterval(time.Second)) // notices soon that a connection is silent
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	return &natsClient{nc, js}, err
}

func (c *natsClient) publisher() (outbox.BatchPublisher, error) {
	return outboxnats.NewPublisher(c.js, outboxnats.PublisherConfig{})
}

func (c *natsClient) subscriber(
	ctx context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	for ctx.Err() == nil {
		s, err := outboxnats.NewOrderedSubscriber(ctx, c.js, h, outboxnats.OrderedConfig{
			Stream: stream, Subscriber: config,
			Consumer: jetstream.ConsumerConfig{Durable: durable, MaxAckPending: 1000},
		})
		if err == nil {
			return s, nil
		}
		slog.Warn("subscribing failed; the broker may be down", "error", err)
		pause(ctx, 50*time.Millisecond)
	}
	return nil, nil
}
