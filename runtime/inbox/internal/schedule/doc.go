// Package schedule decides which of a consumer's messages may run. It has five rules:
//
//  1. A consumer's capacity is the lower of its concurrency and its part of the pool. Deliveries,
//     retries and replays share that capacity.
//  2. Waiting is free. A message that waits behind the consumer's handlers starts with at least
//     nine tenths of its timeout, or is offered again.
//  3. A call is slow once it has run for cancel_slow_after (or five seconds), and for twice as long
//     as the recent calls that succeeded.
//  4. Messages that failed slowly get just over half of the capacity, and leave at least one place.
//     Without cancel_slow_after, all retries together leave one place.
//  5. With cancel_slow_after, if messages wait for that long and none starts, the newer half of the
//     slow handlers is cancelled. A message that failed slowly waits ten times as long.
//
// New messages normally pass straight on to the pool and wait there, because package pgxtx saves
// a round trip when it can hand a connection to a waiting transaction.
//
// docs/reference/handlers.md lists the limits of these rules. The remedy for each is a larger
// pool.
package schedule
