// Package jobs runs the background jobs that a catalogue declares.
//
// The names that only generated code calls are outside the compatibility promise.
//
// A job exists only if the transaction that enqueued it committed, and it runs at least once.
// Writes in the transaction that completes it happen exactly once.
//
// An application enqueues through its generated Store, and implements the interface that is
// generated for each queue. Package service runs the workers.
//
//	ref, err := store.EnqueuePaymentCaptureV1(ctx, tx, args, jobs.After(time.Minute))
//
// A job is unique if the catalogue says so, as in unique: {by: [charge_id], while: unfinished}.
// Enqueueing it again is no error: the [Ref] names the existing job, and has Duplicate set. The
// existing job keeps its arguments. If the duplicate is due sooner, the existing job is brought
// forward, unless the enqueue has the option [KeepTwinTime].
//
// An application needs only these names:
//
//   - [After], [At], [WithHeader], [WithID], [WithPriority] and [Retain] are the options of an
//     enqueue, which returns a [Ref].
//   - [CancelTx], [RescheduleTx] and [ReplaceTx] change a job that [ByID] or [ByUnique] selects.
//   - [Find] and [Wait] return a job's [Status].
//   - [Info] describes the running job to its handler.
//   - A handler's error causes a retry. [Snooze] waits without using an attempt, a [Failure] is the
//     job's answer, and [outbox.Permanent] makes the job dead at once.
//   - [Death] tells a death handler why its job died.
//   - [Middleware] wraps a queue's handlers. [Queue.Use] installs it.
//   - [Config] tunes the workers.
//
// The other names are for generated code, for the operators' tools, and for programs that start a
// [Runner] themselves. Package jobstest runs jobs in tests. docs/guides/jobs.md is the guide, and
// the shop has [runnable examples] with generated code.
//
// [runnable examples]: https://pkg.go.dev/github.com/outboxgen/outboxgen/examples/shop
package jobs

// Design notes for maintainers. docs/internals/architecture.md defines the terms.
//
// # The path of a job
//
//  1. [Enqueue] inserts the job in the caller's transaction, which the caller begins and commits.
//  2. queue.claimBatch gives due jobs a lease and a random fence, in one statement that commits by
//     itself. A queue with keys, limits or unique jobs uses DB.Transact. If that commit fails, no
//     handler starts, and queue.releaseUnanswered undoes any claim that it made.
//  3. Attempt.callInTx reaches queue.transactInTurn, which calls the generated jobstore.DB.Handle.
//     Handle begins a transaction, runs the handler and then Attempt.moveIfLeaseHeld, and commits,
//     all in handlertx.Runner.Run. On pgx, the move and the commit usually share a round trip.
//     With transaction: false, only the handler's Complete and Checkpoint run such a transaction.
//  4. If the handler or that commit fails, Attempt.chooseVerdict decides whether the job runs again
//     or dies, and Attempt.charge whether the failure costs an attempt. If the commit took
//     effect despite its error, the job is no longer running, so the verdict changes nothing.
//  5. keeper.storeRound stores the verdict on its own connection, and is repeated if it fails. A
//     death with a handler is instead committed with that handler's writes, in hookAndFence.
//
// # Claims
//
// A claim is one UPDATE with SKIP LOCKED. It continues from the previous claim's position, because
// an old snapshot keeps finished jobs in the index, where they slow reads. It reads from the start
// every one to five seconds, and when idle, to find late commits.
//
// A claim returns arguments of up to 256 KiB, or less if it is for over 16 jobs. An attempt loads
// larger ones before its handler's time starts, and releases its job if that fails. A claim that
// times out halves the jobs and bytes of the next.
//
// Queues with a key, limit or rate claim under a lock on their job_control row, which is slower. A
// claim first releases the successors of the jobs that its runner has ended, then marks candidates
// blocked if their key is held, and then starts at most limit minus the running jobs. Upkeep
// releases the successors of all other ended jobs. Enqueuers and handlers never take that lock. The
// type tally describes how a runner counts the running jobs.
//
// A claim blocks only about 128 jobs of a backlog, and then looks for other work in three ways. It
// jumps to the key's last ready job and reads on from there. It also walks the index of keys for
// jobs within the backlog, about 1,000 keys per claim, including those of retained jobs. Finally,
// it searches the next 4,000 jobs of the backlog for those that have no key.
//
// The jobs of a key run in the order of their seqs, which is that of their commits. PostgreSQL and
// MySQL can give a job a new seq at the commit, so an enqueuer must not store the seq of its own
// job anywhere.
//
// Two jobs of a key are ordered only if their columns key_tenant overlap; see package ordering. The
// index of keys lacks that column, so a search passes over the other tenants' jobs of the key.
//
// # Leases and attempts
//
// The keeper renews leases on a reserved connection, and renewal delivers cancellations. A handler
// that ignores its context loses its job, and occupies a worker until it returns. On SQLite, a
// runner keeps up to two of the pool's connections, but always leaves two.
//
// A job that kills its process ends up dead. After a crash, jobs restart together at high priority.
// To spare the others, each runner restarts jobs one at a time if they were interrupted twice in a
// row or have one attempt left. So that a long job cannot hold up the rest, its queue restarts the
// next job after a lease at the latest, and other queues after a tenth of a lease. These times
// double with each attempt after the third, except the last, to isolate a job that crashes late.
// The type finalAttempt describes how a restarted job's last attempt is protected.
//
// A transactional job's timeout starts once it has a connection. For other jobs, a timeout uses no
// attempt if more than half of it was spent waiting for connections. A job that cannot start a
// transaction uses none either. Package fault judges every other failure, and the job's row keeps
// the class of its error. After an outage of the database, no lease expires for two thirds of a
// lease, so that runners can first release their jobs. A runner that starts after the outage does
// not wait.
//
// # Death
//
// A death handler and any OnDead hooks form one hook, which runs inside the middleware. The runner
// first stores the error and the Outcome, and then commits the hook's writes with the job's final
// state. A claim that finds the stored error runs only the hook. The job holds its key while a
// failing hook is retried. A hook that ends its transaction is logged and not retried.
//
// # Held keys
//
// Before a runner stores the death of a job that has a key, it writes a row to job_hold. The row
// blocks the key's later jobs only while its job is dead with the same fence and is not cancelled,
// so every way of replaying, cancelling, erasing or deleting the job ends the hold at once.
// releaseKeys then makes the key's next job ready and deletes the row. Commands call it, and
// runners call it every few seconds. Runners of release 0.8 ignore the table, and so let a key
// continue.
//
// A dead job that holds its key yields to a twin that is the key's next job, or that starts under
// another key: the claim cancels it. If other jobs stand between the two, a replay runs the dead
// job in its place, and turns the twin into a standby.
//
// # Unique jobs
//
// At most one job holds each unique value, which a unique index enforces for every release. Waiting
// on that index would deadlock business transactions, so an enqueuer first tries one of 1,024
// locks: an advisory lock on PostgreSQL, a row of job_lock on MySQL. It waits up to 200 ms for a
// twin's open transaction. If it cannot take the value and sees no twin that will do the work, or
// sees one only in an old snapshot, it stores a standby.
//
// A standby is a ready job whose priority is a hash of its value. It keeps its place in its key,
// the index of due jobs finds it, and no runner claims it. Before each claim, a runner merges
// standbys into their holder or admits them; a finishing job merges its own. The duplicate of a
// pending job leaves an unlisted standby, a shadow, which runs if the holder started before it
// committed. So does the duplicate of an unfinished job with a key, if it gets its place only at
// the commit, because another job can still come between the two until then. rule.covers decides
// for both enqueuers and runners.
//
// Above READ COMMITTED, an enqueue checks on a spare connection of the store's pool. Without one,
// and in a handler's Enqueue methods, it cannot tell whether an unfinished twin still counts, so it
// stores a standby. On MySQL, this applies at any level to transactions that the store did not
// begin. Without a spare connection, raising a twin's retention locks the twin. A merged job's id
// lasts only for its retention.
//
// A transaction with many unique jobs holds most of the locks. After 5 ms, an enqueuer therefore
// checks whether it is waiting for an unrelated value, and if so stores a standby at once. On MySQL
// that check needs a spare connection, so a handler's transaction can still wait once for 200 ms.
//
// # Tracked jobs
//
// A pending job releases its value when it starts, and a keyed job when a later twin is admitted.
// The same transaction records the job in job_tracked, so ByUnique finds each unfinished job as a
// standby, a holder or a tracked job. A runner also records there when a job first snoozes or
// fails, and keeps a unique job there while it is dead and holds its key. Other jobs never touch
// the table. Readers check each record against its job, so upkeep can delete the records of ended
// jobs later, and older runners can ignore the table.
//
// A record also holds a note about the job's last attempt: the end of its backoff, whether a crash
// is excused, or the Outcome for a death handler. Without the table, a retried hook gets Unknown.
//
// A transaction with a snapshot finds newer jobs on a second connection, which the store opens
// beyond a full pool. If the server allows none, the change fails, unless MySQL can find the job by
// its id with a locking read. A locking read of a unique value's standbys would make enqueuers
// wait, and could deadlock them.
//
// # Idle queues
//
// A queue polls at doubling intervals after a wake-up. On PostgreSQL it then stops, and one probe
// per PollInterval looks for the due jobs and upkeep of all the runner's queues. A probe returns
// positions, from which claims start.
//
// An old snapshot keeps the index entries of finished jobs, which a full probe must read. If one
// takes over 25 ms, the runner repeats it at most 5 s apart, away from claims. Other probes then
// look back only to 2 s before the last full one. A job whose transaction took over 2 s may
// therefore start up to 5 s late.
