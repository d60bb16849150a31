package mysql_test

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// isolation names the variable that holds the isolation level.
func isolation() string {
	if mysqlenv.Default() == mysqlenv.MySQL {
		return "transaction_isolation"
	}
	return "tx_isolation"
}

func (w *world) join() error {
	_, err := parts.Of(w.store).Join(w.Context(),
		eventstore.JoinParams{Relay: storage.ID{1}, Lease: patience})
	return err
}

func TestSettingsDoNotChangeEvents(t *testing.T) {
	t.Parallel()
	keys := []string{"a", "a ", "A", "á", "😀", `\'?"`, "縗'", " ", strings.Repeat("é", 512)}
	for _, options := range []string{
		strings.Join(unusual, "&"), "charset=utf8", "charset=gbk", "collation=utf8mb4_bin",
		"charset=ascii&sql_mode=''", "charset=utf8&interpolateParams=true", "compress=true",
		"sql_mode='TRADITIONAL'&time_zone='%2B13:00'", isolation() + "='SERIALIZABLE'",
	} {
		t.Run(options[:min(len(options), 20)], func(t *testing.T) {
			t.Parallel()
			w, p := newWorld(t).with(options), new(outboxtest.RecordingPublisher)
			open, start := w.begin(thing("open", 0)), time.Now()
			for i, key := range keys {
				w.enqueue(thing(key, i))
			}
			for _, key := range keys {
				for _, reader := range []*world{w, w.with()} {
					store := parts.Of(reader.store)
					found, err := store.FindEvents(t.Context(), eventstore.FindEventsParams{
						State: eventstore.StatePending, Filter: storage.Filter{Key: key}, Limit: 10,
					})
					w.must(err)
					w.equal("events of "+key, len(found.Events), 1)
					w.equal("offset", found.Events[0].CreatedAt.Sub(start).Round(time.Hour), "0s")
				}
			}
			w.relay(w.store, p)
			got := w.published(p, len(keys))
			for i, key := range keys {
				w.equal(key, got[key], []int{i})
			}
			w.awaitSettled()
			w.must(open.Rollback())
		})
	}
}

func TestUnsuitableSettingsAreRefusedByName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, option := range []string{
		"autocommit=0", isolation() + "='READ-UNCOMMITTED'", "auto_increment_increment=2",
		"sql_safe_updates=1", "sql_select_limit=3", "sql_select_limit=1000", "unique_checks=0",
		"completion_type=1", "character_set_connection=latin1",
	} {
		name, _, _ := strings.Cut(option, "=")
		other := w.with(option)
		handled := other.handle(func(*sql.Tx) error { return nil })
		for _, err := range []error{other.join(), handled} {
			w.fails(err, name)
			w.equal(option+" is permanent", errors.Is(err, eventstore.ErrUnusable), true)
		}
	}
	w.fails(w.with(strings.Replace(isolation(), "isolation", "read_only=1", 1)).join(), "read_only")
	w.exec("ALTER TABLE outbox ENGINE = MyISAM")
	w.fails(w.join(), "ALTER TABLE outbox ENGINE = InnoDB")
}

func TestTablesAreChecked(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec("DROP INDEX outbox_retry ON outbox")
	r, err := parts.Of(w.store).Inspect(t.Context(), eventstore.InspectParams{Diagnose: true})
	w.must(err)
	w.equal("problems", r.Problems,
		"[the index outbox.outbox_retry is missing: create it as in schema.sql]")
	w.exec("UPDATE outbox_meta SET service = 'other'")
	w.fails(w.join(), `belong to the service "other"`)
	w.exec("DROP TABLE outbox_meta, outbox_schema")
	w.fails(w.join(), "a migration is missing")
}

// withRowPrivileges leaves the user only the rights on rows, and returns a world with a new pool.
func (w *world) withRowPrivileges(t *testing.T) *world {
	var user string
	w.must(w.pool.QueryRow("SELECT CURRENT_USER()").Scan(&user))
	user = "'" + strings.Replace(user, "@", "'@'", 1) + "'"
	for _, statement := range []string{
		"REVOKE ALL PRIVILEGES, GRANT OPTION FROM " + user,
		"GRANT SELECT, INSERT, UPDATE, DELETE ON " + w.database.Name + ".* TO " + user,
	} {
		_, err := mysqlenv.Shared(t, mysqlenv.Default()).Admin.Exec(statement)
		w.must(err)
	}
	return w.with()
}

func TestStoreNeedsOnlyRowPrivileges(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t).withRowPrivileges(t), new(outboxtest.RecordingPublisher)
	await, late := w.watch(p), w.begin(thing("late", 0))
	w.enqueue(thing("other", 0))
	await(2)
	w.must(late.Commit())
	w.published(p, 2)
	w.awaitSettled()
}

func TestConnectionThatBecameReadOnlyIsReplaced(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.pool.SetMaxOpenConns(1)
	w.must(w.join())
	w.exec("SET SESSION TRANSACTION READ ONLY")
	_, err := parts.Of(w.store).Leave(t.Context(), eventstore.LeaveParams{})
	w.fails(err, "Error 1792")
	_, err = parts.Of(w.store).Leave(t.Context(), eventstore.LeaveParams{})
	w.must(err)
}
