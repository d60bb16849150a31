package jobs

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// lookUpLatest is lookUp on a second connection, which sees past the caller's snapshot.
func (c caller) lookUpLatest(ctx context.Context, s selection) (seqs []int64, err error) {
	err = c.readLatest(ctx, func(ctx context.Context, db jobstore.Statements) (err error) {
		seqs, err = lookUp(ctx, db.Editor(), s)
		return err
	})
	return seqs, err
}

// readLatest calls read on a second connection.
func (c caller) readLatest(ctx context.Context, read jobstore.Read) error {
	if c.db == nil {
		return eventstore.ErrUnsupported
	}
	if c.aside(ctx, func(ctx context.Context) error { return read(ctx, c.db) }) {
		return nil
	}
	return c.db.Overflow(ctx, read)
}

// findsHold is holdsKey for a job that the caller has locked. Only MySQL lets a transaction lock a
// job that has died since its snapshot, which then lacks the hold.
func (c caller) findsHold(ctx context.Context, r *record) (bool, error) {
	holds, err := r.holdsKey(ctx, c.Statements)
	if holds || err != nil || !r.mayHoldKey() {
		return holds, err
	}
	guard, err := c.Editor().Guard(ctx, 0)
	if err != nil || !guard.Snapshot || !guard.ConflictLocks {
		return false, err
	}

	err = c.readLatest(ctx, func(ctx context.Context, db jobstore.Statements) (err error) {
		holds, err = r.holdsKey(ctx, db)
		return err
	})
	if err != nil {
		return false, refuseStale(ctx, err)
	}
	return holds, nil
}

// refuseStale returns the error for a change that could miss a job, after an error of readLatest.
// It asks the caller to repeat the transaction, unless the repetition would fail too. The cause is
// not wrapped, since it would seem to concern the caller's own connection.
func refuseStale(ctx context.Context, cause error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(cause, eventstore.ErrUnsupported):
		return fmt.Errorf("jobs: the change could miss a job that is newer than the transaction's "+
			"snapshot; allow the store another connection, or use READ COMMITTED (%v)", cause)
	}
	return snapshotError(fmt.Sprintf("the search on a second connection failed (%v)", cause))
}

// holdNewer is the last resort of a MySQL transaction that has no second connection. It locks the
// job that has the selected id, even if that job is newer than the caller's snapshot.
func (c caller) holdNewer(ctx context.Context, s selection) ([]*record, error) {
	if s.id == s.self { // Locate would lock the handler's own job
		return nil, nil
	}
	e := c.Editor()
	holder, err := e.Locate(ctx, s.id, uuid.Nil)
	if holder == 0 || err != nil {
		return nil, err
	}
	return holdAll(ctx, e, []int64{holder})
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
	if err == nil {
		twins, err = o.cancellable(ctx, twins)
	}
	for _, r := range twins {
		if err == nil && r.replaceable() {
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
