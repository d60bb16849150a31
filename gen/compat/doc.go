// Package compat reports how a catalogue change affects deployed readers, stored events, code that
// uses the generated package, and tables.
//
// The package is part of the generator, and is outside the compatibility promise.
//
// It compares two normalised models, as stored in outboxgen.lock. Within one version of an event,
// each release must be able to read the other's events.
//
// # Less common changes
//
// docs/guides/evolution.md lists the common changes. Documentation and declaration order are
// ignored. A shared type is reported once, with the affected events. Changes to imported events are
// warnings, because the other service has already made them.
//
//   - A new optional field is breaking if its version has a successor, or if a rest field allowed
//     other values under its name. If the rest field allowed any value, that is only a warning.
//   - A new rest field is safe. If names are reserved, it must be {string: json} without
//     constraints, because stored events may still have those fields.
//   - Handling another event is a warning if the baseline's lock is missing or allows an older
//     runtime, whose replicas acknowledge the event without effect.
//   - Moving a consumer's since later, or narrowing its sources or retention, is breaking.
//   - Weakening ordering, changing a header and removing pii are warnings, also between versions.
//   - Lowering max_bytes is safe for readers, but larger events then fail to enqueue.
//   - A change breaks source code if a generated name disappears. This includes removing
//     reconcile, an entry from emits, a struct's last constraint or an event's last header.
//   - Other systems cannot tell two events with one topic and wire type apart, so their payloads
//     are compared. It is breaking if readers of the old one would reject the new one, and a
//     warning for the reverse.
//   - The lock remembers the payloads of removed jobs and stable events. They are compared if the
//     name and version return, or become another event's previous name.
//   - Changing a job's key or unique is only a warning in a new version.
//   - Removing a deprecated endpoint is breaking if another endpoint takes its requests.
//   - Field numbers, scales and units are compared only in a schema.definition, and not in the
//     schemas that it refers to. A number that gets another name counts as a renamed field.
//
// An exception allows nothing once the baseline contains it. A lock contains the exceptions from
// when it was last written, so CI should compare with a revision.
//
// # Tests
//
// A seeded differential test mutates catalogues, compiles both sides of 300 accepted changes, and
// passes boundary values between them: directly, and through the relay and the consumer of either
// side with each codec. Another test merges pairs of branches without merge=union.
//
//	go test -tags servers ./gen/compat -run GeneratedCode -seed 2
//	go test -tags servers ./gen -run WithoutUnionDriver
package compat
