//go:build unix && servers

package sqlite_test

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// openAlone returns a world whose pool has one connection, with a journal mode and a sync level.
func openAlone(t *testing.T, driver, journal, level string) *world {
	w := &world{T: t, path: filepath.Join(memdir.New(t), "test.db")}
	w.must(os.WriteFile(w.path, migrated(t, driver, "plain"), 0o600))
	options := strings.NewReplacer("(wal)", "("+journal+")", "(full)", "("+level+")")
	w.pool = openFile(t, driver, w.path, options.Replace(settings))
	w.pool.SetMaxOpenConns(1)
	w.store = events.NewStore(w.pool)
	return w
}

func TestStoreRaisesSynchronousForItsOwnTransactions(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for _, test := range []struct {
			journal, level string
			inside, after  int
		}{
			{"wal", "off", 2, 0}, {"wal", "normal", 2, 1}, {"wal", "full", 2, 2},
			{"wal", "extra", 3, 3}, {"delete", "full", 3, 2}, {"truncate", "normal", 2, 1},
		} {
			w := openAlone(t, driver, test.journal, test.level)
			var inside, after int
			w.must(w.store.Transact(t.Context(), func(tx *sql.Tx) error {
				return tx.QueryRow("PRAGMA synchronous").Scan(&inside)
			}))
			w.must(w.pool.QueryRow("PRAGMA synchronous").Scan(&after))
			if inside != test.inside || after != test.after {
				t.Errorf("got the level %d inside and %d after, want %+v", inside, after, test)
			}
		}
	})
}

func TestFileWithoutAJournalIsRefused(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for _, journal := range []string{"off", "memory"} {
			w := openAlone(t, driver, journal, "full")
			err := w.store.Transact(t.Context(), func(*sql.Tx) error { return nil })
			if !errors.Is(err, outbox.ErrUnusable) {
				t.Errorf("%s: got %v, want %v", journal, err, outbox.ErrUnusable)
			}
		}
	})
}

// The log grows only by a commit, and the store's commits sync all of it.
func TestRelaySyncsTheProgramsOwnCommitBeforeItPublishes(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for level, wantsSync := range map[string]bool{"normal": true, "full": false} {
			w := openAlone(t, driver, "wal", level)
			_, err := w.pool.Exec("PRAGMA user_version = 7")
			w.must(err)
			w.must(w.tryEnqueue(thing("key", 1)))
			relay := storage.ID{1}
			_, err = parts.Of(w.store).Join(t.Context(),
				eventstore.JoinParams{Relay: relay, Lease: eventually.Patience})
			w.must(err)
			logSize := func() int64 {
				info, err := os.Stat(w.path + "-wal")
				w.must(err)
				return info.Size()
			}

			p := eventstore.ReadParams{MaxBytes: 1 << 20}
			for shard := range int32(events.Shards) {
				p.Shards = append(p.Shards, eventstore.ShardRead{Shard: shard, Limit: 10})
			}
			before := logSize()
			read, err := parts.Of(w.store).Read(t.Context(), p)
			w.must(err)
			if hasSynced := logSize() > before; len(read.Items) != 1 || hasSynced != wantsSync {
				t.Errorf("%s: got %d events and a commit: %t, want 1 and %t",
					level, len(read.Items), hasSynced, wantsSync)
			}

			var version int
			w.must(w.pool.QueryRow("PRAGMA user_version").Scan(&version))
			if version != 7 {
				t.Errorf("%s: got the user_version %d, want 7", level, version)
			}
		}
	})
}
