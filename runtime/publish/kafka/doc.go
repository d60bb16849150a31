// Package outboxkafka carries events over Apache Kafka: a publisher for the relay, and a subscriber
// for an inbox.
//
// These notes supplement docs/transports/kafka.md.
//
// # New topics
//
// Transport.Ensure waits up to 30 s for the brokers to learn of a new topic, which has these
// settings:
//
//   - min.insync.replicas is 2 with three or more replicas, and otherwise 1. A higher cluster
//     default is used instead, up to the number of replicas. The publisher waits for all in-sync
//     replicas, which could otherwise be one broker.
//   - cleanup.policy is delete, because compaction keeps only the last event of a key.
//   - unclean.leader.election.enable is false, and retention.bytes is -1.
//
// If the cluster's policy forbids a setting, Ensure omits it, and Check examines the inherited
// value. The verify command also warns of min.insync.replicas=1 if the cluster's default is higher.
//
// # Publishing
//
// The producer is idempotent and does not linger. A shorter DeliveryTimeout keeps other partitions
// moving while one is unavailable, but that one catches up later.
//
// Kafka refuses whole batches, so the publisher resends a refused batch in halves until it finds
// the message at fault. Refused messages, and those for a topic that was deleted and recreated, go
// through a spare client that does not call the caller's kgo hooks.
//
// # Offsets and rebalances
//
// A commit's metadata holds up to 4,000 characters of progress beyond the first unhandled message.
// That is enough for a few hundred waiting keys.
//
//   - If offset.metadata.max.bytes is below 4,000, the subscriber logs a warning and commits less
//     metadata, so more is redelivered after a restart.
//   - If a tool such as MirrorMaker changed the offset and kept the metadata, the subscriber
//     ignores the metadata and delivers everything from that offset.
//   - If the committed offset is beyond the end of the log, it logs an error and reads the
//     partition from its start. The inbox drops the duplicates.
//   - If the brokers have lost messages that the group has read, others take their offsets. A
//     commit therefore has the leader epoch of the last record received, whose end in the log shows
//     where the loss began. The partition's handlers finish, and it is read again from there.
//   - If the group has no offset, it compares the log's start with its position in the store. If it
//     has neither and the log starts above 0, it logs a warning, because it may have missed events.
//   - If the topic was deleted and recreated, it rejoins after five seconds.
//   - If another producer uses transactions, an open one delays later records.
//
// When a partition moves, its handlers may run for subscribe.Config.DrainTimeout, and the member
// reads nothing new meanwhile.
package outboxkafka
