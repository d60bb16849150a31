// Package subscribe passes a broker's messages to an inbox. A broker adapter implements [Source],
// which fetches messages, and [Receipt], which answers them. [Subscriber] adds bounded concurrency,
// order per key, retry delays, deadline extensions, statistics and graceful shutdown.
//
// Test an adapter with conformance.TestSubscriber.
//
// # The path of a delivery
//
//  1. fetch passes each delivery to enqueueOrRefuse, which decodes it and adds it to its lane. A
//     lane is the queue of one key's messages, which are handled in order.
//  2. lanes.run waits for a slot and calls routeOrCall. That takes moveToStoreLane if a store must
//     be chosen, callForRun if messages can share a set, and otherwise callUntilStarted.
//  3. callWithTimeout calls the inbox's Handle. This package has no transaction of its own: the
//     inbox begins and commits it in Store.InTx, before Handle returns.
//  4. ackOrRetry acknowledges the message if Handle returned no error. If that answer is lost, the
//     redelivery is a duplicate. After an error, such as a failed commit, scheduleRetry has the
//     message tried again, from the broker or from memory, while its lane waits.
//  5. If the message keeps failing, or must wait behind a stored one, store has the inbox write it
//     to the database in a second transaction, and acknowledges it. If that commit fails, nothing
//     is acknowledged, and scheduleRetry follows.
//
// # Other systems' messages
//
// docs/reference/wire-formats.md describes the usual cases. These are the rarer ones.
//
// A type may be in double quotes, as Spring writes it. Of a list of types, the first that the
// consumer handles counts. A type that differs from a handled one only in case, quotes or spaces
// is parked as unreadable. A type that the consumer does not handle is not ignored while another
// running release handles it. With the place attribute.type, a structured CloudEvent is recognised
// even without its content type.
//
// A payload may be a JSON object inside a string. The five bytes that Confluent's JSON Schema
// serialiser puts before the JSON are skipped without asking a registry. While a topic's decoder
// is unavailable, its partition or queue waits and nothing is parked.
//
// An external event may come from any source, unless the consumer lists sources. If one of the
// service's own events has another wire format, its consumers also accept it from other producers,
// as the oldest version that they handle.
//
// A raw SNS delivery, a message sent straight to a RabbitMQ queue and a webhook without a sender
// name no topic, and a mirror may name one that the catalogue lacks. Such a message matches
// "type: none" if the consumer has only that event's topic. With several topics, the message must
// name no topic or a former one, the consumer must have one such event, and no other event's type
// place may hold a value.
//
// Replays and retries of waiting messages decode and identify the original message again, so the
// handler gets what the running release would read. A waiting message keeps its id and its key. An
// event that Adopt or a wrapper of the inbox has changed is handled as it was stored, as is one
// whose body had over 8 MiB. --max-waiting-bytes does not count the originals.
//
// In a rolling deploy, an old replica looks for a waiting message's key where the topic's known
// events have theirs, and otherwise uses the broker's. On Kafka, a release with other formats for
// a topic rereads it from the first unhandled message, and the inbox drops the duplicates.
//
// Design notes on a subscriber's memory.
//
// A subscriber's parts share one budget, which counts a failed message even while its source has
// it. Fetching the message back could bring more of its successors instead, so a part that is full
// retries from memory. It fetches only for retries that it returned earlier, one at a time.
// RunHolding uses a file instead, because RabbitMQ's window is fixed.
package subscribe
