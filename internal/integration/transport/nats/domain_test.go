//go:build servers

package servertest

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestLeafNodeWithoutJetStreamNeedsItsHubsDomain(t *testing.T) {
	port, err := process.FreePort()
	check(t, err)
	hosted(t, func(o *server.Options) {
		o.JetStreamDomain = "hub"
		o.LeafNode.Host, o.LeafNode.Port = "127.0.0.1", port
	})
	hosted(t, func(o *server.Options) {
		o.JetStream = false
		hub := &url.URL{Scheme: "nats", Host: fmt.Sprint("127.0.0.1:", port)}
		o.LeafNode.Remotes = []*server.RemoteLeafOpts{{URLs: []*url.URL{hub}}}
	})

	lost := fromEnv()
	defer lost.Close()
	err = transporttest.EnsureTopics(t.Context(), lost, "orders")
	if !errors.Is(err, outbox.ErrUnreachable) ||
		!strings.Contains(err.Error(), "-js or, on a leaf node, set OUTBOXGEN_NATS_DOMAIN") {
		t.Errorf("got %v, want an outage that names its causes", err)
	}

	t.Setenv("OUTBOXGEN_NATS_DOMAIN", "hub")
	over := fromEnv()
	defer over.Close()
	eventually.Succeeds(t, func() error {
		return transporttest.EnsureTopics(t.Context(), over, "orders")
	})
	p, err := over.Publisher(t.Context(), transport.Topology{})
	check(t, err)
	m := event("k", `{}`)
	m.Topic = "orders"
	eventually.Succeeds(t, func() error { return p.Publish(t.Context(), m) })
}
