//go:build servers

package operate_test

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// lateSettle is a store that refuses to settle the first event until the others are settled.
type lateSettle struct {
	*storetest.Store
	first  outbox.ID
	others atomic.Int64 // that are not settled yet
}

func (s *lateSettle) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *lateSettle) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	isFirst := func(at storage.Position) bool { return at.Event == s.first }
	if s.others.Load() > 0 && slices.ContainsFunc(p.Published, isFirst) {
		return eventstore.SettleResult{}, errors.New("refused")
	}
	result, err := s.Store.Settle(ctx, p)
	s.others.Add(-int64(result.Published))
	return result, err
}

func TestRetainedEventsKeepTheirOrderAfterARefusedSettle(t *testing.T) {
	t.Parallel()
	for name, open := range shops {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t)
			var ids []outbox.ID
			for range 3 {
				id, err := s.place(t.Context())
				must(t, err)
				ids = append(ids, id)
			}
			store := &lateSettle{Store: storetest.Of(s.store), first: ids[0]}
			store.others.Store(2)
			broker := &outboxtest.RecordingPublisher{}
			// Each refusal halves the next settle and doubles the pause before it, so the default
			// limit would take minutes to reach single events.
			config := outbox.Config{Lease: eventually.Patience, MaxInFlight: 64}
			relay, err := outbox.NewRelay(store, broker, config)
			must(t, err)
			servicetest.Go(t, relay.Run)
			awaitRelay := func() {
				eventually.Equal(t, "pending events", func() int { return s.count(t, "outbox") }, 0)
			}
			awaitRelay()

			history := s.command(t, "history a")
			if !slices.IsSortedFunc(ids, func(a, b outbox.ID) int {
				return strings.Index(history, a.String()) - strings.Index(history, b.String())
			}) || !strings.Contains(history, ids[0].String()) {
				t.Errorf("got this history, want the order %v:\n%s", ids, history)
			}

			s.command(t, "events replay --all --consumer witness --write --reason repair")
			awaitRelay()
			var got []outbox.ID
			for _, m := range broker.Messages() {
				got = append(got, m.ID)
			}
			if want := slices.Concat(ids, ids); !slices.Equal(got, want) {
				t.Errorf("got the events %v, want %v", got, want)
			}
		})
	}
}

// The backup has a pending event, which the service handles before the backup is restored. The
// relay then publishes the event again, but the stream drops it as a repeat.
func TestManualsStepsAfterARestoreHandleEventsAgain(t *testing.T) {
	t.Parallel()
	s := shops["PostgreSQL"](t)
	conn, err := nats.Connect(natsenv.New(t).URL())
	must(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	must(t, err)
	start := func() *servicetest.Replica {
		config := s.config()
		config.Roles = []string{"relay", "consume"}
		config.Transport = outboxnats.NewTransport(js, outboxnats.TransportConfig{})
		return servicetest.Start(t, config)
	}
	await := func(table string, want int) {
		t.Helper()
		eventually.Equal(t, "rows of "+table, func() int { return s.count(t, table) }, want)
	}
	var bin string
	must(t, s.db.QueryRow("SELECT setting FROM pg_config WHERE name = 'BINDIR'").Scan(&bin))
	run := func(program string, args ...string) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(bin, program), args...)
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", program, err, output)
		}
	}

	_, err = s.place(t.Context())
	must(t, err)
	backup := filepath.Join(t.TempDir(), "backup")
	run("pg_dump", "--format=custom", "--file", backup, s.url)
	replica := start()
	await("inbox", 1)
	replica.Stop()

	_, err = s.db.Exec("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
	must(t, err)
	run("pg_restore", "--exit-on-error", "--dbname", s.url, backup)
	s = shopOnPostgreSQL(t, s.url)
	s.command(t, "sequences --write --reason restore")
	start()
	await("outbox_sent", 1)
	await("inbox", 0)

	s.command(t, "events replay --newer 1h --consumer witness --write --reason restore")
	await("inbox", 1)
}
