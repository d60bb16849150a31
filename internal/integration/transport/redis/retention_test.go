//go:build unix && servers

package redis_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestServersTrimmingKeepsWhatAnyGroupNeeds(t *testing.T) {
	inWorld(t, func(w *world) {
		for i, payload := range []string{"a", "b", "c", "d"} {
			w.do("xadd", topic, i+1, "payload", payload) // in 1970
		}
		w.publish("recent")
		r := w.start(w.subscribe())
		w.wantLag(r, 0)
		w.do("xgroup", "create", topic, "slow", 1)
		// A new publisher trims at once. Each step removes something, which shows that it has run.
		wantAfterTrimming := func(payloads ...string) {
			w.Helper()
			w.use(w.server.URL(), outboxredis.TransportConfig{})
			eventually.Equal(w.T, "the stream", w.payloads, payloads)
		}

		wantAfterTrimming("b", "c", "d", "recent")
		wantText(w.T, w.findings(), "problem topic "+topic+": the group slow", "cannot shrink")
		if _, err := w.transport.Retention(w.Context(), topic); !errors.Is(err,
			errors.ErrUnsupported) {
			w.Errorf("Retention of a stream that cannot shrink: got %v", err)
		}

		w.do("xreadgroup", "group", "slow", "m", "streams", topic, ">")
		w.do("xack", topic, "slow", 2, 4)
		wantAfterTrimming("c", "d", "recent")

		w.do("xack", topic, "slow", 3, w.entries()[2].ID)
		wantAfterTrimming("recent")
		if kept, err := w.transport.Retention(w.Context(), topic); kept != 24*time.Hour {
			w.Errorf("Retention: got %v and %v, want a day", kept, err)
		}
		if findings := w.findings(); findings != "" {
			w.Errorf("got %s", findings)
		}
	})
}

func TestServersIdleStreamExpiresAndNewGroupMissesNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.use(w.server.URL(), outboxredis.TransportConfig{Retention: time.Millisecond})
		w.do("xgroup", "destroy", topic, group)
		w.publish("a", "b")
		eventually.Equal(w.T, "the stream", w.payloads, nil)

		check(w.T, w.transport.Ensure(w.Context(), topology(nil)))
		w.publish("c")
		r := w.start(w.subscribe())
		w.wantHandled(r, "c")
		eventually.Equal(w.T, "the stream", w.payloads, nil)
		wantNoText(w.T, r.logged(), "level=ERROR")
	})
}

func TestServersPublisherHasTrimmedWhenItIsReturned(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("xadd", topic, 1, "payload", "old")
		w.do("xgroup", "setid", topic, group, "$")
		w.use(w.server.URL(), outboxredis.TransportConfig{})
		if left := w.payloads(); len(left) > 0 {
			w.Errorf("a relay that runs once would leave %q", left)
		}
	})
}

func TestServersOwnConsumerThatKeepsOldEntriesIsOnlyAWarning(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("xadd", topic, 1, "payload", "old")
		wantText(w.T, w.findings(), "warning topic "+topic+": the group "+group)
	})
}

func TestServersRetentionIsThatOfTheRelay(t *testing.T) {
	inWorld(t, func(w *world) {
		const month = 30 * 24 * time.Hour
		w.use(w.server.URL(), outboxredis.TransportConfig{Retention: month})
		add := func(stream string, age time.Duration) {
			w.do("xadd", stream, time.Now().Add(-age).UnixMilli(), "payload", "a")
		}
		add(topic, month/2)
		w.do("xgroup", "create", topic, "behind", 0)
		add("untrimmed", month)
		add("new", time.Hour)
		add("capped", 2*month)
		add("capped", month)
		w.do("xtrim", "capped", "maxlen", 1)

		// An operator's command does not have the relay's setting.
		w.transport = newTransport(w.T, w.server.URL(), outboxredis.TransportConfig{})
		check(w.T, w.transport.Ensure(w.Context(), transport.Topology{Topics: []string{topic}}))
		unknown := fmt.Sprint("0s ", errors.ErrUnsupported)
		for stream, want := range map[string]string{
			topic: "720h0m0s <nil>", "untrimmed": "0s <nil>",
			"new": unknown, "capped": unknown, "missing": unknown,
		} {
			if got := fmt.Sprint(w.transport.Retention(w.Context(), stream)); got != want {
				w.Errorf("%s: got %s, want %s", stream, got, want)
			}
		}
		if findings := w.findings(); findings != "" {
			w.Errorf("a group within the relay's retention has %s", findings)
		}
	})
}
