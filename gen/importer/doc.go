// Package importer converts JSON Schema, AsyncAPI, OpenAPI, Avro and Protobuf to a catalogue.
//
// Documents are parsed into nodes with positions (parse.go). Each schema is reduced to a shape, a
// list of alternatives without references or combinators (shape.go), and shapes become catalogue
// types (types.go). Where the two languages differ, the catalogue accepts more than the schema, so
// that valid messages stay readable. Our own exports are converted back exactly (restore.go).
// Avro and Protobuf need no shapes (records.go).
//
// An update matches the messages with the existing events (match.go), converts them afresh, and
// merges the result into the catalogue (update.go).
//
// Package importer implements "outboxgen import". These rules add to those in
// docs/reference/contracts.md.
//
// # Names
//
// An event name of one word gains a verb: ping becomes ping.received@1. A file that is named after
// a version, such as link_clicked/jsonschema/2-0-0, takes its folder's name: link.clicked@2.
//
// Types are named after their definitions, without a package, or else after the members that lead
// to them. Those with the same name and content are declared once, with the first one's
// descriptions. A name that is taken gains its package, document or folder, or else a number.
//
// # Envelopes
//
//   - A message with the content type application/cloudevents+json is structured, and data is its
//     payload. Without --type-from and --id-from, so is a payload with specversion and type.
//   - A message with headers named like id and type, such as eventId and X-Message-Type, is plain.
//   - Any other is a binary CloudEvent, with a warning unless it has ce_ headers.
//
// These keywords give an event's type and, with --external, its places:
//
//   - cloudeventTypes (Google) declares a CloudEvent for each of its values.
//   - x-amazon-events-detail-type (EventBridge) gives {type: body.detail-type, id: body.id}.
//   - x-stripeEvent (Stripe) gives {type: body.type, id: body.id, payload: body.data}.
//   - A discriminator on a choice of events makes the tag the type, and uses the broker's id.
//
// # Types
//
// The catalogue sets json.allow_zero. A date-time, date, uuid or base64 value stays a string if
// writers would violate its pattern or length. Formats that the catalogue lacks are ignored. With
// --external, a number of format decimal is a decimal.
//
// A discriminator without oneOf or anyOf becomes an open union of the schemas that extend its own.
// Tags come from the mapping, the variant's constant or its name. Lists and maps that are directly
// nested more than 16 deep become raw JSON, and a number may have 1,000 digits.
//
// A proto3 scalar or enum gets its zero value as default. An Avro field with a default keeps it or
// becomes optional. With --external, Protobuf lists, maps and bytes are optional. The well-known
// types that the codec converts need no file, nor do Any, FieldMask, Money, LatLng and TimeOfDay.
// A record without fields is raw JSON, and extensions are skipped, each with a warning.
//
// # Updates
//
// New events and types go into the main file, beside their neighbours in the schema or the
// alphabet, so that two branches seldom conflict. A field changes in the file that declares it.
//
//   - Events are matched by origin, then by record, then by topic and wire type. A name alone
//     counts only if the event has no origin or record, or if its file has lost the message.
//   - Types are paired through the fields that lead to them. A new field gets the existing type
//     that has its schema's origin.
//   - A message has moved if its recorded file is gone, and the import has the message in a file of
//     the same base name. Among several such files, the longest common ending of the paths decides.
//   - Without a list of the messages that it has seen, an update leaves out the events that the
//     lock remembers, and the messages of the lock's definitions.
//
// # References
//
// A file's extension may be omitted. A URL that is not a local schema's $id resolves to the file
// that has the same position relative to the document as the URL has to the document's $id. The
// search for an $id skips hidden directories and node_modules. A referenced file that is invalid
// or too large counts as an unresolved reference.
package importer
