package mysql

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
)

func (jobDB) SingleWriter() bool                              { return false }
func (d jobDB) checkTx(ctx context.Context, tx *sql.Tx) error { return d.s.server.CheckTx(ctx, tx) }

func (d jobDB) Check(ctx context.Context) error {
	return d.s.failed("jobs", d.s.inspect(ctx))
}

func (d jobDB) on(conn innodb.Querier) jobstore.Statements { return d.s.jobsIn(conn) }

func (q jobQueries) LockKeys(ctx context.Context, keys []jobstore.Key) error {
	return q.s.failed("jobs: enqueue", q.db.conn.LockJobKeys(ctx, keys))
}

func (d jobDB) PruneKeyLocks(ctx context.Context) error {
	return d.s.failed("jobs: prune the locks of keys", d.s.server.PruneKeyLocks(ctx))
}

func (d jobDB) Transact(
	ctx context.Context, idle time.Duration, f func(jobstore.Statements) error,
) error {
	return d.s.server.WriteOnce(ctx, idle, func(c innodb.Querier) error { return f(d.s.jobsIn(c)) })
}

func (d jobDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	return d.s.server.Reserve(ctx, d.on)
}

func (d jobDB) Handle(ctx context.Context, h jobstore.Handler) error {
	return d.s.server.RunJob(ctx, h, d.on)
}

// MySQL has no RETURNING, so the following operations select their rows and then change them.

func (db *queries) ClaimJobs(
	ctx context.Context, q outboxdb.ClaimJobsParams,
) ([]*outboxdb.ClaimJobsRow, error) {
	rows, err := db.Queries.ClaimJobs(ctx, q)
	if err == nil {
		rows, err = startable(ctx, db, rows, func(r *outboxdb.ClaimJobsRow) int64 { return r.Seq })
	}
	if len(rows) == 0 {
		return nil, err
	}
	seqs := adapter.Map(rows, func(r *outboxdb.ClaimJobsRow) int64 { return r.Seq })
	return rows, db.MarkJobsRunning(ctx,
		outboxdb.MarkJobsRunningParams{Fence: q.Fence, LeaseEnd: rows[0].AvailableAt, Seqs: seqs})
}

func (db *queries) StartJobs(
	ctx context.Context, q outboxdb.StartJobsParams,
) ([]*outboxdb.StartJobsRow, error) {
	rows, err := db.Queries.StartJobs(ctx, q)
	if err == nil {
		rows, err = startable(ctx, db, rows, func(r *outboxdb.StartJobsRow) int64 { return r.Seq })
	}
	q.Seqs = adapter.Map(rows, func(r *outboxdb.StartJobsRow) int64 { return r.Seq })
	if len(rows) == 0 {
		return nil, err
	}
	return rows, db.MarkJobsRunning(ctx,
		outboxdb.MarkJobsRunningParams{Fence: q.Fence, LeaseEnd: rows[0].AvailableAt, Seqs: q.Seqs})
}

func (db *queries) ListJobCandidates(
	ctx context.Context, q outboxdb.ListJobCandidatesParams,
) ([]*outboxdb.ListJobCandidatesRow, error) {
	rows, err := db.Queries.ListJobCandidates(ctx, q)
	if len(rows) == 0 {
		return nil, err
	}
	blocked, err := db.FindBlockedJobs(ctx,
		adapter.Map(rows, func(r *outboxdb.ListJobCandidatesRow) int64 { return r.Seq }))
	for _, r := range rows {
		_, found := slices.BinarySearch(blocked, r.Seq)
		r.Blocked = toBool(found)
	}
	return rows, err
}

func (db *queries) MoveJobs(ctx context.Context, q outboxdb.MoveJobsParams) (_ []int64, err error) {
	var keys uniqueKeys
	if q.Unfinished == 0 {
		if q.Seqs, keys, err = db.tryKeys(ctx, q.Seqs, "pending", "unfinished"); err != nil {
			return nil, err
		}
	}
	q.Seqs, err = db.LockJobs(ctx, outboxdb.LockJobsParams{
		Seqs: q.Seqs, Fences: q.Fences, FromState: q.FromState, AnyTime: q.AnyTime,
	})
	q.AnyTime = 1
	if len(q.Seqs) > 0 {
		err = db.Queries.MoveJobs(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	return q.Seqs, db.releaseKeys(ctx, keys, q.Seqs)
}

func (db *queries) DeleteJobs(ctx context.Context, q outboxdb.DeleteJobsParams) ([]int64, error) {
	free, keys, err := db.tryKeys(ctx, q.Seqs, "pending", "unfinished", "period")
	if q.Seqs = free; err != nil {
		return nil, err
	}
	seqs, err := db.Queries.DeleteJobs(ctx, q)
	if err == nil {
		conn := db.conn
		conn.Prefix = db.jobPrefix
		_, err = conn.Delete(ctx, "job", "seq", seqs, nil)
	}
	if err != nil {
		return nil, err
	}
	return seqs, db.releaseKeys(ctx, keys, seqs)
}

// Enqueuers lock a unique key before its job. Runners do the same, or skip the key if it is locked.

// InsertJob returns 1 unless the job is a duplicate.
func (db *queries) InsertJob(ctx context.Context, q outboxdb.InsertJobParams) (int64, error) {
	return db.insertJob(ctx, q, false)
}

func (db *queries) insertJob(
	ctx context.Context, q outboxdb.InsertJobParams, snapshot bool,
) (int64, error) {
	if q.UniqueKey == nil {
		return db.Queries.InsertJob(ctx, q)
	}
	key := outboxdb.InsertUniqueKeyParams{UniqueKey: q.UniqueKey, ID: q.ID}
	if taken, err := db.takeKey(ctx, key, snapshot); !taken || err != nil {
		return 0, err
	}
	if n, err := db.Queries.InsertJob(ctx, q); n == 1 || err != nil {
		return n, err
	}
	same, err := db.FindDuplicateJob(ctx,
		outboxdb.FindDuplicateJobParams{ID: q.ID, UniqueKey: q.UniqueKey})
	if err == nil && len(same) == 0 { // the job with this id does not hold the key
		err = db.DeleteUniqueKey(ctx, outboxdb.DeleteUniqueKeyParams(key))
	}
	return 0, err
}

// takeKey locks a unique key, and reports whether it now belongs to the given id.
// A transaction with a snapshot leaves a stale key to the runner: if it checked the holder,
// MariaDB would lock the gap before that id and block unrelated enqueues.
func (db *queries) takeKey(
	ctx context.Context, key outboxdb.InsertUniqueKeyParams, snapshot bool,
) (bool, error) {
	if err := db.InsertUniqueKey(ctx, key); err != nil {
		return false, err
	}
	holder, err := db.LockUniqueKey(ctx, key.UniqueKey)
	if len(holder) == 0 || slices.Equal(holder[0], key.ID) {
		return len(holder) > 0, err
	} else if snapshot {
		return false, nil
	}
	if found, err := db.LockJobID(ctx, holder[0]); len(found) > 0 || err != nil {
		return false, err
	}
	// The holder was deleted by other SQL.
	stale := outboxdb.DeleteUniqueKeyParams{UniqueKey: key.UniqueKey, ID: holder[0]}
	if err := db.DeleteUniqueKey(ctx, stale); err != nil {
		return false, err
	}
	return true, db.InsertUniqueKey(ctx, key)
}

func (db *queries) CompleteJob(ctx context.Context, q outboxdb.CompleteJobParams) (int64, error) {
	keys, err := db.ListUniqueKeys(ctx, []int64{q.Seq})
	if len(keys) > 0 {
		_, err = db.LockUniqueKey(ctx, keys[0].UniqueKey)
	}
	if err != nil {
		return 0, err
	}
	n, err := db.Queries.CompleteJob(ctx, q)
	if n == 1 {
		err = db.releaseKeys(ctx, keys, []int64{q.Seq})
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

type uniqueKeys = []*outboxdb.ListUniqueKeysRow

// tryKeys locks the jobs' unique keys of the given kinds. It omits from free the jobs whose key
// another transaction has locked.
func (db *queries) tryKeys(
	ctx context.Context, seqs []int64, kinds ...string,
) (free []int64, keys uniqueKeys, err error) {
	if len(seqs) > 0 {
		keys, err = db.ListUniqueKeys(ctx, seqs)
	}
	keys = slices.DeleteFunc(keys, func(k *outboxdb.ListUniqueKeysRow) bool {
		return !slices.Contains(kinds, k.UniqueWhile)
	})
	if len(keys) == 0 {
		return seqs, nil, err
	}
	locked, err := db.TryUniqueKeys(ctx,
		adapter.Map(keys, func(k *outboxdb.ListUniqueKeysRow) []byte { return k.UniqueKey }))
	ours, busy := map[string]bool{}, map[int64]bool{}
	for _, key := range locked {
		ours[string(key)] = true
	}
	for _, k := range keys {
		busy[k.Seq] = !ours[string(k.UniqueKey)]
	}
	return slices.DeleteFunc(slices.Clone(seqs), func(n int64) bool { return busy[n] }), keys, err
}

// releaseKeys deletes the keys of the given jobs one by one, since DELETE … IN may scan and wait.
func (db *queries) releaseKeys(ctx context.Context, keys uniqueKeys, seqs []int64) error {
	for _, k := range keys {
		if !slices.Contains(seqs, k.Seq) {
			continue
		}
		q := outboxdb.DeleteUniqueKeyParams{UniqueKey: k.UniqueKey, ID: k.ID}
		if err := db.DeleteUniqueKey(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

// startable releases the keys of locked jobs that are unique while pending. It omits the jobs of
// which a duplicate is being enqueued.
func startable[R any](ctx context.Context, db *queries, rows []R, seq func(R) int64) ([]R, error) {
	free, keys, err := db.tryKeys(ctx, adapter.Map(rows, seq), "pending")
	if err == nil {
		err = db.releaseKeys(ctx, keys, free)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(r R) bool { return !slices.Contains(free, seq(r)) }), nil
}
