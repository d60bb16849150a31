//go:build servers

package handlers_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// cost says whether an error uses an attempt, while the store is healthy.
type cost string

const (
	always   cost = "always"
	repeated cost = "if it is repeated"
	never    cost = "never"
)

// errorKinds has the statement that provokes each kind of error, and the cost of that error if a
// handler wraps it. As mere text, or if it is marked as permanent, each always uses an attempt.
// Other work that succeeds changes nothing.
var errorKinds = []struct {
	family, name, statement string
	wrapped                 cost
}{
	{"postgresql", "FullDisk", raising("53100"), never},
	{"postgresql", "NoConnection", raising("53300"), repeated},
	{"postgresql", "OtherDatabaseIsStarting", raising("57P03"), always},
	{"postgresql", "IOError", raising("58030"), repeated},
	{"postgresql", "NoMemoryOrLocks", raising("53200"), repeated},
	{"postgresql", "EndedSession", raising("57P01"), repeated},
	{"postgresql", "Deadlock", raising("40P01"), repeated},
	{"postgresql", "OwnLimit", raising("53400"), always},
	{"postgresql", "Constraint", raising("23505"), always},
	{"postgresql", "CodeInTheData", "SELECT '(SQLSTATE 53100)'::integer", always},

	{"mysql", "FullDisk", signalling(1021), never},
	{"mysql", "OwnTemporaryTable", signalling(1021) + ", MESSAGE_TEXT = '(/tmp/#sql1)'", repeated},
	{"mysql", "NoConnection", signalling(1040), repeated},
	{"mysql", "NoConnectionAtRDSProxy", signalling(9501), repeated},
	{"mysql", "KilledSession", signalling(1927), repeated},
	{"mysql", "Shutdown", signalling(1053), repeated},
	{"mysql", "IOError", signalling(1030), repeated},
	{"mysql", "FullDiskOrTable", signalling(1114), repeated},
	{"mysql", "NoMemory", signalling(1041), repeated},
	{"mysql", "Deadlock", signalling(1213), repeated},
	{"mysql", "OwnLimit", signalling(1038), always},
	{"mysql", "Constraint", signalling(1062), always},
	{"mysql", "CodeInTheData", "SELECT `Error 1021 (HY000): Disk full`", always},

	{"sqlite", "FullDisk", "PRAGMA max_page_count = 1; CREATE TABLE t (n)", never},
	{"sqlite", "ReadOnly", "PRAGMA query_only = 1; CREATE TABLE t (n)", repeated},
	{"sqlite", "Constraint", "CREATE TABLE t (n NOT NULL); INSERT INTO t VALUES (NULL)", always},
	{"sqlite", "CodeInTheData", "SELECT * FROM [database or disk is full (13)]", always},
}

func raising(code string) string {
	return "DO $$ BEGIN RAISE 'fehlgeschlagen' USING ERRCODE = '" + code + "'; END $$"
}

func signalling(number int) string {
	return fmt.Sprint("SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = ", number)
}

func TestWhichErrorsUseAnAttempt(t *testing.T) {
	rows := []row{
		{"OtherEngine", otherEnginesError, "consumer job endpoint", ""},
		{"OtherSystem", otherSystemsError, everyKind, ""},
	}
	for _, k := range errorKinds {
		rows = append(rows, row{k.name, func(w *world) {
			err := w.provoke(k.statement)
			w.want("wrapped", w.costOf(fmt.Errorf("save: %w", err), nil), k.wrapped)
			w.want("as text", w.costOf(fmt.Errorf("the partner answered: %v", err), nil), always)
			w.want("permanent", w.costOf(outbox.Permanent(err), nil), always)

			if k.wrapped == never {
				succeed := func() { w.want("other work", w.kinds["endpoint"]()(tx.write), done) }
				w.want("beside other work", w.costOf(err, succeed), never)
			}
		}, "consumer job endpoint", k.family})
	}
	runTable(t, rows)
}

// provoke returns the driver's error for a statement. It uses a connection of its own, because a
// store notices the errors on a handler's connection whatever the handler makes of them.
func (w *world) provoke(statement string) error {
	url := w.url
	if w.family == "sqlite" {
		url = ":memory:"
	}
	_, err := open(w.T, cmp.Or(w.driver, "pgx"), url).Exec(statement)
	if err == nil {
		w.Fatalf("%s has succeeded", statement)
	}
	return err
}

// costOf tries new work that fails with err each time, and calls between, if set, after each try.
func (w *world) costOf(err error, between func()) cost {
	const tries = 13 // enough for a deadlock, which stays free for longest
	try := w.task()
	for n := range tries {
		switch got := try(func(tx) error { return err }); {
		case got == failed && n == 0:
			return always
		case got == failed:
			return repeated
		case between != nil:
			between()
		}
	}
	return never
}

// otherSystemsError has the errors of a provider, and of another database, that are down.
func otherSystemsError(w *world) {
	down := tcpproxy.New(w.T, "").Address()
	_, provider := new(http.Client).Get("http://" + down)
	_, database := pgx.Connect(w.Context(), "postgres://"+down)
	for _, err := range []error{provider, database, io.ErrUnexpectedEOF} {
		w.want(fmt.Sprint(err), w.costOf(fmt.Errorf("call: %w", err), nil), always)
	}
}

func otherEnginesError(w *world) {
	var fullDisk error = &mysql.MySQLError{Number: 1021}
	if w.family == "mysql" {
		fullDisk = &pgconn.PgError{Code: "53100"}
	}
	w.want("cost", w.costOf(fullDisk, nil), always)
}
