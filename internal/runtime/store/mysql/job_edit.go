package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/overflow"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// latest returns queries that can lock rows which are newer than the transaction's snapshot.
func (q jobQueries) latest() *queries { return q.s.queriesOn(innodb.Latest{Querier: q.conn}) }

func (d jobDB) Spare() bool { return adapter.HasSpare(d.s.pool) }

func (d jobDB) Overflow(ctx context.Context, read jobstore.Read) error {
	return d.s.overflow.Use(ctx, func() (overflow.Pool, error) {
		return overflow.OpenSQL(d.s.pool,
			func(db *sql.DB) jobstore.Statements { return d.s.jobsIn(db) })
	}, read)
}

func (q jobQueries) Guard(ctx context.Context, lock int) (jobstore.Guard, error) {
	g := jobstore.Guard{Locked: true, Snapshot: innodb.MayHaveSnapshot(q.conn), ConflictLocks: true}
	if lock == 0 {
		return g, nil
	}
	rows, err := q.latest().GuardJob(ctx, toInt(lock))
	g.Locked = len(rows) > 0
	return g, q.s.failed("jobs: enqueue", err)
}

func (q jobQueries) Offer(ctx context.Context, j jobstore.NewJob) (bool, error) {
	n, err := q.latest().insertJob(ctx, newJob(j), innodb.MayHaveSnapshot(q.conn))
	return n == 1, q.s.failed("jobs: enqueue", err)
}

func (q jobQueries) Locate(ctx context.Context, id, value outbox.ID) (int64, error) {
	ids, err := [][]byte{toID(id)}, error(nil)
	if id == (outbox.ID{}) {
		ids, err = q.latest().lockHolder(ctx, toID(value))
	}
	if len(ids) == 0 {
		return 0, q.s.failed("jobs: read", err)
	}
	seqs, err := q.latest().LocateJob(ctx, ids[0])
	return cmp.Or(seqs...), q.s.failed("jobs: read", err)
}

// lockHolder locks a unique key and returns its job's id, if any. It inserts the key first, because
// a locking read of a missing key would lock the gap, and block the enqueues of other values.
func (db *queries) lockHolder(ctx context.Context, value []byte) ([][]byte, error) {
	none := outboxdb.InsertUniqueKeyParams{UniqueKey: value, ID: make([]byte, len(value))}
	if err := db.InsertUniqueKey(ctx, none); err != nil {
		return nil, err
	}
	ids, err := db.LockUniqueKey(ctx, value)
	if len(ids) > 0 && slices.Equal(ids[0], none.ID) {
		return nil, db.DeleteUniqueKey(ctx, outboxdb.DeleteUniqueKeyParams(none))
	}
	return ids, err
}

func (q jobQueries) NoWait(ctx context.Context, value outbox.ID) error {
	_, err := q.db.ProbeUniqueKey(ctx, toID(value))
	if innodb.IsLocked(err) {
		return jobstore.ErrBusy
	}
	return q.s.failed("jobs: update", err)
}

func (q jobQueries) Save(ctx context.Context, r *jobstore.Record, held outbox.ID) error {
	if err := q.save(ctx, r); err != nil || r.Unique == held {
		return err
	}
	if r.Unique == (outbox.ID{}) {
		return q.s.failed("jobs: update", q.latest().DeleteUniqueKey(ctx,
			outboxdb.DeleteUniqueKeyParams{UniqueKey: toID(held), ID: toID(r.ID)}))
	}
	taken, err := q.db.takeKey(ctx,
		outboxdb.InsertUniqueKeyParams{UniqueKey: toID(r.Unique), ID: toID(r.ID)}, false)
	if err == nil && !taken {
		return jobstore.ErrBusy
	}
	return q.s.failed("jobs: update", err)
}

func (q jobQueries) InsertMany(ctx context.Context, all []jobstore.NewJob) error {
	joined := &innodb.Inserts{Conn: q.db.conn}
	db := outboxdb.New(joined, q.s.sql)
	for _, j := range all {
		if err := db.InsertJobs(ctx, outboxdb.InsertJobsParams(newJob(j))); err != nil {
			return q.s.failed("jobs: enqueue", err)
		}
	}
	return q.s.failed("jobs: enqueue", joined.Flush(ctx))
}
