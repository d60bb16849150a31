//go:build servers

package simulate_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// forgetfulBroker is a transport with a setting that loses events.
type forgetfulBroker struct {
	transport.Transport
	isLossy   atomic.Bool
	published atomic.Int64
}

func (b *forgetfulBroker) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return b, nil
}

func (b *forgetfulBroker) Publish(context.Context, *outbox.Message) error {
	b.published.Add(1)
	return nil
}

func (b *forgetfulBroker) CheckDurability(context.Context, string) ([]string, error) {
	if b.isLossy.Load() {
		return []string{"it has no disk: add one"}, nil
	}
	return nil, nil
}

func TestStatusExplainsAHeldTopicUntilItsSettingIsCorrected(t *testing.T) {
	onEachLayout(t, func(w *simulate.World, store *simulate.Store) {
		broker := new(forgetfulBroker)
		broker.isLossy.Store(true)
		w.Start(simulate.Roles("relay"), func(c *service.Config) {
			broker.Transport, c.Transport = c.Transport, broker
		})
		store.Event()
		simulate.Pass(3 * time.Minute)
		w.Want("published events", int(broker.published.Load()), 0)
		w.Status().Has("it has no disk: add one")

		broker.isLossy.Store(false)
		simulate.Pass(time.Minute)
		w.Want("published events", int(broker.published.Load()), 1)
		w.Status().Lacks("it has no disk")
	})
}
