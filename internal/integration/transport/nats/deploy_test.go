//go:build servers

package servertest

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// The old replica leaves one key pending and overlaps with the new one.
func TestOrderedSubscriberTakesOverAnExistingDurable(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 3} {
		w, k := newWorld(t), newKeyOrder(t)
		config := orderedConfig(partitions)
		config.Consumer.AckWait = 30 * time.Second
		old := w.start(t, w.consumer(t, config.Consumer), config.Subscriber,
			func(ctx context.Context, m *outbox.Message) error {
				if m.Key == "key 7" {
					return errors.New("not in this release")
				}
				return k.handler()(ctx, m)
			})
		k.publish(w, 3)
		w.untilSettled(t, 3)
		startOrdered(t, w.js, config, k.handler())
		old.Stop()
		k.publish(w, 3)
		k.await()
	}
}

func TestChangingPartitionsDoesNotRepeatHistory(t *testing.T) {
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	for _, partitions := range []int{1, 3, 2, 1, 3} {
		config := orderedConfig(partitions)
		config.Consumer.AckWait = 30 * time.Second
		k.publish(w, 2)
		r := startOrdered(t, w.js, config, k.handler())
		k.await()
		stream, err := w.stream.Info(t.Context())
		check(t, err)
		eventually.Equal(t, "consumers that have acknowledged everything", func() (settled int) {
			for c := range w.stream.ListConsumers(t.Context()).Info() {
				if c.Delivered.Stream == stream.State.LastSeq && c.NumAckPending == 0 {
					settled++
				}
			}
			return settled
		}, partitions)
		r.Stop()
		if got := r.Stats().Acknowledged; got != 2*orderKeys {
			t.Errorf("%d partitions: handled %d events, want %d", partitions, got, 2*orderKeys)
		}
	}
}

// forgetful is an inbox with a very short retention.
type forgetful struct{ handlerFunc }

func (forgetful) Upkeep(context.Context) error { return nil }
func (forgetful) Config() inbox.Config         { return inbox.Config{Retention: 2} }

func TestUnsafePartitionChangesAreRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	config := orderedConfig(1)
	config.Consumer.FilterSubject = "orders.placed"
	w.publish(t, event("k", "0"))
	r := startOrdered(t, w.js, config, failWith(errors.New("blocked")))
	eventually.True(t, "a failure", func() bool { return r.Stats().Retried > 0 })
	config.Partitions, config.Subscriber.MinRetryDelay, config.Subscriber.MaxRetryDelay = 2, 1, 1
	for filter, want := range map[string]string{
		"orders.placed": "apply events twice", "orders.>": "separate deploys",
	} {
		config.Consumer.FilterSubject = filter
		_, err := outboxnats.NewOrderedSubscriber(t.Context(), w.js, forgetful{}, config)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}

func TestForbiddenHeartbeatsAreReported(t *testing.T) {
	t.Parallel()
	deny := &server.SubjectPermission{Deny: []string{"_OUTBOXGEN.>"}}
	for name, may := range map[string]*server.Permissions{
		"publish": {Publish: deny}, "subscribe": {Subscribe: deny},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
			r := startOrdered(t, connectAs(t, may, quiet), orderedConfig(1), failWith(nil))
			for _, err := range []error{r.Wait(), r.CheckOrder(t.Context())} {
				if err == nil || !strings.Contains(err.Error(), "_OUTBOXGEN.>") {
					t.Errorf("got error %v, want one that names the permission", err)
				}
			}
		})
	}
}

// The test runs itself as a consumer process that exits as soon as Run returns. Any answer left in
// its buffer would stall the successor for an hour.
func TestExitingProcessHandsMessagesBack(t *testing.T) {
	const variable = "OUTBOXGEN_TEST_CONSUMER"
	if url := os.Getenv(variable); url != "" {
		consumeAndExit(t, url)
	}
	t.Parallel()
	w, k := newWorld(t), newKeyOrder(t)
	w.consumer(t, jetstream.ConsumerConfig{AckWait: time.Hour, MaxAckPending: -1})
	k.publish(w, 5)

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"="+w.server.URL())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	startOrdered(t, w.js, orderedConfig(1), k.handler())
	k.await()
}

func consumeAndExit(t *testing.T, url string) {
	link := &slowConn{}
	nc, err := nats.Connect(url, nats.Timeout(eventually.Patience), nats.SetCustomDialer(link))
	check(t, err)
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	h := handlerFunc(func(context.Context, *outbox.Message) error {
		link.delay.Store(int64(10 * time.Millisecond))
		cancel()
		return errors.New("shutting down")
	})
	s, err := outboxnats.NewOrderedSubscriber(ctx, js, h, orderedConfig(1))
	check(t, err)
	check(t, s.Run(ctx))
	os.Exit(0)
}

// slowConn delays writes, so that the client's background flush loses the race with the exit.
type slowConn struct {
	net.Conn
	delay atomic.Int64
}

func (c *slowConn) Dial(network, address string) (_ net.Conn, err error) {
	c.Conn, err = net.Dial(network, address)
	return c, err
}

func (c *slowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(c.delay.Load()))
	return c.Conn.Write(p)
}
