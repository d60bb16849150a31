//go:build unix && servers

package redis_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// readAs takes entries from the group as another member, and leaves them pending.
func (w *world) readAs(member string, n int) {
	w.Helper()
	w.do("xreadgroup", "group", group, member, "count", n, "streams", topic, ">")
}

func TestServersPendingEntriesOfOtherMembersComeFirst(t *testing.T) {
	inWorld(t, func(w *world) {
		var payloads []string
		for i := range 400 { // several reads
			payloads = append(payloads, fmt.Sprint(i))
		}
		w.publish(payloads...)
		w.readAs("old-1", 150)
		w.readAs("old-2", 150)
		w.do("xack", topic, group, w.entries()[0].ID)

		r := w.start(w.subscribe())
		w.wantHandled(r, payloads[1:]...)
		wantNoText(w.T, r.logged(), "level=ERROR")
	})
}

func TestServersVerifyNamesAnotherReaderOfTheGroup(t *testing.T) {
	inWorld(t, func(w *world) {
		eventually.True(w.T, "the finding", func() bool {
			w.publish("a")
			w.readAs("old", 1)
			return strings.Contains(w.findings(),
				"problem consumer stock: topic "+topic+": another program reads the group "+group)
		})
	})
}

// cutter ends a connection instead of passing on the first reply that has a text.
type cutter struct {
	io.Writer
	proxy *tcpproxy.Proxy
	text  string
	isCut *atomic.Bool
}

func (c cutter) Write(reply []byte) (int, error) {
	if bytes.Contains(reply, []byte(c.text)) && !c.isCut.Swap(true) {
		go c.proxy.Cut()
		return 0, io.ErrClosedPipe
	}
	return c.Writer.Write(reply)
}

func TestServersLostReplyKeepsTheOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		large := strings.Repeat("x", 1<<20) // which ends a read
		w.publish("first", large, "last")
		var isCut atomic.Bool
		proxy := tcpproxy.New(w.T, w.server.Address())
		proxy.Filter(func(client io.Writer) io.Writer {
			return cutter{client, proxy, "first", &isCut}
		})
		w.use("redis://"+proxy.Address(), outboxredis.TransportConfig{})

		w.wantHandled(w.start(w.subscribe()), "first", large, "last")
		if !isCut.Load() {
			w.Error("no reply was lost")
		}
	})
}

func TestServersForgottenAcknowledgementsAreRepeated(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.start(w.subscribe())
		w.publish("a", "b")
		w.wantHandled(r, "a", "b")

		// The entry is pending again, as on a promoted replica that missed the acknowledgement.
		w.do("xclaim", topic, group, "outboxgen", 0, w.entries()[0].ID, "force")
		w.wantHandled(r, "a", "b")
	})
}

func TestServersReplicaThatLosesItsLeaseTakesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.start(w.subscribe())
		w.publish("a")
		w.wantHandled(r, "a")

		w.do("set", leaseKey, "another replica")
		w.publish("b")
		w.wantLogged(r, "another replica has taken the lease")
		if pending := w.admin.XPending(w.Context(), topic, group).Val(); pending.Count != 0 {
			w.Errorf("%d entries were delivered without the lease", pending.Count)
		}

		w.do("del", leaseKey)
		w.wantHandled(r, "a", "b")
	})
}

func TestServersRemovedEntriesAreReportedAndPassed(t *testing.T) {
	for name, remove := range map[string]func(*world){
		"pending": func(w *world) {
			w.readAs("outboxgen", 2)
			w.do("xtrim", topic, "maxlen", 2)
		},
		"trimmed": func(w *world) { w.do("xtrim", topic, "maxlen", 2) },
		"deleted": func(w *world) { w.do("xdel", topic, w.entries()[1].ID, w.entries()[3].ID) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.publish("a", "b", "c", "d")
				remove(w)
				remaining := w.payloads()
				r := w.start(w.subscribe())
				w.wantHandled(r, remaining...)
				wantText(w.T, r.logged(), "another program removed", "events replay", "entries=2")
				wantText(w.T, w.findings(), "problem consumer stock", "acknowledged them (2)")

				r.stop()
				w.publish("e")
				w.wantLag(r, 1)
				w.wantHandled(w.start(r), append(remaining, "e")...)
				if n := strings.Count(r.logged(), "level=ERROR"); n != 1 {
					w.Errorf("the loss was reported %d times, want once", n)
				}
			})
		})
	}
}

func TestServersLagSurvivesARestartWithoutAFalseLoss(t *testing.T) {
	inWorld(t, func(w *world) {
		w.publish("a", "b", "c")
		r := w.start(w.subscribe())
		w.wantHandled(r, "a", "b", "c")
		r.stop()
		w.publish("d", "e")
		w.do("xtrim", topic, "maxlen", 3)

		w.server.Kill()
		w.restart()
		w.wantLag(r, 2)
		w.wantHandled(w.start(r), "a", "b", "c", "d", "e")
		wantNoText(w.T, r.logged(), "level=ERROR")
	}, redisenv.SurvivesKill)
}

func TestServersRewoundGroupIsReadAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		var deliveries atomic.Int64
		r := w.subscribe()
		r.before = func(*outbox.Message) error {
			deliveries.Add(1)
			return nil
		}
		w.publish("a", "b")
		w.wantHandled(w.start(r), "a", "b")

		w.do("xgroup", "setid", topic, group, 0)
		eventually.Equal(w.T, "the deliveries", deliveries.Load, 4)
		w.wantLag(r, 0)
		wantNoText(w.T, r.logged(), "level=ERROR")
	})
}

func TestServersEmptyServerGetsItsGroupAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		r := w.start(w.subscribe())
		w.publish("a")
		w.wantHandled(r, "a")

		w.server.Kill()
		w.restart()
		w.publishEventually("b")
		w.wantHandled(r, "a", "b")
		wantText(w.T, r.logged(), "the group was missing", "events replay")
	}, "appendonly no")
}

func TestServersServiceLoggerGetsTheTransportsWarnings(t *testing.T) {
	inWorld(t, func(w *world) {
		r := new(replica)
		all := topology(r)
		all.Logger = slog.New(slog.NewTextHandler(r, nil))

		w.do("xgroup", "destroy", topic, group)
		check(w.T, w.transport.Ensure(w.Context(), all))
		wantText(w.T, r.logged(), "the group was missing")

		w.do("acl", "setuser", "default", "-@scripting")
		_, err := w.transport.Publisher(w.Context(), all)
		check(w.T, err)
		wantText(w.T, r.logged(), "the stream cannot be trimmed")
	})
}

func TestServersBusyConsumerShowsHowFarItHasCaughtUp(t *testing.T) {
	inWorld(t, func(w *world) {
		var isFixed atomic.Bool
		r := w.subscribe()
		r.before = func(m *outbox.Message) error {
			if string(m.Payload) == "early" && isFixed.Load() {
				return nil
			}
			return errors.New("not yet")
		}
		caughtUp := r.Subscriber.(interface{ CaughtUp() time.Time }).CaughtUp
		w.do("xadd", topic, "1-1", "payload", "early")
		began := time.Now()
		w.wantLag(w.start(r), 1)
		w.publish("late")
		w.wantLag(r, 2)
		if at := caughtUp(); !at.IsZero() {
			w.Errorf("it has caught up to %v, although its first entry is pending", at)
		}

		isFixed.Store(true)
		w.wantLag(r, 1)
		if at := caughtUp(); at.Before(began) {
			w.Errorf("it has caught up to %v, want at least %v", at, began)
		}
	})
}

func TestServersRejectedEntryIsLoggedWithItsID(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("xadd", topic, "1234-5", "payload", "hello")
		r := new(replica)
		all := topology(r)
		var err error
		r.Subscriber, err = w.transport.Subscriber(w.Context(), all, all.Consumers[0],
			subscribe.Config{Logger: slog.New(slog.NewTextHandler(r, nil))})
		check(w.T, err)

		w.wantLogged(w.start(r), "rejected a message")
		wantText(w.T, r.logged(), "entry 1234-5")
	})
}

// Redis replays the transactions of its append-only file with the default user's rights.
func TestServersRestartWithoutADefaultUserKeepsEveryUnacknowledgedEntry(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	w := &world{T: t, server: redisenv.New(t, build, "user default off", "appendfsync always",
		userWithListedRights(topic))}
	w.use(w.userURL(password), outboxredis.TransportConfig{})
	r := w.start(w.subscribe())
	w.publish("handled")
	w.wantHandled(r, "handled")
	r.stop()

	// Both replicas leave the entry pending. The second one claims it, with a single command.
	w.publish("pending")
	for range 2 {
		var isTried atomic.Bool
		failing := w.subscribe()
		failing.before = func(*outbox.Message) error {
			isTried.Store(true)
			return errors.New("not yet")
		}
		w.start(failing)
		eventually.True(t, "the entry is tried", isTried.Load)
		failing.stop()
	}
	w.publish("unread")

	w.server.Kill()
	w.restart()
	r = w.start(w.subscribe())
	w.wantHandled(r, "pending", "unread")
	wantNoText(t, r.logged(), "level=ERROR")
}
