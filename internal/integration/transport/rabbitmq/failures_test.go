//go:build unix && servers

package rabbitmq_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
)

func testImpairedReplica(w *world) {
	w.service("orders").ExpectTakeover(w.service("orders"), event("k", "{}"))
}

func testCleanStop(w *world) {
	seen := map[outbox.ID]bool{}
	for round := range 8 {
		w.publish(events(1000, "")...)
		r := w.consume()
		for range 1000 {
			m := w.next(r)
			if seen[m.ID] {
				w.Fatalf("a message came again after %d clean stops", round)
			}
			seen[m.ID] = true
		}
		r.stop()
		w.must(r.wait())
	}
}

func testDeliveryLimit(w *world) {
	policy := "policies/" + w.vhost + "/limit"
	w.put(policy, `{"pattern": "", "apply-to": "queues", "definition": {"delivery-limit": 3}}`)
	eventually.True(w, "the policy is reported", func() bool {
		return strings.Contains(fmt.Sprint(w.publisher.CheckTopic(w.Context(), topic)), "limit")
	})
	sent := events(5, "k")
	w.publish(sent...)
	var fixed atomic.Bool
	r := w.subscribe(subscription{MaxHold: 50 * time.Millisecond},
		func(context.Context, *outbox.Message) error {
			if fixed.Load() {
				return nil
			}
			return inbox.ErrUnknownVersion
		})
	disconnected := 0
	eventually.True(w, "the subscriber pauses", func() bool {
		if _, err := r.Lag(w.Context()); err == nil || r.Stats().UnknownVersion < 2 {
			disconnected = 0
		}
		disconnected++
		return disconnected > 50
	})
	fixed.Store(true)
	_, err := w.node.API(w.Context(), "DELETE", policy, "")
	w.must(err)
	w.expect(r, sent...)
}

// A suspended queue looks to clients like one that their node cannot reach.
func testStalledNode(w *world) {
	counting := func(dials *atomic.Int64) outboxrabbitmq.Server {
		return outboxrabbitmq.Server{
			URLs: slices.Repeat(w.server.URLs, 2), Configure: func(*amqp.Config) { dials.Add(1) },
		}
	}
	var publishing, consuming atomic.Int64
	w.publisher, w.server = w.newPublisher(counting(&publishing)), counting(&consuming)
	r := w.consume()
	w.publish(event("k", "{}"))
	w.next(r)
	control := func(action string) {
		_, err := w.node.Eval(w.Context(), fmt.Sprintf(`{ok, Q} = rabbit_amqqueue:lookup(
			rabbit_misc:r(<<%q>>, queue, <<"witness">>)), sys:%s(amqqueue:get_pid(Q))`,
			w.vhost, action))
		w.must(err)
	}
	control("suspend")
	defer control("resume")
	eventually.True(w, "both clients reconnect", func() bool {
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		return w.publisher.Publish(ctx, event("k", "{}")) != nil &&
			publishing.Load() > 1 && consuming.Load() > 1
	})
}

// The backlog exceeds the 32 MiB that a subscriber keeps in memory.
func testLargeBacklog(w *world) {
	sent := events(50, "k")
	for _, m := range sent {
		m.Payload = bytes.Repeat(m.ID[:], 50_000)
		w.publish(m)
	}
	last := event("last", "{}")
	w.publish(last)
	received, done := context.WithCancel(w.Context())
	defer done()
	r := w.subscribe(subscription{},
		func(_ context.Context, m *outbox.Message) error {
			if m.ID != last.ID {
				<-received.Done()
			}
			return nil
		})
	w.expect(r, last)
	done()
	for i, m := range sent {
		if !bytes.Equal(w.next(r).Payload, m.Payload) {
			w.Fatalf("payload %d differs", i)
		}
	}
}
