//go:build servers

package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/testutil/consumedtest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func TestTheStoredPositionRevealsExpiryAfterTheOffsetsHaveExpired(t *testing.T) {
	t.Parallel()
	s := newSite(t, newWorld(t), "parcels", 1)
	var end int64
	handleOne := func(service *consumedtest.Service, wantLosses int) {
		t.Helper()
		subscriber, err := groupOf(s.name, s.name).Subscribe(
			s.w.transport(outboxkafka.TransportConfig{}),
			handlerFunc(func(context.Context, *outbox.Message) error { return nil }),
			subscribe.Config{Logger: slog.New(slog.DiscardHandler)})
		check(t, err)
		running := servicetest.Launch(t, service.Around(subscriber.Run))
		s.publish("k", "handled")
		end++
		eventually.Equal(t, "the commit", func() int64 { return s.committed().At }, end)
		running.Stop()
		if got := service.Losses(); len(got) != wantLosses {
			t.Errorf("up to offset %d: got the losses %q, want %d", end, got, wantLosses)
		}
	}
	expireAll := func() {
		s.expire(end)
		eventually.Succeeds(t, func() error {
			_, err := s.admin.DeleteGroup(t.Context(), s.name)
			return err
		})
	}

	service := new(consumedtest.Service)
	handleOne(service, 0)
	expireAll()
	handleOne(service, 0)

	s.publish("k", "unread")
	end++
	expireAll()
	handleOne(service, 1)
	handleOne(service, 1)

	expireAll()
	handleOne(new(consumedtest.Service), 0) // a new consumer
}

// tailLoss is a topic whose broker keeps only the first messages of those that a group has read.
// The payload "bad" fails until the group is started again.
type tailLoss struct {
	kept, lost, later string
	committed         int64 // before the loss
	isRunning         bool

	*site
	keptBytes int64
}

func TestServersEventsWithTheOffsetsOfLostOnesAreHandledInOrder(t *testing.T) {
	cases := map[string]*tailLoss{
		"running": {
			kept: "1", lost: "2 3", later: "a b c d", committed: 3, isRunning: true,
		},
		"running, with a lost message in memory": {
			kept: "1", lost: "2 bad 3", later: "a b c d", committed: 2, isRunning: true,
		},
		"the log has passed the commit":  {kept: "1", lost: "2 3", later: "a b c d", committed: 3},
		"the log is short of the commit": {kept: "1", lost: "2 3 4", later: "a b", committed: 4},
		"the log has passed the commit's metadata": {
			kept: "1 bad", lost: "2 3", later: "a b c d", committed: 1,
		},
		"the log ends between the commit and its metadata": {
			kept: "1", lost: "2 bad 3 4 5", later: "a b c", committed: 2,
		},
	}
	cluster := apachekafka.New(t, 1)
	logOf := func(c *tailLoss) string {
		return filepath.Join(cluster.DataDir(0), c.name+"-0", "00000000000000000000.log")
	}

	for _, c := range cases {
		c.site = apacheSite(t, cluster, 1)
		c.publish("", c.kept)
		file, err := os.Stat(logOf(c))
		check(t, err)
		c.keptBytes = file.Size()
		c.publish("", c.lost)
		c.readAll()
	}

	cluster.Stop()
	for _, c := range cases {
		check(t, os.Truncate(logOf(c), c.keptBytes))
	}
	check(t, cluster.Restart(t.Context()))

	for _, c := range cases {
		c.ensure(1)
		c.publish("k", c.later)
		if !c.isRunning {
			c.subscribe()
		}
	}
	for name, c := range cases {
		eventually.Equal(t, name, c.firstDeliveries, strings.Fields(c.later))
		end := int64(len(strings.Fields(c.kept + " " + c.later)))
		eventually.Equal(t, name+": the commit", func() int64 { return c.site.committed().At }, end)
	}
}

// readAll runs a subscriber until its commit covers the last message.
func (c *tailLoss) readAll() {
	running := c.subscribe("bad")
	last := &kgo.Record{Offset: int64(len(strings.Fields(c.kept+" "+c.lost))) - 1}
	eventually.Succeeds(c.T, func() error {
		commit := c.site.committed()
		if commit.At != c.committed || !handledBy(commit.At, commit.Metadata)(last) {
			return fmt.Errorf("the commit is %+v", commit)
		}
		return nil
	})
	if !c.isRunning {
		running.Stop()
	}
}

// firstDeliveries returns the payloads that were published after the loss, as they were handled.
func (c *tailLoss) firstDeliveries() (payloads []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.handled {
		if m.Key == "k" && !slices.Contains(payloads, string(m.Payload)) {
			payloads = append(payloads, string(m.Payload))
		}
	}
	return payloads
}
