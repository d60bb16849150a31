//go:build servers

package servertest

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestVerifyFailsOnAsynchronousPersistence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *jetstream.StreamConfig) { c.PersistMode = jetstream.AsyncPersistMode })
	var placed outbox.PayloadType
	placed.Topic = "orders.placed"
	config := servicetest.OnBroker(memstore.New(1),
		outboxnats.NewTransport(w.js, outboxnats.TransportConfig{}), []outbox.PayloadType{placed})

	out, code := servicetest.Try(t, config, "verify")
	if code == 0 || !strings.Contains(out, "AsyncPersistMode") {
		t.Errorf("want a problem with persistence, got exit code %d and:\n%s", code, out)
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
