// Package outbox implements a transactional outbox. Generated code enqueues events in a database
// transaction, and a relay publishes them to a broker.
//
// It provides these guarantees:
//
//   - Atomicity. An event exists if and only if the transaction that enqueued it committed.
//   - At-least-once delivery. An event is retried until the broker acknowledges it or it becomes a
//     dead letter, which an operator can replay. A crash loses no events, but may cause some to be
//     published again with the same id.
//   - Ordering per key. Events with the same key are published in the order in which their
//     transactions locked the aggregate's row, and wait while an earlier one is retried. A relay
//     that stalls past its lease can duplicate an event, but never loses one.
//
// Generated code implements [storage.Store] and calls [Encode]. A broker adapter implements
// [Publisher], and the application runs a [Relay]. For consumers, see package inbox.
package outbox
