//go:build servers

package failover_test

import (
	"context"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// lateCommit is a store whose first read is preceded by a call, so that none of the relay's own
// commits lie between the two.
type lateCommit struct {
	*storetest.Store
	commit func()
}

func (s lateCommit) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s lateCommit) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	s.commit()
	return s.Store.Read(ctx, p)
}

type publisher func(context.Context, *outbox.Message) error

func (p publisher) Publish(ctx context.Context, m *outbox.Message) error { return p(ctx, m) }

func TestAsynchronousCommitIsFlushedBeforeItsEventIsPublished(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			w.exec("ALTER SYSTEM SET wal_writer_delay = '10s'")
			w.exec("SELECT pg_reload_conf()")
			w.exec(`CREATE ROLE blind; GRANT ALL ON ALL TABLES IN SCHEMA public TO blind;
				GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO blind;
				REVOKE ALL ON FUNCTION pg_current_wal_insert_lsn FROM PUBLIC;
				CREATE UNLOGGED TABLE written (lsn pg_lsn)`)

			w.checkFlush(d.connect(t, w.db.URL))
			w.checkFlush(d.connect(t, w.db.URL+"&options=-crole%3Dblind"))
			w.revokeFunction(barrierWrite)
			w.checkFlush(d.connect(t, w.db.URL+"&options=-crole%3Dblind"))
		})
	}
}

// checkFlush publishes an event, which an asynchronous commit changes just before the relay's read.
func (w *world) checkFlush(c client) {
	must(w.T, c.enqueueEvent(w.Context()))
	commit := sync.OnceFunc(func() {
		w.exec(`BEGIN; SET LOCAL synchronous_commit = off; UPDATE outbox SET attempts = 0;
			INSERT INTO written VALUES (pg_current_wal_insert_lsn()); COMMIT`)
	})
	unflushed := -1
	publish := publisher(func(context.Context, *outbox.Message) error {
		unflushed = w.count("written WHERE lsn > pg_current_wal_flush_lsn()")
		return nil
	})

	relay, err := outbox.NewRelay(lateCommit{storetest.Of(c.store), commit}, publish,
		outbox.Config{Lease: eventually.Patience})
	must(w.T, err)
	_, err = relay.RunOnce(w.Context())
	must(w.T, err)
	if unflushed != 0 {
		w.Errorf("got %d unflushed commits at the publish, want 0", unflushed)
	}
}
