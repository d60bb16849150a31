// Package outboxlocal delivers events to consumers in the same process, without a broker. It suits
// a service whose modules share one database.
//
// An event stays in the outbox until every consumer has applied it. If one fails, the relay retries
// the event for all of them, and those that already applied or parked it see a duplicate. As with a
// broker, a handler's error is retried without limit by default. Events of a key are handled in
// order, including during retries. With PublisherConfig.Independent, all of this applies to each
// consumer separately.
//
// Each event goes to only one relay, so every process that runs a relay must have all consumers.
// During a rolling deploy, a Transport holds back the events of a consumer that its process lacks.
//
// These notes supplement docs/transports/brokers.md.
//
// # Failures
//
// The relay's default limit on attempts applies only to an unknown version, and to the refusal of
// a wrapper that has not called its inbox. A limit that is set for the event or the relay also
// applies to a handler's errors, unless the consumer has max_attempts or on_failure: block. The
// relay always counts the attempts, so the delay keeps growing.
//
// Once a consumer that holds or blocks keys has given up, the event stays in the outbox. It is
// offered again after the longest delay, by the command events retry-now, or once an operator has
// replayed or discarded the consumer's message. Only a consumer that blocks then calls its handler.
//
// A program that passes NewPublisher to a relay itself must also run inbox.Maintain, which replays
// dead messages and applies the inbox's retention. Both follow a consumer's pause.
//
// # Independent consumers
//
// The relay needs the generated store of a catalogue that has consumers. A copy has its own id, and
// its topic and key have the suffix " → CONSUMER", but the handler sees the original event.
// Consumers still share the connection pool. Copies for a removed consumer become dead letters.
// A copy is retained only if its payload was edited, so that events replay can send the edit.
//
// Order per key and consumer survives crashes and switching the option. With the option off, a new
// event waits for the remaining copies of its key. To find them, the relay counts the backlog once
// when it takes shards.
package outboxlocal
