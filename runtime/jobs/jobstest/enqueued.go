package jobstest

import (
	"database/sql"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/jobrows"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Job describes an enqueued job beyond its arguments.
type Job struct {
	ID outbox.ID
	// Due is the time from jobs.At, which the database may round to a millisecond, or else the
	// database's time plus any delay.
	Due     time.Time
	Headers map[string]string // from jobs.WithHeader and the context
}

// RequireEnqueued fails the test unless tx, the driver's transaction, has enqueued exactly the jobs
// in want, in order. If tx is nil, it compares all unfinished jobs that are committed. It returns
// the jobs in the same order.
//
// Only a second connection shows which jobs are older than tx. If the pool has none to spare, the
// unfinished jobs of earlier transactions count too.
func RequireEnqueued(t testing.TB, store jobs.Store, tx any, want ...jobs.Args) (all []Job) {
	t.Helper()
	var got, wanted []string
	for _, j := range listEnqueued(t, store, tx) {
		got = append(got, eventstore.TypeName(j.Type, j.Version)+" "+string(j.Payload))
		all = append(all, Job{j.ID, j.AvailableAt, jobrows.ValuesOf(j.Headers)})
	}
	for _, args := range want {
		data, err := payload.Marshal(args)
		check(t, err)
		wanted = append(wanted, args.OutboxJob().Type.String()+" "+string(data))
	}
	if !slices.Equal(got, wanted) {
		t.Fatalf("enqueued jobs:\n got %s\nwant %s", got, wanted)
	}
	return all
}

func listEnqueued(t testing.TB, store jobs.Store, tx any) []jobstore.Job {
	t.Helper()
	db := parts.Of(store).Jobs
	if tx == nil {
		return listUnfinished(t, db)
	}

	inTx, err := db.In(t.Context(), tx)
	check(t, err)
	visible := listUnfinished(t, inTx)
	if !hasSpareConnection(parts.Of(store)) {
		return visible
	}

	isCommitted := map[outbox.ID]bool{}
	for _, j := range listUnfinished(t, db) {
		isCommitted[j.ID] = true
	}
	return slices.DeleteFunc(visible, func(j jobstore.Job) bool { return isCommitted[j.ID] })
}

// hasSpareConnection asks the pool itself on SQLite, where Spare only says that there is a pool.
func hasSpareConnection(store *parts.Store) bool {
	if !store.Jobs.SingleWriter() {
		return store.Jobs.Spare()
	}
	pool, ok := store.Pool.(*sql.DB)
	return ok && sqlconn.HasSpare(pool)
}

func listUnfinished(t testing.TB, s jobstore.Statements) []jobstore.Job {
	t.Helper()
	stored, err := s.List(t.Context(), jobstore.Page{Limit: math.MaxInt32, Payloads: true})
	check(t, err)
	return slices.DeleteFunc(stored, func(j jobstore.Job) bool { return !j.State.Unfinished() })
}
