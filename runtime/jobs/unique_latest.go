package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/internal/logs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// lookUpLatest is lookUp on a second connection, which sees past the caller's snapshot.
func (c caller) lookUpLatest(ctx context.Context, s selection) (seqs []int64, err error) {
	if c.db == nil {
		return nil, storage.ErrUnsupported
	}
	read := func(ctx context.Context, db jobstore.Statements) (err error) {
		seqs, err = lookUp(ctx, db.Editor(), s)
		return err
	}
	if !c.aside(ctx, func(ctx context.Context) error { return read(ctx, c.db) }) {
		err = c.db.Overflow(ctx, read)
	}
	return seqs, err
}

// refuseOrWarn handles an error of lookUpLatest. It asks the caller to repeat the transaction,
// unless the repetition would fail too, and so keep the program from ever changing a job.
func refuseOrWarn(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !errors.Is(cause, storage.ErrUnsupported) {
		// The cause is not wrapped, since it would seem to concern the caller's own connection.
		return snapshotError(fmt.Sprintf("the search on a second connection failed (%v)", cause))
	}
	snapshotLog().WarnContext(ctx,
		"jobs: without a second connection, this change can miss a job that is newer than the "+
			"transaction's snapshot; allow another connection",
		"error", cause)
	return nil
}

var snapshotLog = sync.OnceValue(func() *slog.Logger { return logs.Limit(slog.Default()) })

// holdNewer is the last resort of a MySQL transaction that has no second connection. It locks the
// selected jobs that are newer than the caller's snapshot, except standbys.
func (c caller) holdNewer(ctx context.Context, s selection) ([]*record, error) {
	e := c.Editor()
	if s.self != uuid.Nil {
		own, err := e.Inspect(ctx, s.self)
		if err != nil || s.id == s.self || own != nil && s.id == uuid.Nil && own.Unique == s.value {
			return nil, err // Locate would lock the handler's own job
		}
	}
	if _, err := guardValue(ctx, e, s.value); err != nil { // enqueuers then do not wait
		return nil, err
	}
	var seqs []int64
	holder, err := e.Locate(ctx, s.id, s.value)
	if err == nil && s.value != uuid.Nil {
		seqs, err = readTracked(ctx, e, e.NewlyTracked, s.value)
	}
	if err != nil {
		return nil, err
	}
	if holder != 0 {
		seqs = append(seqs, holder)
	}
	return holdAll(ctx, e, seqs)
}

// cancelNewerTwins completes a replacement that has just taken its unique value on MySQL. A twin
// may have been enqueued, and have released the value, since the caller's snapshot. No runner will
// cancel that twin, because the replacement is not a standby.
func (o *offer) cancelNewerTwins(ctx context.Context) error {
	s := selection{value: o.job.Unique, self: o.parent, released: true}
	if !o.headers.Replace || s.value == uuid.Nil || !o.guard.Snapshot || !o.guard.ConflictLocks {
		return nil
	}
	e := o.Editor()
	seqs, err := o.lookUpLatest(ctx, s)
	if err != nil {
		seqs, err = readTracked(ctx, e, e.NewlyTracked, s.value)
	}
	if err != nil {
		return err
	}
	twins, err := holdAll(ctx, e, seqs)
	for _, r := range twins {
		if err == nil && r.live() && r.replaceable() {
			err = r.cancel(ctx, e, true)
		}
	}
	return err
}

// holdAll locks and returns those of the jobs that still exist.
func holdAll(ctx context.Context, e jobstore.Editor, seqs []int64) (held []*record, _ error) {
	for _, seq := range seqs {
		r, err := recordOf(e.Hold(ctx, seq, true))
		if err != nil {
			return nil, err
		}
		if r != nil {
			held = append(held, r)
		}
	}
	return held, nil
}

var errNewerJob error = snapshotError("the job is newer than this transaction's snapshot")

// snapshotError has the code of a serialisation failure, so that retry loops recognise it.
type snapshotError string

func (snapshotError) SQLState() string { return "40001" }

func (e snapshotError) Error() string { return "jobs: " + string(e) + "; repeat the transaction" }
