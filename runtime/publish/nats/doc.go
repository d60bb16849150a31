// Package outboxnats carries events over NATS JetStream. It provides a [Publisher] for the relay
// and an [OrderedSubscriber] for an inbox.
//
// These notes supplement docs/transports/nats.md.
//
// # Stream settings
//
// The relay holds a topic whose stream has one of these settings, unless AcceptLoss is set:
//
//   - MemoryStorage, which loses messages on restart;
//   - InterestPolicy, which drops messages published before the first consumer exists;
//   - AsyncPersistMode, which acknowledges before writing;
//   - a MaxMsgsPerSubject of 1, which keeps only the last event.
//
// If a stream has a size limit, use DiscardNew. Otherwise a full stream drops its oldest messages,
// handled or not. Subscribers report the messages that such a limit or MaxAge has removed unread.
//
// # Consumer settings
//
//   - Use AckExplicitPolicy and a MaxDeliver of -1. Other values lose messages and are refused, as
//     are PriorityGroups.
//   - Use a MaxAckPending of -1. Messages behind a failing event count towards a limit, and
//     delivery stops when it is reached.
//   - A DeliverPolicy that the config does not ask for is logged. It is refused if the consumer was
//     never used and would skip stored messages.
//   - AckWait (30 s, or 10 s if ordered) is the delay before a crashed subscriber's messages are
//     redelivered. Shortening it is safe, because subscribers extend their deadlines. An ordered
//     subscriber with one partition reuses an existing durable with its AckWait.
//
// # Key order
//
// Key order does not rely on a lock. A partition's reader first collects all pending messages, and
// then checks that the consumer's delivery sequence has no gaps. After a gap, it releases
// everything and starts again. Heartbeats only spread the work. Pinned priority groups are not
// used, because a pin neither detects lost deliveries nor balances partitions. A failed message
// stays in memory until its retry, up to 1,000 of them, and at shutdown the unstarted messages are
// returned in order.
//
// # Expired and lost messages
//
// A reader keeps its own position, which a service saves in its store. It compares that with the
// stream when it starts, after a reconnection or a pause, and at least every 10 s.
//
//   - A stream whose first message is beyond the position has removed unhandled messages. If it has
//     other subjects too, they may all have been those of other consumers. That is reported only if
//     the stream's limits have overtaken a position, which they cannot while the consumer keeps up.
//   - A killed replica's position is up to 5 s old. If the consumer then stays down until those
//     messages expire, it reports a loss although it may have handled them.
//   - The position includes the time of the stream's last message. A later message with that
//     sequence or an earlier one shows that the server has lost messages, as in a power failure.
//     This relies on the server's clock not going back.
//   - After such a loss, the partition restarts. If the durable is still ahead, the new reader
//     takes the messages between from the stream by sequence, before any that the durable delivers.
//
// # How partitions move
//
//   - When a replica starts or stops, a partition moves once its running handlers have finished
//     (TestOrderedReplicasSharePartitionsAndHandThemOver).
//   - When a replica is killed or cut off, its partitions move after 3 s, and resume when its
//     messages are redelivered after AckWait (TestOrderedReplicasKeepOrderUnderFaults).
//   - When a delivery is lost with a connection, or delayed for over 10 s, its partition waits up
//     to AckWait for it (TestOrderedSubscriberWaitsForLostDeliveries).
//   - When a replica does not know an event or version, it offers the partition to the others after
//     0.5 s, and avoids it for 5 minutes. If none knows the event, only its key waits, and the
//     interval between offers grows to 30 s (TestOrderedPartitionMovesToReplicaThatKnowsEvent).
//
// Every partition reads every message, so four partitions take about 1.5 times the CPU time of one,
// and sixteen 4.2 times.
//
// # Other clients
//
// The NATS binding of cloudevents/sdk-go does not percent-decode attributes, so it reads the key
// "Zoë 1" as "Zo%C3%AB%201". This package reads that client's unencoded values literally, unless
// they are valid percent-encoding.
package outboxnats
