//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func TestOrderedSubscriber(t *testing.T) {
	t.Parallel()
	conformance.TestSubscriber(t,
		func(t *testing.T, ackWait time.Duration) conformance.SubscriberHarness {
			w := newWorld(t, onTopic)
			return w.harness(t, conformance.SubscriberHarness{
				Subscribe: func(h inbox.Handler, c subscribe.Config) (conformance.Member, error) {
					nc, js := w.connect(t)
					config := orderedConfig(2)
					config.Consumer.AckWait, config.Subscriber = ackWait, c
					s, err := outboxnats.NewOrderedSubscriber(t.Context(), js, h, config)
					return conformance.Member{Subscriber: s, Crash: nc.Close}, err
				},
				Unsettled: func(ctx context.Context) (int, error) { return w.outstanding(ctx) },
			})
		})
}

func TestOrderedReplicasSharePartitionsAndHandThemOver(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	config := orderedConfig(3)
	config.Consumer.AckWait = 10 * time.Second
	var replicas []*orderedReplica
	for range 3 {
		replicas = append(replicas, startOrdered(t, w.js, config, k.handler()))
		eventually.True(t, "every replica has work", func() bool {
			var before []int64
			for _, r := range replicas {
				before = append(before, r.Stats().Acknowledged)
			}
			k.publish(w, 2)
			k.await()
			for i, r := range replicas {
				if r.Stats().Acknowledged == before[i] {
					return false
				}
			}
			return true
		})
	}
	for _, r := range replicas[:2] {
		r.Cancel()
		k.publish(w, 10)
		k.await()
		check(t, r.Wait())
	}
}

// The server sends events into a silent connection. Their successors arrive first afterwards.
func TestOrderedSubscriberWaitsForLostDeliveries(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	proxy, js := w.connectByProxy(t)
	config := orderedConfig(1)
	config.Consumer.AckWait = 3 * time.Second // longer than the client waits for a silent pull
	startOrdered(t, js, config, k.handler())
	eventually.True(t, "a lost delivery", func() bool {
		k.publish(w, 1)
		k.await()
		before := w.look(t).Delivered.Consumer
		proxy.Silence()
		k.publish(w, 1)
		defer proxy.Cut()
		return w.look(t).Delivered.Consumer > before
	})
	k.publish(w, 2)
	k.await()
}

func TestOrderedReplicasKeepOrderUnderFaults(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			t.Parallel()
			w, k := newWorld(t), newKeyOrder(t)
			var calls atomic.Int64
			flaky := handlerFunc(func(ctx context.Context, m *outbox.Message) error {
				if calls.Add(1)%7 == 0 {
					return errors.New("try again")
				}
				return k.handler()(ctx, m)
			})
			type process struct {
				*orderedReplica
				proxy *tcpproxy.Proxy
				js    jetstream.JetStream
			}
			launch := func() process {
				proxy, js := w.connectByProxy(t)
				return process{startOrdered(t, js, orderedConfig(partitions), flaky), proxy, js}
			}
			fleet := []process{launch(), launch()}
			for _, fault := range rand.New(rand.NewPCG(1, uint64(partitions))).Perm(4) {
				k.publish(w, 5)
				switch oldest := fleet[0]; fault {
				case 0:
					fleet = append(fleet[1:], launch())
					oldest.Cancel()
				case 1:
					oldest.proxy.Silence()
					oldest.js.Conn().Close()
					fleet = append(fleet[1:], launch())
				case 2:
					oldest.proxy.Cut()
				case 3: // The other replica takes over, and then the cut-off one returns.
					oldest.proxy.Silence()
					k.publish(w, 5)
					k.await()
					oldest.proxy.Cut()
				}
				k.publish(w, 5)
				k.await()
			}
		})
	}
}

// Each release knows only every other event of a key, so the partition has to move back and forth.
func TestOrderedPartitionMovesToReplicaThatKnowsEvent(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	config := orderedConfig(1)
	config.Consumer.AckWait = 10 * time.Second
	for parity := range byte(2) {
		startOrdered(t, w.js, config,
			handlerFunc(func(ctx context.Context, m *outbox.Message) error {
				if m.Payload[0]%2 != parity {
					return inbox.ErrUnknownEvent
				}
				return k.handler()(ctx, m)
			}))
	}
	k.publish(w, 3)
	k.await()
}

// More events fail than the subscriber keeps in memory, so some wait on the server.
func TestOrderedHandoverDoesNotWaitForRetryDelays(t *testing.T) {
	t.Parallel()
	const n = 1100
	w := newWorld(t)
	var all []*outbox.Message
	for i := range n {
		all = append(all, event(fmt.Sprint(i), "0"))
	}
	check(t, errors.Join(publisher(t, w.js).PublishBatch(t.Context(), all)...))
	config := orderedConfig(1)
	config.Subscriber.MinRetryDelay, config.Subscriber.MaxRetryDelay = 99*time.Hour, 99*time.Hour
	first := startOrdered(t, w.js, config, failWith(errors.New("the database is down")))
	eventually.True(t, "all failed", func() bool { return first.Stats().Retried >= n })
	first.Stop()
	startOrdered(t, w.js, config, failWith(nil))
	w.untilSettled(t, 0)
}

func failWith(err error) handlerFunc {
	return func(context.Context, *outbox.Message) error { return err }
}

func TestOrderedRunEndsOnFatalErrors(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	expect := func(r *orderedReplica, want error) {
		t.Helper()
		if err := r.Wait(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	w.publish(t, event("k", "0"))
	expect(startOrdered(t, w.js, orderedConfig(2), failWith(outbox.ErrUnusable)),
		outbox.ErrUnusable)
	r := startOrdered(t, w.js, orderedConfig(2), failWith(nil))
	check(t, w.stream.DeleteConsumer(t.Context(), "stock-2-of-2"))
	expect(r, subscribe.ErrConsumerGone)
	r = startOrdered(t, w.js, orderedConfig(2), failWith(nil))
	w.nc.Close()
	expect(r, subscribe.ErrConsumerGone)
}

func TestOrderedConfigIsValidated(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for want, config := range map[string]outboxnats.OrderedConfig{
		"Stream is required": {}, "Durable is required": {Stream: "ORDERS"},
		"Partitions is -1": orderedConfig(-1), "Partitions is 33": orderedConfig(33),
	} {
		_, err := outboxnats.NewOrderedSubscriber(t.Context(), w.js, failWith(nil), config)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}
