//go:build unix && servers

package sqlite_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ncruces/go-sqlite3/driver"
	"modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestAFullDiskLosesNothing limits the size of the file instead of the disk's.
func TestAFullDiskLosesNothing(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver).again(settings + "&_pragma=max_page_count(50)")
		recording := &outboxtest.RecordingPublisher{}
		g := &gate{next: recording}
		g.pass.Lock()
		w.run(w.store, g, quick())
		committed := 0
		var err error
		for ; err == nil; committed++ {
			err = w.tryEnqueue(thing("key", committed))
		}
		committed-- // the last one failed
		if !strings.Contains(err.Error(), "full") {
			t.Errorf("got error %v, want one that says what is full", err)
		}
		g.pass.Unlock()
		w.inOrder(w.published(recording, committed), committed)
		eventually.Equal(w, "there is room again", func() int { return w.pending() }, 0)
		w.enqueue(thing("key", committed))
		w.published(recording, committed+1)
	})
}

func TestAFileThatMayNotBeWrittenIsNamedAsTheReason(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver).again("?mode=ro&_pragma=busy_timeout(10000)")
		const why = "needs write access"
		if err := w.tryEnqueue(thing("key", 1)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got error %v, want one with %q", err, why)
		}
		config, log := logging()
		w.run(w.store, &outboxtest.RecordingPublisher{}, config)
		eventually.True(w, "the relay says so, too", func() bool { return log.has(why) })
	})
}

// TestAFileThatIsReplacedEndsItsUse moves a backup over the file, or removes it. What is written
// afterwards would be lost, so that producers and relays refuse to go on.
func TestAFileThatIsReplacedEndsItsUse(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		for _, replace := range []func(w *world, backup string) error{
			func(w *world, backup string) error { return os.Rename(backup, w.path) },
			func(w *world, _ string) error { return os.Remove(w.path) },
		} {
			w := newWorld(t, driver)
			w.enqueue(thing("key", 1))
			relay, err := outbox.NewRelay(w.store, &outboxtest.RecordingPublisher{}, quick())
			w.must(err)
			task := servicetest.Launch(t, relay.Run)
			eventually.Equal(w, "it is published", func() int { return w.pending() }, 0)
			w.must(replace(w, w.backup()))
			if err := w.tryEnqueue(thing("key", 2)); !errors.Is(err, outbox.ErrUnusable) ||
				!strings.Contains(err.Error(), "replaced or removed") {
				t.Errorf("enqueue: got error %v, want one that says what happened", err)
			}
			if err := task.Wait(); !errors.Is(err, outbox.ErrUnusable) {
				t.Errorf("the relay: got error %v, want %v", err, outbox.ErrUnusable)
			}
		}
	})
}

// backup returns the path of a copy of the database as it is now.
func (w *world) backup() string {
	w.Helper()
	path := filepath.Join(filepath.Dir(w.path), "backup.db")
	w.exec(`VACUUM INTO $1`, path)
	return path
}

// checked is a store that counts how often the relay has looked whether the database went back.
type checked struct {
	*storetest.Store
	checks atomic.Int64
}

func (s *checked) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *checked) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	defer s.checks.Add(1)
	return s.Store.Check(ctx, p)
}

// restoreRows replaces the rows of every table by those of a backup.
func restoreRows(w *world, backup string) {
	w.Helper()
	conn, err := w.pool.Conn(w.Context())
	w.must(err)
	defer func() { _ = conn.Close() }()
	_, err = conn.ExecContext(w.Context(), `ATTACH $1 AS backup`, backup)
	w.must(err)
	statements := "BEGIN IMMEDIATE;"
	for _, table := range []string{"outbox", "outbox_relay", "outbox_shard", "sqlite_sequence"} {
		statements += "DELETE FROM main." + table + ";" +
			"INSERT INTO main." + table + " SELECT * FROM backup." + table + ";"
	}
	_, err = conn.ExecContext(w.Context(), statements+"COMMIT; DETACH backup")
	w.must(err)
}

// restorePages does what .restore of SQLite's shell does, as soon as nobody writes.
func restorePages(w *world, backup string) {
	w.Helper()
	pool := openFile(w.T, w.driver, backup, "")
	conn, err := pool.Conn(w.Context())
	w.must(err)
	defer func() { _ = conn.Close() }()
	eventually.True(w, "the backup is restored", func() bool {
		err := conn.Raw(func(c any) error { return copyInto(c, "file:"+w.path) })
		if err != nil && !strings.Contains(err.Error(), "locked") {
			w.Fatal(err)
		}
		return err == nil
	})
}

// copyInto copies the database of a driver's connection over another one.
func copyInto(conn any, uri string) error {
	if c, ok := conn.(driver.Conn); ok {
		return c.Raw().Backup("main", uri)
	}
	copying, err := conn.(interface {
		NewBackup(uri string) (*sqlite.Backup, error)
	}).NewBackup(uri)
	if err != nil {
		return err
	}
	_, err = copying.Step(-1)
	return errors.Join(err, copying.Finish())
}
