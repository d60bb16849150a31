//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// lockedBroker is a transport whose publishes fail while the credentials are rejected.
type lockedBroker struct {
	transport.Transport
	rejected *atomic.Bool
}

func (b lockedBroker) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return b, nil
}

func (b lockedBroker) Publish(context.Context, *outbox.Message) error {
	if b.rejected.Load() {
		return errors.Join(outbox.ErrUnreachable, transport.ErrCredentials)
	}
	return nil
}

func TestRejectedCredentialsAreReportedUntilTheyWork(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		var rejected atomic.Bool
		replica := w.Start(simulate.Roles("relay"), func(c *service.Config) {
			c.Transport = lockedBroker{c.Transport, &rejected}
			c.CheckLogin = func(context.Context) error {
				if rejected.Load() {
					return errors.New("Error 1045 (28000): Access denied")
				}
				return errors.New("connection refused")
			}
		})
		for _, want := range []int{0, 1, 0} {
			rejected.Store(want == 1)
			store.Event()
			simulate.Pass(3 * time.Minute)
			for _, server := range []string{"database", "broker"} {
				w.Want(server, replica.Gauge(metric.CredentialsRejected, server), want)
				if line := server + " rejects its credentials"; want == 1 {
					w.Status().Has(line)
				} else {
					w.Status().Lacks(line)
				}
			}
		}
	})
}

func TestRejectionEndsWhenTheRelayPublishesAgain(t *testing.T) {
	onEachLayout(t, func(w *simulate.World, store *simulate.Store) {
		var rejected atomic.Bool
		rejected.Store(true)
		w.Start(simulate.Roles("relay"), func(c *service.Config) {
			c.Transport = lockedBroker{c.Transport, &rejected}
		})
		store.Event()
		simulate.Pass(time.Minute)
		w.Status().Has("broker rejects its credentials")
		rejected.Store(false)
		pending := func() int { return store.Int("SELECT count(*) FROM outbox") }
		eventually.Equal(w, "pending events", pending, 0)
		simulate.Pass(40 * time.Second) // for a heartbeat and a report
		w.Status().Lacks("broker rejects its credentials")
	})
}

// mirror is a transport whose topics refuse every event.
type mirror struct{ transport.Transport }

func (m mirror) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return m, nil
}

func (mirror) Publish(context.Context, *outbox.Message) error {
	return outbox.Doubtful(errors.New("the topic is a mirror"))
}

func TestVerifyWarnsOfATopicThatRefusesTheRelaysEvents(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		store := w.Single()
		w.Start(func(c *service.Config) { c.Transport = mirror{c.Transport} },
			simulate.Roles("relay"))
		w.Command(operate.ExitOK, "verify").Lacks("WARNING publishing")
		store.Event()
		simulate.Pass(time.Minute)
		w.Command(operate.ExitOK, "verify").
			Has("WARNING publishing: topic charges has events that could not be published")
		for range 5 {
			store.Event()
		}
		simulate.Pass(time.Minute)
		w.Command(operate.ExitOK, "verify").Has("topic charges accepts no events: .* is a mirror")
	})
}
