//go:build servers

package servertest

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestVerifyWarnsOfAsynchronousPersistenceWithoutFailing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *jetstream.StreamConfig) { c.PersistMode = jetstream.AsyncPersistMode })
	var placed outbox.PayloadType
	placed.Topic = "orders.placed"
	config := servicetest.OnBroker(outboxtest.NewMemStore(1),
		outboxnats.NewTransport(w.js, outboxnats.TransportConfig{}), []outbox.PayloadType{placed})

	if out := servicetest.Command(t, config, "verify"); !strings.Contains(out, "AsyncPersistMode") {
		t.Errorf("want a warning about persistence, got:\n%s", out)
	}
}

func TestCheckTopicReportsAMissingConnection(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := publisher(t, w.js)
	w.nc.Close()
	if err := p.CheckTopic(t.Context(), "orders.placed"); err == nil ||
		!strings.Contains(err.Error(), "not connected") {
		t.Errorf("got %v", err)
	}
}
