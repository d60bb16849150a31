package mysql

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// InsertJob returns 1 unless the job is a duplicate.
func (db *operations) InsertJob(ctx context.Context, q query.InsertJobParams) (int64, error) {
	return db.insertJob(ctx, q, false)
}

func (db *operations) insertJob(
	ctx context.Context, q query.InsertJobParams, snapshot bool,
) (int64, error) {
	if q.UniqueKey == (storage.ID{}) {
		return db.Queries.InsertJob(ctx, q)
	}
	key := queries.InsertUniqueKeyParams{UniqueKey: q.UniqueKey, ID: q.ID}
	if taken, err := db.takeKey(ctx, key, snapshot); !taken || err != nil {
		return 0, err
	}
	if n, err := db.Queries.InsertJob(ctx, q); n == 1 || err != nil {
		return n, err
	}
	same, err := db.FindDuplicateJob(ctx,
		queries.FindDuplicateJobParams{ID: q.ID, UniqueKey: q.UniqueKey})
	if err == nil && len(same) == 0 { // the job with this id does not hold the key
		err = db.DeleteUniqueKey(ctx, key)
	}
	return 0, err
}

// takeKey locks a unique key, and reports whether it now belongs to the given id.
// A transaction with a snapshot leaves a stale key to the runner: if it checked the holder,
// MariaDB would lock the gap before that id and block unrelated enqueues.
func (db *operations) takeKey(
	ctx context.Context, key queries.InsertUniqueKeyParams, snapshot bool,
) (bool, error) {
	if err := db.InsertUniqueKey(ctx, key); err != nil {
		return false, err
	}
	holder, err := db.LockUniqueKey(ctx, key.UniqueKey)
	if len(holder) == 0 || holder[0] == key.ID {
		return len(holder) > 0, err
	} else if snapshot {
		return false, nil
	}
	if found, err := db.LockJobID(ctx, holder[0]); len(found) > 0 || err != nil {
		return false, err
	}
	// The holder was deleted by other SQL.
	stale := queries.DeleteUniqueKeyParams{UniqueKey: key.UniqueKey, ID: holder[0]}
	if err := db.DeleteUniqueKey(ctx, stale); err != nil {
		return false, err
	}
	return true, db.InsertUniqueKey(ctx, key)
}

func (db *operations) CompleteJob(ctx context.Context, q query.CompleteJobParams) (int64, error) {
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

type uniqueKeys = []*queries.ListUniqueKeysRow

// tryKeys locks the jobs' unique keys of the given kinds. It omits from free the jobs whose key
// another transaction has locked.
func (db *operations) tryKeys(
	ctx context.Context, seqs []int64, kinds ...string,
) (free []int64, keys uniqueKeys, err error) {
	if len(seqs) > 0 {
		keys, err = db.ListUniqueKeys(ctx, seqs)
	}
	keys = slices.DeleteFunc(keys, func(k *queries.ListUniqueKeysRow) bool {
		return !slices.Contains(kinds, k.UniqueWhile)
	})
	if len(keys) == 0 {
		return seqs, nil, err
	}
	locked, err := db.TryUniqueKeys(ctx,
		convert.Map(keys, func(k *queries.ListUniqueKeysRow) storage.ID { return k.UniqueKey }))
	ours, busy := map[storage.ID]bool{}, map[int64]bool{}
	for _, key := range locked {
		ours[key] = true
	}
	for _, k := range keys {
		busy[k.Seq] = !ours[k.UniqueKey]
	}
	return slices.DeleteFunc(slices.Clone(seqs), func(n int64) bool { return busy[n] }), keys, err
}

// releaseKeys deletes the keys of the given jobs one by one, since DELETE … IN may scan and wait.
func (db *operations) releaseKeys(ctx context.Context, keys uniqueKeys, seqs []int64) error {
	for _, k := range keys {
		if !slices.Contains(seqs, k.Seq) {
			continue
		}
		q := queries.DeleteUniqueKeyParams{UniqueKey: k.UniqueKey, ID: k.ID}
		if err := db.DeleteUniqueKey(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

// startable releases the keys of locked jobs that are unique while pending. It omits the jobs of
// which a duplicate is being enqueued.
func startable[R any](
	ctx context.Context, db *operations, rows []R, seq func(R) int64,
) ([]R, error) {
	free, keys, err := db.tryKeys(ctx, convert.Map(rows, seq), "pending")
	if err == nil {
		err = db.releaseKeys(ctx, keys, free)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(r R) bool { return !slices.Contains(free, seq(r)) }), nil
}
