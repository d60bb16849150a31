// Code generated from ../postgres/shared_job.go. DO NOT EDIT.

package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Jobs is the part that the store of a catalogue with jobs embeds.
type Jobs[Tx transaction] struct{ *Outbox[Tx] }

// JobStore implements jobs.Store.
func (s Jobs[Tx]) JobStore() jobstore.DB {
	return jobDB{jobQueries{s: s.Store, db: s.db, write: s.write}}
}

// jobDB implements jobstore.DB.
type jobDB struct{ jobQueries }

func (d jobDB) In(ctx context.Context, untyped any) (jobstore.Statements, error) {
	tx, err := d.s.asTx(untyped)
	if err != nil {
		return nil, err
	}
	return d.s.jobsIn(d.s.connOf(tx)), d.checkTx(ctx, tx)
}

// jobQueries implements jobstore.Statements.
type jobQueries struct {
	jobstore.Base
	s     *Store
	db    *queries
	conn  outboxdb.DBTX                                     // nil on the pool
	write func(context.Context, func(*queries) error) error // nil if db can write
}

func (s *Store) jobsIn(conn outboxdb.DBTX) jobQueries {
	return jobQueries{s: s, db: s.queriesOn(conn), conn: conn}
}

// changeJobs is like change for q's connection.
func (q jobQueries) changeJobs[P, R any](
	ctx context.Context, query func(*queries, context.Context, P) (R, error), p P,
) (result R, err error) {
	if q.write == nil {
		return query(q.db, ctx, p)
	}
	err = q.write(ctx, func(db *queries) (err error) {
		result, err = query(db, ctx, p)
		return err
	})
	if err != nil {
		return *new(R), err
	}
	return result, nil
}

func (q jobQueries) Now(ctx context.Context) (time.Time, error) {
	now, err := q.db.JobClock(ctx)
	return time.UnixMicro(now), q.s.failed("jobs: read the clock", err)
}

func (q jobQueries) Insert(ctx context.Context, j jobstore.NewJob) (bool, error) {
	n, err := q.changeJobs(ctx, (*queries).InsertJob, newJob(j))
	return n == 1, q.s.failed("jobs: enqueue", err)
}

func newJob(j jobstore.NewJob) outboxdb.InsertJobParams {
	return outboxdb.InsertJobParams{
		ID: toID(j.ID), Queue: j.Queue, Type: j.Type, Version: toInt(j.Version), Key: j.Key,
		Priority: toInt(j.Priority), UniqueKey: toNullID(j.Unique), UniqueWhile: j.UniqueWhile,
		Payload: j.Payload, Headers: j.Headers, RetentionUs: j.Retention.Microseconds(),
		DueAt: toTime(j.At), DelayUs: j.Delay.Microseconds(),
	}
}

func (q jobQueries) Claim(ctx context.Context, c jobstore.Claim) ([]jobstore.Claimed, error) {
	rows, err := q.changeJobs(ctx, (*queries).ClaimJobs, outboxdb.ClaimJobsParams{
		Queue: c.Queue, Priority: toInt(c.Priority), Types: toList(c.Types), Count: toInt(c.Limit),
		AfterAt: toTime(c.After.At), AfterSeq: c.After.Seq,
		Fence: c.Fence, LeaseUs: c.Lease.Microseconds(),
		MaxPayload: int64(c.MaxPayload),
	})
	return adapter.Map(rows, claimedJob), q.s.failed("jobs: claim", err)
}

func (q jobQueries) Candidates(
	ctx context.Context, c jobstore.Claim,
) ([]jobstore.Candidate, error) {
	rows, err := q.db.ListJobCandidates(ctx, outboxdb.ListJobCandidatesParams{
		Queue: c.Queue, Priority: toInt(c.Priority), Types: toList(c.Types), Count: toInt(c.Limit),
		AfterAt: toTime(c.After.At), AfterSeq: c.After.Seq,
	})
	return adapter.Map(rows, func(r *outboxdb.ListJobCandidatesRow) jobstore.Candidate {
		return jobstore.Candidate{
			Seq: r.Seq, Fence: r.Fence, Key: r.Key,
			Blocked: fromBool(r.Blocked), DueAt: fromTime(r.AvailableAt),
		}
	}), q.s.failed("jobs: claim", err)
}

func (q jobQueries) Start(
	ctx context.Context, c jobstore.Claim, seqs []int64,
) ([]jobstore.Claimed, error) {
	rows, err := q.changeJobs(ctx, (*queries).StartJobs, outboxdb.StartJobsParams{
		Seqs: toList(seqs), Fence: c.Fence, LeaseUs: c.Lease.Microseconds(),
		MaxPayload: int64(c.MaxPayload),
	})
	return adapter.Map(rows, claimedJob), q.s.failed("jobs: claim", err)
}

func claimedJob[R outboxdb.ClaimJobsRow | outboxdb.StartJobsRow](row *R) jobstore.Claimed {
	r := outboxdb.ClaimJobsRow(*row)
	payload, size := claimedPayload(&r)
	return jobstore.Claimed{
		Seq: r.Seq, Fence: r.Fence, Key: r.Key, ID: fromID(r.ID),
		Type: storage.TypeName(r.Type, int(r.Version)), Attempts: int(r.Attempts),
		Cancel: fromBool(r.Cancel), Payload: payload, Headers: r.Headers, Cursor: r.Cursor,
		Error: r.LastError, DueAt: fromTime(r.DueAt), LeaseEnd: fromTime(r.AvailableAt),
		Retained: r.RetentionUs > 0, Omitted: int(size) - len(payload), Strikes: int(r.Strikes),
	}
}

func (q jobQueries) Heads(
	ctx context.Context, queue string, keys []string,
) ([]jobstore.Ref, error) {
	rows, err := q.db.ListJobHeads(ctx,
		outboxdb.ListJobHeadsParams{Queue: queue, Keys: toList(keys)})
	return adapter.Map(rows, jobRef), q.s.failed("jobs: find blocked jobs", err)
}

func (q jobQueries) Seeker() jobstore.Seeker { return q }

func (q jobQueries) Keys(
	ctx context.Context, queue, after string, limit int,
) ([]jobstore.Ref, error) {
	rows, err := q.db.ListJobKeys(ctx,
		outboxdb.ListJobKeysParams{Queue: queue, After: after, Count: toInt(limit)})
	return adapter.Map(rows, func(r *outboxdb.ListJobKeysRow) jobstore.Ref {
		return jobstore.Ref{Seq: r.FirstSeq, Key: r.Key}
	}), q.s.failed("jobs: claim", err)
}

func (q jobQueries) Startable(
	ctx context.Context, c jobstore.Claim, seqs []int64,
) ([]jobstore.Position, error) {
	rows, err := q.db.ListStartableJobs(ctx, outboxdb.ListStartableJobsParams{
		Seqs: toList(seqs), Priority: toInt(c.Priority), Types: toList(c.Types),
	})
	return adapter.Map(rows, func(r *outboxdb.ListStartableJobsRow) jobstore.Position {
		return jobstore.Position{At: fromTime(r.AvailableAt), Seq: r.Seq}
	}), q.s.failed("jobs: claim", err)
}

func (q jobQueries) LastReady(ctx context.Context, queue, key string) (jobstore.Position, error) {
	rows, err := q.db.FindLastReadyJob(ctx, outboxdb.FindLastReadyJobParams{Queue: queue, Key: key})
	if len(rows) == 0 {
		return jobstore.Position{}, q.s.failed("jobs: claim", err)
	}
	return jobstore.Position{At: fromTime(rows[0].AvailableAt), Seq: rows[0].Seq}, nil
}

func (q jobQueries) Keyless(ctx context.Context, c jobstore.Claim) ([]jobstore.Candidate, error) {
	rows, err := q.db.ListKeylessJobs(ctx, outboxdb.ListKeylessJobsParams{
		Queue: c.Queue, State: string(jobstore.Ready), Priority: toInt(c.Priority),
		AfterAt: toTime(c.After.At), AfterSeq: c.After.Seq,
	})
	return adapter.Map(rows, func(r *outboxdb.ListKeylessJobsRow) jobstore.Candidate {
		ref := jobstore.Ref{Seq: r.Seq, Key: r.Key}
		return jobstore.Candidate{Ref: ref, DueAt: fromTime(r.AvailableAt)}
	}), q.s.failed("jobs: claim", err)
}

func (q jobQueries) StillRunning(ctx context.Context, seqs []int64) ([]int64, error) {
	running, err := q.db.ListRunningJobs(ctx, toList(seqs))
	return running, q.s.failed("jobs: claim", err)
}

func (q jobQueries) Due(ctx context.Context, scan jobstore.Scan) ([]jobstore.Ref, error) {
	rows, err := q.db.ListDueJobs(ctx, outboxdb.ListDueJobsParams{
		Queue: scan.Queue, State: string(scan.State), AheadUs: scan.Ahead.Microseconds(),
		Since: toTime(scan.Since), Count: toInt(scan.Limit),
	})
	return adapter.Map(rows, jobRef), q.s.failed("jobs: find due jobs", err)
}

func jobRef[R outboxdb.ListDueJobsRow | outboxdb.ListJobHeadsRow](row *R) jobstore.Ref {
	r := outboxdb.ListDueJobsRow(*row)
	return jobstore.Ref{Seq: r.Seq, Fence: r.Fence, Key: r.Key, Outcome: jobstore.State(r.Outcome)}
}

func fencedJobs(refs []jobstore.Ref, from jobstore.State) outboxdb.DeleteJobsParams {
	return outboxdb.DeleteJobsParams{
		Seqs:      toList(adapter.Map(refs, func(r jobstore.Ref) int64 { return r.Seq })),
		Fences:    toList(adapter.Map(refs, func(r jobstore.Ref) int64 { return r.Fence })),
		FromState: string(from),
	}
}

func (q jobQueries) Move(
	ctx context.Context, refs []jobstore.Ref, m jobstore.Move,
) ([]int64, error) {
	f := fencedJobs(refs, m.From)
	seqs, err := q.changeJobs(ctx, (*queries).MoveJobs, outboxdb.MoveJobsParams{
		Seqs: f.Seqs, Fences: f.Fences, FromState: f.FromState, ToState: string(m.To),
		Outcome: string(m.Outcome), DelayUs: m.Delay.Microseconds(), AnyTime: toBool(!m.OnlyDue),
		Afresh: toBool(m.Reset), Refund: toBool(m.Refund), Unfinished: toBool(m.To.Unfinished()),
		Priority: toInt(m.Priority), Progress: m.Cursor, Result: m.Result, Failure: m.Failure,
		LastError: m.Error, DropArgs: toBool(m.DropArgs),
		ErrorClass: string(cmp.Or(m.ErrorClass, jobstore.ErrorOwn)), Strikes: toInt(m.Strikes),
	})
	return seqs, q.s.failed("jobs: update", err)
}

func (q jobQueries) Delete(
	ctx context.Context, refs []jobstore.Ref, from jobstore.State,
) ([]int64, error) {
	seqs, err := q.changeJobs(ctx, (*queries).DeleteJobs, fencedJobs(refs, from))
	return seqs, q.s.failed("jobs: delete", err)
}

func (q jobQueries) Complete(ctx context.Context, j jobstore.Ref) (bool, error) {
	n, err := q.changeJobs(ctx, (*queries).CompleteJob,
		outboxdb.CompleteJobParams{Seq: j.Seq, Fence: j.Fence})
	return n == 1, q.s.failed("jobs: complete", err)
}

func (q jobQueries) Get(
	ctx context.Context, ids []outbox.ID, payloads bool,
) ([]jobstore.Job, error) {
	p := outboxdb.GetJobsParams{Ids: toIDs(ids), Payloads: toBool(payloads)}
	rows, err := q.db.GetJobs(ctx, p)
	return adapter.Map(rows, storedJob), q.s.failed("jobs: read", err)
}

func (q jobQueries) List(ctx context.Context, p jobstore.Page) ([]jobstore.Job, error) {
	rows, err := q.db.ListJobs(ctx, outboxdb.ListJobsParams{
		Queue: p.Queue, Type: p.Type, Version: toInt(p.Version), State: string(p.State),
		Key: p.Key, Error: p.Error, SinceUs: p.SinceMicros, BeforeUs: p.BeforeMicros,
		ErrorPattern: toPattern(p.ErrorParts),
		Unfinished:   toBool(p.Unfinished), Retrying: toBool(p.Retrying), Header: p.Header,
		Cancelled: toBool(p.Cancelled), Uncancelled: toBool(p.Uncancelled),
		After: p.After, Count: toInt(p.Limit),
		Through: p.Through, Payloads: toBool(p.Payloads),
	})
	return adapter.Map(rows, storedJob), q.s.failed("jobs: list", err)
}

func (q jobQueries) Find(
	ctx context.Context, p jobstore.Page, queues, states []string,
) ([]jobstore.Job, error) {
	rows, err := q.db.FindJobs(ctx, outboxdb.FindJobsParams{
		Queue: p.Queue, Type: p.Type, Version: toInt(p.Version), State: string(p.State),
		Key: p.Key, Error: p.Error, SinceUs: p.SinceMicros, BeforeUs: p.BeforeMicros,
		ErrorPattern: toPattern(p.ErrorParts),
		Unfinished:   toBool(p.Unfinished), Retrying: toBool(p.Retrying), Header: p.Header,
		Cancelled: toBool(p.Cancelled), Uncancelled: toBool(p.Uncancelled),
		After: p.After, Count: toInt(p.Limit),
		Queues: toList(queues), States: toList(states),
	})
	return adapter.Map(rows, func(r *outboxdb.FindJobsRow) jobstore.Job {
		return jobstore.Job{Seq: r.Seq, ID: fromID(r.ID)}
	}), q.s.failed("jobs: list", err)
}

func storedJob[R outboxdb.GetJobsRow | outboxdb.ListJobsRow](row *R) jobstore.Job {
	r := outboxdb.GetJobsRow(*row)
	return jobstore.Job{
		Seq: r.Seq, Fence: r.Fence, Key: r.Key, Outcome: jobstore.State(r.Outcome),
		ID: fromID(r.ID), Queue: r.Queue, Type: r.Type, Version: int(r.Version),
		Attempts: int(r.Attempts), State: jobstore.State(r.State), Cancel: fromBool(r.Cancel),
		Cursor: r.Cursor, Error: r.LastError, Headers: r.Headers,
		Payload: r.Payload, Result: []byte(r.Result), Failure: []byte(r.Failure),
		Size:      int(r.Size),
		CreatedAt: fromTime(r.CreatedAt), AvailableAt: fromTime(r.AvailableAt),
	}
}

func (q jobQueries) Count(ctx context.Context, scan jobstore.Scan) ([]jobstore.Count, error) {
	rows, err := q.db.CountJobs(ctx, outboxdb.CountJobsParams{
		Queue: scan.Queue, State: string(scan.State), Count: toInt(scan.Limit),
	})
	return adapter.Map(rows, func(r *outboxdb.CountJobsRow) jobstore.Count {
		return jobstore.Count{
			Type: r.Type, Version: int(r.Version), Jobs: int(r.Jobs), Due: int(r.Due),
			Cancelled: int(r.Cancelled), Age: fromMicros(r.AgeUs),
			Tried: int(r.Tried), DueAgain: int(r.DueAgain),
		}
	}), q.s.failed("jobs: count", err)
}

func (q jobQueries) CountRetrying(
	ctx context.Context, scan jobstore.Scan,
) (jobstore.Retrying, error) {
	r, err := q.db.CountRetryingJobs(ctx, outboxdb.CountRetryingJobsParams{
		Queue: scan.Queue, State: string(scan.State), Count: toInt(scan.Limit),
	})
	return jobstore.Retrying{Jobs: int(r.Jobs), First: r.FirstSeq}, q.s.failed("jobs: count", err)
}

func (q jobQueries) NextQueue(ctx context.Context, after string) (string, error) {
	names, err := q.db.NextJobQueue(ctx, after)
	return cmp.Or(names...), q.s.failed("jobs: list queues", err)
}

func (q jobQueries) Lock(ctx context.Context, name string) (c jobstore.Control, err error) {
	rows, err := q.db.LockJobControl(ctx, name)
	if err == nil && len(rows) == 0 {
		if _, err = q.changeJobs(ctx, (*queries).InsertJobControl, name); err == nil {
			rows, err = q.db.LockJobControl(ctx, name)
		}
	}
	if len(rows) == 0 {
		return c, q.s.failed("jobs: lock "+name, cmp.Or(err, sql.ErrNoRows))
	}
	c.Name, c.Paused, c.LastTick = name, fromBool(rows[0].Paused), fromTime(rows[0].LastTick)
	return c, nil
}

func (q jobQueries) SetControl(ctx context.Context, c jobstore.Control) error {
	_, err := q.changeJobs(ctx, (*queries).SetJobControl, outboxdb.SetJobControlParams{
		Name: c.Name, Paused: toBool(c.Paused), LastTick: toTime(c.LastTick),
	})
	return q.s.failed("jobs: update "+c.Name, err)
}

func (q jobQueries) Controls(ctx context.Context) ([]jobstore.Control, error) {
	rows, err := q.db.ListJobControls(ctx)
	return adapter.Map(rows, func(r *outboxdb.ListJobControlsRow) jobstore.Control {
		return jobstore.Control{
			Name: r.Name, Paused: fromBool(r.Paused), LastTick: fromTime(r.LastTick),
		}
	}), q.s.failed("jobs: list queues and schedules", err)
}
