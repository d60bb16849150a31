// Package outbox implements a transactional outbox. Generated code enqueues events in a database
// transaction, and a relay publishes them to a broker.
//
// The names that only generated code calls are outside the compatibility promise. The exception is
// those that a go.payloads package uses, because another module may import that package and cannot
// regenerate it.
//
// An application enqueues through its generated Store, and needs only these names:
//
//   - [After], [At], [HoldingKey], [WithHeader] and [WithID] are the options of an enqueue.
//   - [ContextWithHeader] and [HeaderFromContext] set and read the headers that the catalogue lists
//     under propagate, such as a request id.
//   - [EventError] reports an invalid event.
//   - [Permanent] marks a handler's error that no retry can fix.
//   - [Message] is the envelope that a handler gets as tx.Message.
//   - [ForwardWakeups] wakes a relay that runs in another process.
//   - [Config] tunes the relay, which package service runs.
//
// For example, where events is the generated package:
//
//	err := store.Atomically(ctx, func(ctx context.Context, tx *sql.Tx) error { // or pgx.Tx
//		_, err := store.EnqueueOrderExpiredV1(ctx, tx, events.OrderExpiredV1{OrderID: id},
//			outbox.After(time.Hour), outbox.WithHeader("request-id", requestID))
//		return err
//	})
//
// The other names are for generated code, which implements [*eventstore.Core], for transports,
// which implement [Publisher], and for programs that run a [Relay] themselves. For consumers, see
// package inbox. The shop has [runnable examples] with generated code.
//
// # Guarantees
//
//   - Atomicity. An event exists if and only if the transaction that enqueued it committed.
//   - At-least-once delivery. An event is retried until the broker acknowledges it or it becomes a
//     dead letter, which an operator can replay. A crash loses no events, but may cause some to be
//     published again with the same id.
//   - Ordering per key. A tenant's events with the same key are published in the order in which
//     their transactions committed. They wait while an earlier one of their topic is retried, but
//     pass a failure in another topic. A relay that stalls past its lease can duplicate an event,
//     but never loses one.
//
// [runnable examples]: https://pkg.go.dev/github.com/outboxgen/outboxgen/examples/shop
package outbox

// Design notes for maintainers. docs/internals/architecture.md defines the terms.
//
// # The path of an event
//
//  1. The generated Enqueue calls [Encode], and inserts the rows in the caller's transaction. The
//     caller begins and commits it, or the generated Transact does. If that commit fails, the
//     caller gets the error, and the event exists only if the caller's other writes do.
//  2. reader.readNew reads committed rows, and waits until a synchronous standby has them.
//     Ledger.Accept queues each in the lane of its key.
//  3. worker.run takes the first events of lanes from Ledger.Next. worker.chargeAndPublish loads
//     the payloads that the read has left out, and calls the publisher, outside any transaction.
//     Ledger.endAttempt chooses each event's verdict.
//     If an event may have crashed a relay, its attempt is committed first, or it is not published.
//  4. settler.settlePart passes the verdicts to the store's operation Settle, which begins and
//     commits one transaction. It removes published events, and stores retries and dead letters.
//     PostgreSQL commits it asynchronously unless it has dead letters, so a crash can undo it.
//  5. If that commit fails, settler.settleInParts repeats the settle, but not the publish. If the
//     session ends first, or a crash undoes the commit, the shard's next owner publishes again.
//     An event that the database refuses by itself is set aside, and retryRefused settles it later.
//
// # Sessions and ownership
//
// A Relay runs a series of sessions, each with a new id and empty memory. A session consists of
// membership (the lease and the shards), a reader, a settler and workers. They share the ledger,
// which tracks read positions, in-flight events and held keys. The ledger does no I/O, so it can be
// tested against a model of the database.
//
// A relay renews its lease every third of the lease time, and early when another relay joins or
// leaves. At each renewal it takes or releases shards to reach its fair share. A publish never
// outlasts the lease. A settle names the relay and the fence, so a former owner changes nothing. It
// identifies events by id as well as seq, because a restored database can reuse sequence numbers.
//
// # Late commits
//
// Rows become visible in the order of their commits, not of their seqs, so a plain cursor would
// skip events. A periodic sweep for skipped rows would publish them after their successors.
// Instead, each read starts at the watermark, below which no new row can appear, and excludes the
// events that it already knows. The read uses one snapshot, so if it sees an event, it sees that
// event's predecessors.
//
// On PostgreSQL, a row's xid must be filled before its seq. The sequence must have CACHE 1, because
// a cached value could be issued below the watermark. The watermark passes a transaction that stays
// open for 500 ms, so a long transaction delays only its own events. When that transaction ends,
// the relay discards any read that started beyond its events. This costs at most ten transaction
// ids a second while events flow.
//
// # Held keys
//
// Only the first event of a lane is published at a time. If the broker refuses it, the lane is
// held: later events are dropped from memory and skipped by reads. When the lane resumes, its rows
// are read by key. When many keys resume, the relay rewinds, and reads its shards from the start in
// one pass. That avoids an index on keys, which would slow every enqueue.
//
// A lane queues at most an eighth of MaxInFlight. Reads skip the rest of its backlog, and so reach
// the other keys of its shard. The skipped rows are read by key whenever the lane is empty.
//
// A key has a lane for each tenant and topic, and the ledger's related.go keeps the order between
// them. The policy word scope=HEADER says that a row's key belongs to the tenant in that header. A
// row without the word, as release 0.9 writes it, is ordered with every tenant's.
//
// A dead letter that holds its key stays in the outbox with an infinite available_at, so every
// relay holds the key by the ordinary rule for retries. An event's settings are stored in its
// policy column, such as "strict attempts=5 delay=1s..15m0s". Relays ignore unknown words, so new
// ones need no migration.
//
// # Consumers without a broker
//
// A consumer that has no capacity refuses the event, and tells the relay when it has room. The
// relay's worker waits for that turn, checks its lease, and publishes the event again with a new
// timeout. A waiting worker is replaced, so that other topics continue. After waiting for one
// PublishTimeout, the event returns to the outbox without using an attempt. Half of the handlers'
// time goes to the oldest events that wait for capacity, and half to the newest.
//
// A refusal carries the policy of the consumers that refused. The relay follows its backoff, and
// does not give up while a consumer blocks or counts its own attempts. If a consumer refuses one of
// several versions that share an id, the relay delivers the later versions in the same attempt.
//
// # Database failures
//
// A crash, failover or restore can put rows behind the relay's read position. To detect this,
// outbox_relay is unlogged, so PostgreSQL empties it on crash recovery and promotion. The server's
// start time and timeline do not always change then, and poolers hide broken connections. Up to ten
// times a second, the relay checks its own row, the files of the table and the sequence, and the
// sequence's value. If any has gone back, it starts a new session. An expired relay keeps its row
// until its shards are taken, which lets a successor tell a crash of the relay from one of the
// database.
//
// The database can also lose transactions between a check and a read, which may then find an event
// without its predecessors. Before the relay publishes, it therefore checks again if the store has
// changed to another server, or if the last check was sent over 200 ms ago.
//
// # One statement per cycle
//
// On PostgreSQL, a read appends a status row every 100 ms, and while the watermark is moving. The
// row has the read's snapshot, a mark for the watermark, the check for database failures, and flags
// for due retries and delayed events, which are read only when flagged. The relay checks the status
// before it accepts the events. Other engines use a statement for each. So does a
// relay for 10 s after a failed read, in case the status caused the failure.
//
// A read that finds events is followed by the statement of a replication.Barrier. If that read was
// slow, or the server has changed, incarnation.confirm also repeats the check.
//
// # Old snapshots
//
// A backup or a report keeps the index entries of deleted rows, so no frequent poll starts at the
// beginning of an index. Reads of a shard start at the watermark, even if the shard has no events.
// Polls for due retries and delayed events start at the oldest due event, which the relay looks up
// every ten seconds, or up to a minute apart if that is slow. The look-up allows for open
// transactions: on MySQL by a dirty read, and on PostgreSQL by pg_stat_activity, for up to five
// minutes. An event that it could not foresee waits for the next look-up.
//
// # Failing topics
//
// Each topic has its own queue and circuit breaker, and an outage costs no attempts.
//
//   - After three consecutive failures the breaker opens. The relay probes the topic with one event
//     at a time, and drops most of the others from memory when it needs the room. It prefers the
//     events that have failed least, and among them the newest, so refused events cannot keep the
//     breaker open. If single publishes fail slowly, perhaps only some keys hang, so an event that
//     has not been tried also starts every two seconds, up to Concurrency at once.
//   - The oldest untried event and the one that failed longest ago each get an extra probe about
//     once a minute, so new events cannot starve them. A silent topic also keeps those in memory.
//   - An event that fails again after another was acknowledged does not count against the topic. If
//     its error could mean either a refusal or an outage, as a [Doubtful] one does, only such a
//     failure costs an attempt.
//   - A timeout is charged to an event only if the topic answered others meanwhile, no other
//     publish timed out, and the breaker was closed. If timeouts were never charged, an event could
//     hold its key for ever.
//   - A topic is silent when answers are outstanding for over 500 ms and twice its recent slowest.
//     It may then use a sixteenth of the workers, and blocked workers are replaced, so running
//     publishes can exceed Concurrency. A fixed share per topic would slow a relay that has only
//     one.
//
// # Brokers that lose their tail
//
// A PositionReader records where the broker has stored each event. Package tail keeps the last
// positions of each shard and partition, and decides when they are read back. Each settle also
// writes them to outbox_position, in the form that package checkpoint defines, so the next owner of
// a shard checks them before it publishes.
//
// After a loss, the topic's attempts fail as in an outage. restoration waits until the acknowledged
// events are settled, goes back through the checkpoints to the last that the broker has, and stores
// that the later ones are lost. resend then publishes the retained events from there. Positions
// belong to shards, because another relay's resend can put its events back in their old positions.
//
// # Large payloads
//
// A read divides the free part of MaxInFlightBytes between the rows that it asks for, and returns
// only the size of a larger payload. It never returns the payload of an event that is not due. The
// rechecks of held keys ask for no payloads, and nor does a sweep that will pass skipped events.
//
// A worker loads the missing payloads of its attempt, so those of skipped events are never
// transferred. The ledger counts them from the start of the attempt until the settle, and starts no
// attempt while the memory is full, unless the topic has no loaded payload. If a payload does not
// arrive, or has been erased since the read, the event goes back to the outbox and is read again.
//
// Each publish that times out halves the bytes of its topic that may wait for an answer, down to
// 256 KiB or two attempts. A client cannot withdraw what it has queued for a slow link, so the
// events that were in flight at the first timeout can still be sent twice.
//
// # Events that crash the relay
//
// When a relay vanishes, its successor charges an attempt before publishing the events that may
// have been in flight: up to MaxInFlight, in groups of sixteen per shard. Groups keep recovery from
// an ordinary crash fast. Events interrupted again are published one at a time, so the culprit
// becomes a dead letter while its neighbours lose one or two attempts.
//
// # Wake-ups
//
// A wake-up names the shards and queues that were written, and only their readers act on it.
// Polling covers lost wake-ups.
//
//   - Transact and handlers wake the relay after the commit, if they enqueued. It reads once.
//   - An enqueue in the caller's transaction wakes it before the commit, with one event id per
//     shard. It reads after 1 ms and at doubling intervals, until it sees the ids or PollInterval
//     has passed.
//   - A wake-up from doorbell.Bell.RingAll names nothing. The relay reads up to eight times
//     without pausing, since Go cannot sleep for under 1 ms, then backs off to PollInterval.
//
// After finding events, a relay also polls at doubling intervals, unless it is listening on
// PostgreSQL and all were announced. After a burst of four wake-ups, and while there is more than
// one per two MinReadIntervals, it reads once per interval. It settles every 500 ms or 256 events,
// unless a retry, a handover or a read is waiting. It moves the watermark every 2 s or 64 events,
// or every 500 ms or 256 events if that takes separate statements.
//
// ForwardWakeups sends a NOTIFY for queues, and for shards that no relay of the same store owns. It
// does so outside the business transaction, where it would take a server-wide lock, and at most
// every 20 ms. After half a second of continuous enqueues, the interval grows to 80 ms and the
// message tells relays to keep polling; a final one follows the last enqueue.
//
// # Query plans on PostgreSQL
//
// An outbox can grow from empty to a million rows between two runs of ANALYZE, so the queries do
// not rely on statistics.
//
//   - Each statement is sent with transaction-local planner settings in the same round trip. Reads
//     disable sorts, bitmap scans, sequential scans and JIT.
//   - Reads compare (shard, seq) as a row, so only one index provides their order. They exclude
//     known events with NOT IN (SELECT unnest(…)), which a generic plan hashes.
//   - Settles use seq = ANY (…) and are planned on each run. A join could scan the table once per
//     event.
//
// # Tables on PostgreSQL
//
// Delayed events have their own table so that they do not slow reads. The store's own transactions
// run at READ COMMITTED, and do not depend on bytea_output, DateStyle, IntervalStyle or TimeZone.
// The migration sets autovacuum_vacuum_cost_delay to 0 on outbox so that vacuum keeps up, and turns
// off vacuum_truncate, whose lock would block inserts.
//
// Triggers reject rows that a relay could not read. The error names the rule, such as
// outbox_headers_are_strings, without showing the row. An insert skips the check if it sets the
// column validated, as generated code does once it has applied the rules itself. A CHECK would cost
// every enqueue, because PostgreSQL prepares it again for each statement. outbox_dead has no rules,
// since it must accept unreadable rows. What a team's own trigger changes in a validated row is not
// checked.
//
// outbox_sent has a default partition, so that a missing one never fails a settle. outbox_maintain
// is a database function because sqlc cannot compile DDL with computed names, and the relay's role
// often may not run DDL. Each call handles at most 5,000 rows or ten partitions, waits at most 2 s
// for a lock, and continues if one task fails. If a partition's name is taken, it appends _2. Every
// table has a primary key or REPLICA IDENTITY FULL, so a publication FOR ALL TABLES does not break
// deletes.
//
// # SQLite
//
// Commits are never late: seq is AUTOINCREMENT and becomes visible in order, so no watermark is
// needed. Processes share the write lock by polling, and a store that writes continuously pauses
// for 2.5% of its time to let others in. An enqueue checks that its transaction is still open,
// because SQLite rolls back by itself on a full disk and then autocommits later statements.
//
// The store imports no driver and recognises errors by SQLite's message text. It does not prepare
// its insert, because database/sql would need a second connection. Shards and keys have no index,
// which keeps inserts fast; resuming held keys costs one pass over pending events per 64 keys.
//
// Each relay counts its writes in the database, and restarts when the count falls, as after a
// restore. It truncates the -wal file about once a minute.
