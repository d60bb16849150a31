//go:build servers

package simulate_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/health"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// Package silence has the same story for every server, but in real time, where it cannot check the
// minute. The silences begin at different points of the clients' cycles of heartbeats and checks.
func TestWorkResumesWithinAMinuteWhenKafkaGoesSilent(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"busy", "idle"} {
		for _, quiet := range []time.Duration{2100, 6300, 9700} {
			quiet *= time.Millisecond
			t.Run(fmt.Sprint(state, "/", quiet), func(t *testing.T) {
				simulate.Test(t, func(w *simulate.World) {
					testSilentKafka(w, state == "busy", quiet)
				})
			})
		}
	}
}

func testSilentKafka(w *simulate.World, isBusy bool, quiet time.Duration) {
	store, network := w.Single(), startKafkaBehindGateway(w)
	var silencesInHandler atomic.Bool
	w.Before = func(context.Context, string, string) error {
		if silencesInHandler.Swap(false) {
			network.silence()
		}
		return nil
	}
	monitor := &health.Monitor{Grace: 15 * time.Second}
	for _, role := range []string{"consume", "relay"} {
		w.Start(simulate.Roles(role), network.use, func(c *service.Config) {
			c.Health = monitor
			c.Relay.MaxAttempts = 2 // the silence may cost one
		})
	}

	var labels []string
	enqueue := func() {
		for range 12 { // enough keys to use every partition
			labels = append(labels, store.Event())
		}
	}
	enqueue()
	store.Await(labels...)
	simulate.Pass(quiet)
	if isBusy {
		silencesInHandler.Store(true)
		enqueue()
		store.Await(labels[12])
	} else {
		network.silence()
	}

	// There are two rounds, because some work can slip through before a stall.
	began := time.Now()
	isPending := func(label string) bool { return store.Applied(label) == 0 }
	for range 2 {
		enqueue()
		for n := 1; slices.ContainsFunc(labels, isPending); n++ {
			if time.Since(began) >= time.Minute {
				w.Fatal("the work has not resumed after a minute")
			}
			w.Must(monitor.Check())
			if n%10 == 0 {
				w.Command(0, "status", network.use).Has("capturer").Lacks(handlerIsBlamed)
			}
			simulate.Pass(time.Second)
		}
	}
	w.Logf("resumed after %v", time.Since(began))
	store.Await(labels...)
}

const handlerIsBlamed = `(?i)slow.handler|handlers are stuck|a handler `

// gateway stands between Kafka and its clients, and can forget its connections.
type gateway struct {
	network kfake.VirtualNetwork
	seeds   []string

	mu    sync.Mutex
	links []*gatewayLink
}

// gatewayLink is one connection through a gateway.
type gatewayLink struct {
	client, server net.Conn
	isSilent       atomic.Bool
}

func startKafkaBehindGateway(w *simulate.World) *gateway {
	g := new(gateway)
	cluster, err := kfake.NewCluster(
		kfake.Ports(9092, 9093, 9094), kfake.ListenFn(g.network.Listen))
	w.Must(err)
	g.seeds = cluster.ListenAddrs()
	w.Cleanup(func() {
		cluster.Close()
		g.eachLink((*gatewayLink).close)
	})
	return g
}

// use gives a replica or a command a transport that connects through the gateway.
func (g *gateway) use(c *service.Config) {
	c.Transport = outboxkafka.NewTransport(
		[]kgo.Opt{kgo.SeedBrokers(g.seeds...), kgo.Dialer(g.dial)},
		outboxkafka.TransportConfig{Partitions: 3})
}

// silence drops whatever is sent over the connections that exist now. New connections work.
func (g *gateway) silence() { g.eachLink(func(l *gatewayLink) { l.isSilent.Store(true) }) }

func (g *gateway) eachLink(f func(*gatewayLink)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		f(l)
	}
}

func (g *gateway) dial(ctx context.Context, network, address string) (net.Conn, error) {
	server, err := g.network.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn, client := net.Pipe()
	l := &gatewayLink{client: client, server: server}
	go l.forward(server, client)
	go l.forward(client, server)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.links = append(g.links, l)
	return conn, nil
}

// forward copies one direction of a link. A silent link does not pass on its end either.
func (l *gatewayLink) forward(to, from net.Conn) {
	buffer := make([]byte, 4096)
	for {
		n, err := from.Read(buffer)
		if err == nil && !l.isSilent.Load() {
			_, err = to.Write(buffer[:n])
		}
		if err == nil {
			continue
		}
		if !l.isSilent.Load() {
			l.close()
		}
		return
	}
}

func (l *gatewayLink) close() {
	_ = l.client.Close()
	_ = l.server.Close()
}
