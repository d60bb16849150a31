// Package transport defines how a service uses a broker. Each package under runtime/publish has a
// [Transport], which creates the service's topics and subscriptions, checks them, and connects the
// relay and the consumers.
//
// To support another broker, embed [Base] and test the result with conformance.TestTransport.
//
// These notes supplement docs/transports/brokers.md.
//
// # Writing an adapter
//
// An adapter provides an outbox.Publisher, a cloudevents.Binding, and a subscribe.Source with its
// Receipt; runtime/subscribe/broker_test.go has a minimal example. Its Transport embeds Base and
// reads variables with Env. Test it with TestPublisher, TestSubscriber and TestTransport of package
// conformance.
//
// On NATS, the Receipt methods Ack, Nack, Release, Reject and Extend send +ACK, -NAK with a delay,
// -NAK after the last pull, +TERM and +WPI. On Kafka, Ack and Reject mark the offset as handled,
// Nack redelivers from memory, Release leaves the offset uncommitted, and Extend does nothing.
//
//   - If the broker assigns partitions, use Subscriber.RunPart.
//   - If it delivers new messages before redeliveries, implement subscribe.AccountingSource.
//   - If it has no sequence numbers, or reorders returned messages, use Subscriber.RunHolding.
//   - If it can limit deliveries, implement subscribe.LimitedSource.
//   - If its refusals can also mean an outage, mark them with outbox.Doubtful.
//   - If it has secrets, read them with [Reloading].
//   - If it cannot count its backlog, return errors.ErrUnsupported from Lag, except in an outage.
//   - If a setting can make it lose events, implement outbox.DurabilityChecker.
//   - If it keeps a log whose end it can lose, implement outbox.PositionReader.
//   - If it has a size limit, implement outbox.SizeLimiter.
//   - If its client can publish asynchronously, implement outbox.BatchPublisher. That saves a
//     goroutine wake-up and a write per event, but a slow message delays its batch by up to
//     PublishTimeout.
//   - If it deduplicates, give it cloudevents.MessageID, which has the form <id>/<name>@<version>.
//     The event's id alone would drop other versions and replays. Add a hash of the payload, or
//     the broker drops a correction that has the id of a recent event.
//
// # Start-up and verify
//
//   - An invalid variable, or rejected credentials or certificates, stop a service and fail verify.
//   - A missing topic fails verify, but a missing queue is only a warning. A service creates both.
//   - A subscription that cannot keep the guarantees, such as a classic queue, fails verify. It
//     stops the service, unless its consumer runs elsewhere, in which case the service logs a
//     warning.
//   - A consumer that may not read fails verify, and keeps the service from becoming ready.
//   - A setting that cannot be read is a warning in both.
//
// # Handing over to another replica
//
// If all of a replica's deliveries fail before the handler for 10 s, for example because it has
// lost its database, it lets another replica take over. On Kafka it leaves the group for up to a
// minute. On RabbitMQ, SQS and Pub/Sub, a message is handed over in this way at most twice.
//
// # Silent connections
//
// A proxy may keep acknowledging the packets of a connection whose server has vanished, so the
// transports do not rely on TCP's timers. NATS and RabbitMQ reconnect after missed pings or
// heartbeats. A Kafka member rejoins with a new client if it has lost its session. On Redis, SQS,
// webhooks and the schema registry, one timeout replaces the older connections. Pub/Sub probes the
// connection of a call that waits, and replaces the client if the probe is unanswered.
//
// # Headers
//
// An enqueue refuses the names ce-* in any letter case. Kafka also reserves ce_*, NATS reserves
// nats-*, and only NATS, Redis and the local publisher carry a content-type that differs from the
// payload's. An enqueue warns of these, and on the wrong broker the event becomes a dead letter.
// So does an event on Pub/Sub with a name that starts with goog. The tracestate and baggage headers
// are dropped if they do not fit. Invalid headers of incoming messages are dropped.
//
// # Subscriber memory
//
// At MaxHeldBytes, NATS and Kafka subscribers retry failed messages from memory, and partitions
// that hold little continue. They can exceed the limit by half, plus one message per partition.
// Fetches are sized by recent messages, so one can be larger still if messages suddenly grow.
//
//   - A starting NATS subscriber first collects all of its predecessor's unacknowledged messages,
//     whatever their size.
//   - A Kafka subscriber also reads ahead by a quarter of the limit, plus one fetch per partition
//     (1 MiB before decompression). Successors of a failed message stay in the log.
//   - RabbitMQ, Redis, SQS and Pub/Sub subscribers keep payloads in memory if they are under 8 KiB
//     or being handled. If TMPDIR is not writable, they keep all of them there and log a warning.
//
// # Messages of other systems
//
// A CloudEvent is read in binary or structured mode, and its id may be any string. Its traceparent
// attribute is used if there is no such header. A handler that wraps an inbox must forward
// HandleUnreadable; otherwise the broker keeps redelivering an invalid event.
//
// An adopted message is deduplicated by the first of these that it has: the CloudEvents id and
// source, Nats-Msg-Id, or its position, timestamp and content. On NATS and Redis, a structured
// event with a type of the form name@version goes straight to the consumer, without Adopt.
package transport
