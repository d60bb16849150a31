//go:build unix && servers

package redis_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestServersEntriesWithTheIDsOfLostOnesAreHandledInOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		// While the clock is behind the stream, the server counts on from the last id.
		w.do("xsetid", topic, fmt.Sprint(time.Now().Add(time.Hour).UnixMilli(), "-0"))
		slow, release := context.WithCancel(w.Context())
		defer release()
		r := w.subscribe()
		r.before = func(m *outbox.Message) error {
			if string(m.Payload) == "slow" {
				<-slow.Done()
			}
			return nil
		}
		w.start(r)
		w.publish("1")
		w.wantHandled(r, "1")
		putBack := w.saveFiles()

		lost := []*outbox.Message{event("2"), event("slow"), event("3")}
		for _, m := range lost {
			check(w.T, w.publisher.Publish(w.Context(), m))
		}
		eventually.True(w.T, "the replica has received all", func() bool {
			pending, err := w.admin.XPending(w.Context(), topic, group).Result()
			return err == nil && pending.Count == 2 && pending.Higher == w.entries()[3].ID
		})

		w.server.Kill()
		putBack()
		check(w.T, w.server.Restart(w.Context()))
		other := event("other")
		other.Key = "another producer's"
		publish := func(m *outbox.Message) {
			eventually.Succeeds(w.T, func() error { return w.publisher.Publish(w.Context(), m) })
		}
		for _, m := range append([]*outbox.Message{other}, lost...) {
			publish(m)
		}
		publish(event("4"))

		release()
		w.wantLogged(r, "REWOUND")
		w.wantLag(r, 0)
		handled := r.handled()
		isOther := func(payload string) bool { return payload == "other" }
		ofKey := slices.DeleteFunc(slices.Clone(handled), isOther)
		if want := "[1 2 slow 3 4]"; fmt.Sprint(ofKey) != want || len(handled) != 6 {
			w.Errorf("handled %v, want %s and the other producer's event", handled, want)
		}
	}, redisenv.SurvivesKill)
}

// saveFiles copies the server's append-only files, and returns a function that puts them back.
func (w *world) saveFiles() (putBack func()) {
	settings, err := w.admin.ConfigGet(w.Context(), "dir").Result()
	check(w.T, err)
	dir, saved := filepath.Join(settings["dir"], "appendonlydir"), w.TempDir()
	check(w.T, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		check(w.T, os.RemoveAll(dir))
		check(w.T, os.CopyFS(dir, os.DirFS(saved)))
	}
}
