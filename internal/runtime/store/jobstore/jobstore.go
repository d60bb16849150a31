// Package jobstore says what package jobs needs of a database, and has the values that they
// exchange. A store only runs statements; package jobs makes every decision.
package jobstore

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// DB is a database with job tables. Its own Statements commit one by one.
type DB interface {
	Statements
	// Check returns an error that wraps outbox.ErrUnusable if a runner cannot use the tables.
	Check(ctx context.Context) error
	// SingleWriter reports whether a handler's transaction blocks all other writes.
	SingleWriter() bool
	// PruneKeyLocks deletes unused rows that LockKeys has created.
	PruneKeyLocks(ctx context.Context) error
	// Spare reports whether the pool can supply a connection without waiting.
	// With a single writer, it reports whether the store has a pool.
	Spare() bool
	// Overflow calls read on a connection beyond the pool. An error wraps eventstore.ErrUnsupported
	// unless another attempt is likely to succeed.
	Overflow(ctx context.Context, read Read) error
	// In returns statements that run in tx, a transaction of the store's driver.
	In(ctx context.Context, tx any) (Statements, error)
	// Transact runs f in a READ COMMITTED transaction, which the server ends if it is idle for
	// longer than idle.
	Transact(ctx context.Context, idle time.Duration, f func(Statements) error) error
	// Handle runs a handler's transaction. It reports inbox.ErrTxEnded and inbox.ErrConnectionLost.
	Handle(ctx context.Context, h Handler) error
	// Probe runs all probes in one statement, or returns eventstore.ErrUnsupported.
	Probe(ctx context.Context, probes []Probe) ([]Hit, error)
	// Reserve returns a connection that handlers cannot take.
	Reserve(ctx context.Context) (Reserved, error)
}

// Read runs statements that neither change nor lock rows.
type Read func(context.Context, Statements) error

// Handler is the work of one transaction.
type Handler struct {
	Run func(tx any) error
	// Finish runs if Run succeeded, with the role and search path that the connection had before.
	Finish func(Statements) error
	// The server ends the transaction if it is idle for this long during Run or Finish.
	RunIdle, FinishIdle time.Duration
	// Isolation is the catalogue's level, or "". Run is called again after a serialisation failure.
	Isolation string
	// Failed, if set, reports whether Run chose to record a failure. If one of its statements has
	// aborted the transaction, its writes are then undone so that Finish can run.
	Failed func() bool
	// Pinned, if set, lets the transaction lock the row of Job before Run, and is called if it
	// does. The lease can then neither be renewed nor expire.
	Pinned func()
	Job    Ref
	// Queue is the job's queue. It shares the pool's connections with the other Queues.
	Queue  string
	Queues Queues
}

// Queues describes the queues that may need a store's connections.
type Queues struct {
	Running  []string // the runner's queues
	Declared int      // how many there are in all, since the store may have other runners
}

// Reserved is a connection for one goroutine.
type Reserved struct {
	// Run calls f. Its statements may commit together or one by one.
	Run   func(ctx context.Context, f func(Statements) error) error
	Close func()
}

// Statements are the operations on the job tables. All times are by the database's clock.
type Statements interface {
	holds
	// Editor returns the statements that read and rewrite single jobs.
	Editor() Editor
	// Seeker returns the statements that speed up ordered claims.
	Seeker() Seeker
	Now(ctx context.Context) (time.Time, error)
	// LockKeys precedes an enqueue. On an engine that needs locks to order the jobs of a key, it
	// takes them, or has them taken just before the commit.
	LockKeys(ctx context.Context, keys []ordering.Key) error
	// Insert adds a job, and returns false if its id or unique key exists.
	Insert(ctx context.Context, j NewJob) (bool, error)

	// Claim starts the due jobs that c selects, skipping locked rows. It finds none in a paused
	// queue.
	Claim(ctx context.Context, c Claim) ([]Claimed, error)
	// Candidates locks and returns the jobs that Claim would start.
	Candidates(ctx context.Context, c Claim) ([]Candidate, error)
	// Start claims candidates.
	Start(ctx context.Context, c Claim, seqs []int64) ([]Claimed, error)
	// Heads returns the blocked jobs that may have been waiting for the given ones, and that
	// nothing holds back now. A job is held back if one that it is ordered with is running, or if
	// an earlier one is ready, blocked or has a Hold in force.
	Heads(ctx context.Context, queue string, after []Ref) ([]Ref, error)
	// Due returns jobs whose AvailableAt is at most s.Ahead from now.
	Due(ctx context.Context, s Scan) ([]Ref, error)

	// Move changes the jobs that still have their fence and the state m.From, and returns their
	// seqs. It skips locked rows.
	Move(ctx context.Context, jobs []Ref, m Move) ([]int64, error)
	// Delete is like Move, but deletes. It skips running and ended jobs that have a retention.
	Delete(ctx context.Context, jobs []Ref, from State) ([]int64, error)
	// Complete is Delete for one running job, and waits if its row is locked. In Handler.Finish it
	// may commit if it returns true.
	Complete(ctx context.Context, job Ref) (bool, error)

	// Get returns jobs by id, in any order.
	Get(ctx context.Context, ids []storage.ID, payloads bool) ([]Job, error)
	// List returns jobs in seq order.
	List(ctx context.Context, p Page) ([]Job, error)
	// Find is like List, but uses an index, and sets only each job's Seq and ID. It reads all jobs
	// of p.Key, and all that have one of the queues and stored states. It ignores p.Through.
	Find(ctx context.Context, p Page, queues, states []string) ([]Job, error)
	// CountRetrying describes those of up to s.Limit jobs that have failed before.
	CountRetrying(ctx context.Context, s Scan) (Retrying, error)
	// Count groups up to s.Limit jobs, due or not.
	Count(ctx context.Context, s Scan) ([]Count, error)
	// NextQueue returns the first queue after the given name that has jobs, or "".
	NextQueue(ctx context.Context, after string) (string, error)

	// Lock locks a control row until the transaction ends, and creates it if necessary.
	Lock(ctx context.Context, name string) (Control, error)
	SetControl(ctx context.Context, c Control) error
	Controls(ctx context.Context) ([]Control, error)
	// Clear removes a locked job's arguments, result and cursor, and replaces its failure. It also
	// removes the key, unless the job's state is Ended.
	Clear(ctx context.Context, seq int64, failure string) error
}
