//go:build servers

package consumers_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func (s *suite[Tx]) testRollingDeploy() {
	config := inbox.Config{
		Catalogue: inbox.Catalogue{Service: "billing", Former: []string{"billing.posted"}},
	}
	old := consumer(s.store, config, s.book)
	for n, source := range []string{"billing", "orders"} {
		m := message(n)
		m.Source, m.Type = source, source+".posted"
		expect(s.T, old, m, inbox.OutcomeIgnored)

		next := inbox.New("books", s.store, map[string]inbox.Route[Tx]{m.TypeName(): s.book}).
			Configure(config)
		must(s.T, next.Upkeep(s.Context()))
		expect(s.T, old, m, inbox.ErrUnknownEvent)
		expect(s.T, next, m, inbox.OutcomeApplied)
		expect(s.T, old, m, inbox.OutcomeDuplicate)

		// The deploy was rolled back.
		execute(s.T, s.db, "UPDATE inbox_attempt SET failed_at = failed_at - "+s.month)
		expect(s.T, old, m, inbox.OutcomeIgnored)
	}
	equal(s.T, "effects", s.effects(), "[0 1]")
}

func (s *suite[Tx]) testAddedLocalConsumer() {
	s.testAddedConsumer(func(handlers ...inbox.Handler) outbox.Publisher {
		var topology transport.Topology
		for _, h := range handlers {
			topology.Consumers = append(topology.Consumers, transport.Consumer{Handler: h})
		}
		local := outboxlocal.NewTransport(outboxlocal.TransportConfig{})
		s.Cleanup(func() { _ = local.Close() })
		p, err := local.Publisher(s.Context(), topology)
		must(s.T, err)
		return p
	})
}

func (s *suite[Tx]) testAddedWebhookConsumer() {
	secrets := []string{"whsec_" + strings.Repeat("A", 32)}
	s.testAddedConsumer(func(handlers ...inbox.Handler) outbox.Publisher {
		r, err := outboxwebhook.NewReceiver(
			outboxwebhook.ReceiverConfig{Secrets: secrets}, handlers...)
		must(s.T, err)
		server := httptest.NewServer(r)
		s.Cleanup(server.Close)
		p, err := outboxwebhook.NewPublisher(outboxwebhook.PublisherConfig{
			Endpoints: map[string]outboxwebhook.Endpoint{
				"things": {URL: server.URL, Secrets: secrets},
			},
		})
		must(s.T, err)
		s.Cleanup(p.Close)
		return p
	})
}

// testAddedConsumer alternates between an old replica and one that adds the consumer books.
func (s *suite[Tx]) testAddedConsumer(start func(...inbox.Handler) outbox.Publisher) {
	stock := inbox.New("stock", s.store, map[string]inbox.Route[Tx]{
		"thing.happened@1": func(context.Context, Tx, *outbox.Message) error { return nil },
	})
	event := func(n int) *outbox.Message {
		m := message(n)
		m.Topic, m.Source, m.Key, m.ContentType = "things", "things", "key", "application/json"
		return m
	}
	old := start(stock)
	must(s.T, old.Publish(s.Context(), event(0)))
	next, second := start(stock, consumer(s.store, inbox.Config{}, s.book)), event(2)
	must(s.T, next.Publish(s.Context(), event(1)))
	equal(s.T, "held", errors.Is(old.Publish(s.Context(), second), outbox.ErrHeld), true)
	must(s.T, next.Publish(s.Context(), second))
	equal(s.T, "effects", s.effects(), "[1 2]")
}
