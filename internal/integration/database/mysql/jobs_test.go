package mysql_test

import (
	"context"
	"database/sql"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	payments "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// jobWorld has job tables. Its transactions fail instead of waiting long for a lock.
type jobWorld struct {
	*world
	jobs *payments.Store
}

func newJobWorld(t *testing.T) jobWorld {
	w := worldIn(t, mysqlenv.New(t), "payments").with("innodb_lock_wait_timeout=1")
	return jobWorld{w, payments.NewStore(w.pool)}
}

// capture returns a job that is unique by n while it is unfinished.
func capture(n byte) jobs.Args {
	return payments.PaymentCaptureV1{ChargeID: uuid.UUID{n}, AccountID: uuid.UUID{n}}
}

func (w jobWorld) open() *sql.Tx {
	tx, err := w.pool.BeginTx(w.Context(), nil)
	w.must(err)
	return tx
}

func (w jobWorld) add(tx *sql.Tx, args jobs.Args, opts ...jobs.Option) jobs.Ref {
	w.Helper()
	ref, err := jobs.Enqueue(w.Context(), w.jobs, tx, args, opts...)
	w.must(err)
	return ref
}

func (w jobWorld) commit(args jobs.Args, opts ...jobs.Option) jobs.Ref {
	w.Helper()
	tx := w.open()
	ref := w.add(tx, args, opts...)
	w.must(tx.Commit())
	return ref
}

func TestUniqueJobDuplicateDelaysNoOtherEnqueue(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	first := w.commit(capture(1))
	w.equal("duplicate", w.add(w.open(), capture(1)), jobs.Ref{ID: first.ID, Duplicate: true})
	w.commit(payments.ChoreWriteV1{N: 1})
	for n := range byte(10) {
		w.equal("duplicate", w.commit(capture(2+n)).Duplicate, false)
	}
}

func TestUniqueJobKeepsItsLeaseBesideAnOpenDuplicate(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	w.commit(capture(1))
	w.exec("UPDATE job SET state = 'running'")
	move := func(to jobstore.State) int {
		moved, err := parts.Of(w.jobs).Jobs.Move(t.Context(), []jobstore.Ref{{Seq: 1}},
			jobstore.Move{From: jobstore.Running, To: to, Delay: time.Minute})
		w.must(err)
		return len(moved)
	}
	tx := w.open()
	w.add(tx, capture(1))
	w.equal("renewed", move(jobstore.Running), 1)
	w.equal("finished", move(jobstore.Done), 1)
	w.must(tx.Commit())
	w.equal("duplicate", w.add(w.open(), capture(1)).Duplicate, false)
	w.commit(payments.ChoreWriteV1{N: 1})
}

func TestUniqueJobKeyIsFreeWithoutItsJob(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	same := jobs.Ref{ID: w.commit(capture(1)).ID, Duplicate: true}
	w.equal("same id and key", w.commit(capture(1), jobs.WithID(same.ID)), same)
	w.equal("same key", w.commit(capture(1)), same)
	w.equal("same id", w.commit(capture(2), jobs.WithID(same.ID)), same)
	w.equal("duplicate of a dropped job", w.commit(capture(2)).Duplicate, false)
	w.exec("DELETE FROM job")
	w.equal("duplicate of a deleted job", w.commit(capture(1)).Duplicate, false)
	w.equal("duplicate of its successor", w.commit(capture(1)).Duplicate, true)
}

func TestUniqueJobDuplicatesDoNotConflictUnderSnapshotIsolation(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	w.commit(capture(1))
	tx := w.open()
	_, err := tx.Exec("/*M!101108 SET innodb_snapshot_isolation = ON */")
	w.must(err)
	w.must(tx.QueryRow("SELECT count(*) FROM job").Scan(new(int)))
	w.commit(capture(1))
	w.equal("duplicate", w.add(tx, capture(1)).Duplicate, true)
}

func TestSeveralRunnersLeaveAConnectionForHandlers(t *testing.T) {
	t.Parallel()
	w := newJobWorld(t)
	w.pool.SetMaxOpenConns(6)
	ctx, cancel := context.WithTimeout(t.Context(), patience/2)
	defer cancel()
	for range 4 {
		r, err := parts.Of(w.jobs).Jobs.Reserve(ctx)
		w.must(err)
		defer r.Close()
	}
	var running sync.WaitGroup
	for range 12 {
		running.Go(func() {
			err := parts.Of(w.jobs).Jobs.Handle(ctx, jobstore.Handler{
				Run:        func(any) error { return w.pool.PingContext(ctx) },
				Finish:     func(jobstore.Statements) error { return nil },
				FinishIdle: patience,
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
}

// The server's check would fail a claim whose subquery has read a job that has changed since.
func TestOwnTransactionsRunWithoutSnapshotIsolation(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.pool.SetMaxOpenConns(1)
	w.exec("/*M!101108 SET innodb_snapshot_isolation = ON */")
	const setting = "0 /*M!101108 + @@innodb_snapshot_isolation */"
	before := w.count("DUAL WHERE " + setting)
	w.exec("CREATE TRIGGER note_setting BEFORE INSERT ON outbox_action FOR EACH ROW " +
		"SET NEW.events = " + setting)

	action := eventstore.Action{ID: uuid.New(), Events: 7}
	_, err := parts.Of(w.store).RecordAction(w.Context(),
		eventstore.RecordActionParams{Action: action})
	w.must(err)
	w.equal("writes without the setting", w.count("outbox_action WHERE events = 0"), 1)
	w.equal("the setting afterwards", w.count("DUAL WHERE "+setting), before)
}
