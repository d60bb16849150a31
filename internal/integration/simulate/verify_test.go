//go:build servers

package simulate_test

import (
	"context"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// slowToOpen gives a publisher's background work the time that it would have on a busy machine.
type slowToOpen struct{ transport.Transport }

func (s slowToOpen) Publisher(
	ctx context.Context, topology transport.Topology,
) (outbox.Publisher, error) {
	defer simulate.Pass(time.Second)
	return s.Transport.Publisher(ctx, topology)
}

func TestVerifyAnnouncesNoReplica(t *testing.T) {
	for name, create := range map[string]func(*simulate.World) *simulate.Store{
		"one store":      (*simulate.World).Single,
		"several stores": func(w *simulate.World) *simulate.Store { return w.Add("a")[0] },
	} {
		t.Run(name, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				store := create(w)
				w.Command(0, "verify",
					func(c *service.Config) { c.Transport = slowToOpen{c.Transport} })
				w.Want("reports", store.Int("SELECT count(*) FROM outbox_relay"), 0)
				w.Want("announcements", store.Int("SELECT count(*) FROM inbox_attempt"), 0)
			})
		})
	}
}
