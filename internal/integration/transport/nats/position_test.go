//go:build servers

package servertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testutil/consumedtest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// reading is a world with a consumer that keeps its position, as in a service.
type reading struct {
	*testing.T
	*world
	consumedtest.Service
	dir          string // has the server's files
	config       outboxnats.OrderedConfig
	handled, log record
}

func newReading(t *testing.T, stream jetstream.StreamConfig) *reading {
	r := &reading{T: t, dir: t.TempDir(), config: orderedConfig(1)}
	r.world = r.startServer()
	stream.Name, stream.Subjects = "ORDERS", append(stream.Subjects, "orders.placed")
	var err error
	r.stream, err = r.js.CreateStream(t.Context(), stream)
	check(t, err)

	r.config.Consumer.FilterSubject = "orders.placed"
	r.config.Subscriber.Logger = r.log.logger(slog.LevelInfo)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(strings.Join(r.log.all(), ""))
		}
	})
	return r
}

// startServer starts a server on the files, with an address of its own.
func (r *reading) startServer() *world {
	server, err := natsenv.Start(natsenv.Config{StoreDir: r.dir})
	check(r, err)
	r.Cleanup(server.Stop)
	w := &world{server: server}
	w.nc, w.js = w.connect(r)
	return w
}

func (r *reading) restart() {
	check(r, r.server.Restart())
	r.nc, r.js = r.connect(r)
}

// subscribe starts a replica on a connection of its own.
func (r *reading) subscribe(h handlerFunc) *servicetest.Task {
	_, js := r.connect(r)
	s, err := outboxnats.NewOrderedSubscriber(r.Context(), js, h, r.config)
	check(r, err)
	return servicetest.Launch(r.T, r.Around(s.Run))
}

func (r *reading) note(_ context.Context, m *outbox.Message) error {
	r.handled.add(string(m.Payload))
	return nil
}

// handle publishes an event and waits until it is handled.
func (r *reading) handle(payload string) {
	r.publish(r.T, event("", payload))
	eventually.True(r.T, payload+" is handled", func() bool { return r.handled.has(payload) })
}

// deploy runs a replica until it has handled a new event, and so has examined the stream.
func (r *reading) deploy(payload string) {
	defer r.subscribe(r.note).Stop()
	r.handle(payload)
}

// expire makes all messages expire, and leaves the stream with a MaxAge.
func (r *reading) expire(maxAge time.Duration) {
	config := r.stream.CachedInfo().Config
	config.MaxAge, config.Duplicates = 100*time.Millisecond, 100*time.Millisecond
	_, err := r.js.UpdateStream(r.Context(), config)
	check(r, err)
	eventually.True(r.T, "expiry", func() bool {
		info, err := r.stream.Info(r.Context())
		return err == nil && info.State.Msgs == 0
	})
	config.MaxAge = maxAge
	_, err = r.js.UpdateStream(r.Context(), config)
	check(r, err)
}

func (r *reading) wantLosses(want int) {
	r.Helper()
	if got := r.Losses(); len(got) != want {
		r.Errorf("got the losses %q, want %d", got, want)
	}
}

func TestExpiryOfAnotherSubjectIsNoLoss(t *testing.T) {
	t.Parallel()
	r := newReading(t, jetstream.StreamConfig{Subjects: []string{"invoices"}, MaxAge: time.Hour})
	r.deploy("first")
	for range 3 {
		_, err := r.js.Publish(t.Context(), "invoices", nil)
		check(t, err)
	}

	// A replica that has found nothing more in a pull knows that those are not its messages.
	eventually.True(t, "a position beyond the invoices", func() bool {
		pulls, err := r.nc.SubscribeSync("$JS.API.CONSUMER.MSG.NEXT.>")
		r.subscribed(t, err)
		replica := r.subscribe(r.note)
		for range 2 {
			_, err = pulls.NextMsg(eventually.Patience)
			check(t, err)
		}
		replica.Stop()
		positions, _ := r.ReadPositions(t.Context(), "stock")
		return strings.Contains(fmt.Sprint(positions), ":{5 ")
	})
	r.expire(time.Hour)
	r.server.Stop()
	r.restart()
	r.deploy("second")
	r.wantLosses(0)

	r.publish(t, event("", "unread"))
	r.expire(time.Hour)
	r.deploy("third")
	r.deploy("fourth")
	r.wantLosses(1)
}

func TestMessagesThatExpireWhileNoReplicaRunsAreReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		stream      jetstream.StreamConfig
		isReceived  bool
		laterMaxAge time.Duration
	}{
		"a killed replica had received them": {isReceived: true, laterMaxAge: time.Hour},
		"the limit has been lifted since":    {},
		"the stream is a work queue": {
			stream:      jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy},
			laterMaxAge: time.Hour,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReading(t, c.stream)
			r.deploy("first")
			r.deploy("second")
			r.wantLosses(0)

			r.publish(t, event("", "unhandled"))
			if c.isReceived {
				durable, err := r.stream.Consumer(t.Context(), "stock")
				check(t, err)
				_, err = durable.Next(jetstream.FetchMaxWait(eventually.Patience))
				check(t, err)
			}
			r.expire(c.laterMaxAge)
			r.deploy("third")
			r.wantLosses(1)
		})
	}
}

func TestAReplicaThatSavesNoPositionCausesNoReport(t *testing.T) {
	t.Parallel()
	r := newReading(t, jetstream.StreamConfig{MaxAge: time.Hour})
	r.deploy("first")
	r.Freeze()
	r.deploy("second")
	r.deploy("third")
	check(t, r.stream.Purge(t.Context(), jetstream.WithPurgeKeep(1)))
	r.deploy("fourth")
	r.wantLosses(0)
}

// save copies one of the stream's directories, and returns a function that puts the copy back. The
// server must be stopped for both.
func (r *reading) save(name string) (putBack func()) {
	dir, saved := filepath.Join(r.dir, "jetstream/$G/streams/ORDERS", name), r.TempDir()
	check(r, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		check(r, os.RemoveAll(dir))
		check(r, os.CopyFS(dir, os.DirFS(saved)))
	}
}

func TestEventsWithTheSequencesOfLostOnesAreHandledInOrder(t *testing.T) {
	t.Parallel()
	for _, durable := range []string{"older", "moved back", "left ahead"} {
		for _, replica := range []string{"running", "stopped", "killed"} {
			t.Run(durable+"/"+replica, func(t *testing.T) {
				t.Parallel()
				loseTail(newReading(t, jetstream.StreamConfig{}), durable, replica)
			})
		}
	}
}

// loseTail has the server lose events that a replica has received. Another producer's events take
// their sequences, and the lost events and their successors follow.
func loseTail(r *reading, durable, replica string) {
	order := newKeyOrder(r.T)
	slow, release := context.WithCancel(r.Context())
	defer release()
	var hasFailed sync.Map
	handler := func(ctx context.Context, m *outbox.Message) error {
		switch {
		case m.Key == "slow":
			r.handled.add("slow")
			<-slow.Done()
			return nil
		case m.Key == "failing" && slow.Err() == nil:
			r.handled.add("failing")
			return errors.New("no stock")
		}
		if _, ok := hasFailed.LoadOrStore(m.ID, true); !ok {
			return errors.New("the first attempt fails, so a stale acknowledgement would lose it")
		}
		return order.handler()(ctx, m)
	}

	running := r.subscribe(handler)
	order.publish(r.world, 1)
	order.await()
	r.untilSettled(r.T, 0)
	running.Stop()
	if replica == "killed" {
		r.Freeze()
	}
	r.server.Stop()
	putBackMessages, putBackDurable := r.save("msgs"), r.save("obs")
	r.restart()

	running = r.subscribe(handler)
	lost := order.next(2)
	r.publish(r.T, lost...)
	order.await()
	r.untilSettled(r.T, 0)
	if replica == "running" {
		lost = append(lost, event("slow", "0"), event("failing", "0"), event("failing", "1"))
		order.published["failing"] = 2
		r.publish(r.T, lost[len(lost)-3:]...)
		eventually.True(r.T, "events in memory", func() bool {
			return r.handled.has("slow") && r.handled.has("failing")
		})
	} else {
		running.Stop()
	}

	var later []*outbox.Message
	for i := range 50 {
		later = append(later, event("other", fmt.Sprint(i)))
	}
	order.published["other"] = len(later)
	later = slices.Concat(later, lost, order.next(1))

	r.server.Stop()
	putBackMessages()
	switch durable {
	case "older":
		putBackDurable()
	case "left ahead": // as by an earlier server, which does not compare a durable with its stream
		leaveAhead, hidden := r.save("obs"), r.startServer()
		hidden.publish(r.T, later...)
		hidden.server.Stop()
		leaveAhead()
		later = nil
	}
	r.restart()
	r.publish(r.T, later...)

	release()
	if replica != "running" {
		r.subscribe(handler)
	}
	order.await()
	r.untilSettled(r.T, 0)
	r.wantLosses(0)
	if durable == "left ahead" && !r.log.has("reading messages again") {
		r.Error("the durable was not ahead, so the test has not read messages by sequence")
	}
}
