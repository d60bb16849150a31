// Package outboxsqs publishes outbox events to Amazon SNS FIFO topics or SQS FIFO queues, and
// passes a queue's messages to an inbox. Messages are structured CloudEvents, and each key is a
// message group.
//
// The package is tested against an emulator (moto), not against AWS.
//
// These notes supplement docs/transports/sqs.md.
//
// # Messages
//
// The body is a structured CloudEvent. AWS allows only ten attributes, so there are two:
// outboxgen-topic, and outboxgen-headers with a JSON object. The message group is "key-" and the
// key's SHA-256 in hex; an event without a key has its own group. A Message.KeyScope and a NUL
// precede the key in that hash. The deduplication id is the SHA-256 of <id>/<name>@<version>, a NUL
// and the payload. A replay adds its consumer after the version.
//
// # Queues and subscriptions
//
// Transport.Ensure creates a high-throughput FIFO queue and subscribes it with raw delivery. If the
// queue's policy does not certainly admit a topic, it adds the topic to the statement
// OutboxgenTopics. Subscribers also read deliveries that are not raw.
//
// Ensure and verify fail if SNS cannot deliver because of the queue's policy, a lower
// MaximumMessageSize or the key alias/aws/sqs. The verify command warns of a policy with unusual
// conditions, a retention below 14 days, a filter policy and a subscription whose queue is missing.
//
// It also warns of a raw subscription to another system's topic, if the queue has several topics.
// Such messages have the queue's name as Message.Topic, and are parked unless their type identifies
// the event. A replay cannot recover the topic.
//
// A standard queue may have any redrive policy, and its message group is not a key.
//
// # Failures
//
//   - The publisher notices that a topic has lost its last subscription only after RefreshInterval,
//     or ten minutes later while lookups are throttled. SNS discards the events meanwhile.
//   - If AWS refuses a batch, its messages are sent again singly, and only a refused one uses an
//     attempt.
//   - Under any redrive policy, even one added later, handovers use at most a quarter of the
//     receives, and the consumer pauses once a failing message has used half.
//   - A replica that does not know an event or version releases its key at intervals that grow from
//     0.25 s to 15 s, until the key moves to the database.
//
// Errors name the operation and AWS's error code. They omit AWS's message, which can quote a
// payload or a session token.
package outboxsqs
