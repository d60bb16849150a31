//go:build unix && servers

package faults_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// MySQL and MariaDB report a full disk and a table's own limit with the same error.
func TestServersFullDiskIsToldFromAFullTable(t *testing.T) {
	for _, flavour := range []mysqlenv.Flavour{mysqlenv.MariaDB, mysqlenv.MySQL} {
		for _, filePerTable := range []int{1, 0} {
			t.Run(fmt.Sprint(flavour, "/", filePerTable), func(t *testing.T) {
				w := newWorld(t, 0)
				if disk := openDisk(w); disk != nil {
					tellFullDisk(w, disk, mysqlenv.Config{
						Flavour: flavour, Dir: disk.path(), Flags: []string{
							fmt.Sprint("--innodb-file-per-table=", filePerTable),
							"--max-heap-table-size=16384",
						},
					})
				}
			})
		}
	}
}

func tellFullDisk(w *world, disk *disk, config mysqlenv.Config) {
	database := mysqlenv.Private(w.T, config).New(w.T)
	must(w.T, database.Run(w.Context(), fixtures.Schema("mysql/payments")+
		"CREATE TABLE small (n BINARY(255)) ENGINE = MEMORY; CREATE TABLE large (n LONGBLOB)"))
	db := database.Open(w.T)
	store := events.NewStore(db)

	// The store's large write for this message must not leave room for the later ones.
	overfill := "INSERT INTO small VALUES ('')" + strings.Repeat(", ('')", 2000)
	if got := deliver(w, store, overfill); got != inbox.OutcomeParked {
		w.Errorf("a message that fills its own table: got %v, want it parked", got)
	}
	if parts.Of(store).Judge.HasMetFullDisk(time.Time{}) {
		w.Error("a full table is reported as a full disk")
	}

	// MariaDB can abort if it has to undo a larger statement on a full disk.
	const grow = "INSERT INTO large VALUES (REPEAT('x', 7000))"
	disk.fill(w)
	for range 100_000 {
		if _, err := db.Exec(grow); err != nil {
			break
		}
	}
	if got := deliver(w, store, grow); got != inbox.OutcomeFailed {
		w.Errorf("a message on a full disk: got %v, want it retried", got)
	}
	if !parts.Of(store).Judge.HasMetFullDisk(time.Time{}) {
		w.Error("the full disk is not reported")
	}

	disk.free(w)
	if got := deliver(w, store, grow); got != inbox.OutcomeApplied {
		w.Errorf("a message on a disk with room: got %v, want it applied", got)
	}
	if got := deliver(w, store, overfill); got != inbox.OutcomeParked {
		w.Errorf("a message that fills its own table afterwards: got %v, want it parked", got)
	}
	var left int
	must(w.T, db.QueryRow("SELECT count(*) FROM outbox_probe").Scan(&left))
	if left != 0 {
		w.Errorf("the large writes have left %d rows", left)
	}
}

// deliver offers a message with one attempt up to ten times. Its handler runs a statement.
func deliver(w *world, store *events.Store, statement string) (outcome inbox.Outcome) {
	m := &outbox.Message{ID: uuid.New(), Type: "thing.happened", Version: 1}
	handle := func(ctx context.Context, tx *sql.Tx, _ *outbox.Message) error {
		_, err := tx.ExecContext(ctx, statement)
		return err
	}
	consumer := inbox.New("books", store, map[string]inbox.Route[*sql.Tx]{m.TypeName(): handle}).
		Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark})

	for range 10 {
		var err error
		if outcome, err = consumer.Handle(w.Context(), m); outcome != inbox.OutcomeFailed {
			break
		}
		if refusal, ok := errors.AsType[*mysql.MySQLError](err); !ok || refusal.Number != 1114 {
			w.Fatalf("got %v, want the error 1114", err)
		}
	}
	return outcome
}
