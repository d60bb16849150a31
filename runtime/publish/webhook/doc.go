// Package outboxwebhook carries events over HTTP, as structured CloudEvents that are signed
// according to Standard Webhooks. It has a publisher for the relay, and a receiver for inboxes.
//
// These notes supplement docs/transports/webhooks.md.
//
// # Requests
//
// Signatures use the scheme v1 (HMAC) of Standard Webhooks; ed25519 is not supported. The
// webhook-id header is a hash of the event's id, type, version and any replay. A Receiver's inboxes
// deduplicate by the event's id instead.
//
// The signature covers only the id, timestamp and body. The event's topic and headers therefore
// travel in the attributes outboxtopic and outboxheaders (JSON), beside traceparent and tracestate.
// A Receiver ignores other HTTP headers, except those that a Verifier passes on.
//
// # Publishing
//
// A 429 with the header Outbox-Wait, which a Receiver sends, delays the event and its key without
// using an attempt. If the cause is an unknown version, the relay tries the event's other versions.
// It also tries them if the response has the header Outbox-Unknown-Version, which means that the
// status describes one consumer, and another does not know the version.
//
// The header Outbox-Policy says whether a Receiver's consumers retry without limit, block, count
// their own attempts or have a backoff. The relay follows that instead of its defaults. The sender
// remembers the header for each event type, and applies it to requests that time out. For the same
// reason, crashes of the sender alone never make an event a dead letter.
//
// If an endpoint accepts some requests and answers 429 without Retry-After to at least five in a
// second, the publisher paces the topic to just above the accepted rate, and measures it again
// after 30 s. Pacing and Retry-After apply to this process only.
//
// Errors contain at most the URL's host, and no secret or response text. Against a Receiver, the
// verify command also checks the secret, the clocks and max_bytes.
//
// # Receiving
//
// Any request may be a retry, so a consumer with max_attempts records each attempt in advance and
// does not use batches.
//
// A sender cannot post another sender's events, or outbox events. A request that several senders'
// secrets verify gets 503. Moving a sender from WEBHOOK_SECRETS to the scheme standard changes its
// ids under "id: broker".
package outboxwebhook
