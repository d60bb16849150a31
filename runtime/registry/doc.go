// Package outboxregistry reads and writes Avro, Protobuf and JSON Schema messages in Confluent's
// framing, with the schemas in a Schema Registry, and plain Protobuf messages without a registry:
//
//	config.Codec = outboxregistry.FromEnv(events.PayloadTypes())
//
// The catalogue says which topics have a codec. Only [Codec.Register] registers a schema.
//
// docs/transports/schema-registry.md and protobuf.md describe the usual set-up. Without a
// transport, set the publisher's PublisherConfig.Codec, and put the codec's Decode in
// SubscriberConfig.Decoders. Only Kafka carries a registry's framing. Other brokers' transports
// refuse to start with such a topic, and their publishers send its events as JSON.
//
// If an external event's type is attribute.record, its schema.record defaults to its wire type.
//
// # Avro
//
// A tagged variant is named after its branch, without the namespace unless two branches share the
// name. A branch that is not a record is in the field value:
//
//	of: {Card: Card, long: {value: int64}}
//
// Unions are read in the form that the catalogue declares, so a schema can gain a branch. A tagged
// union also reads the messages from before it needed a tag. A type without a tag reads only its
// own branch: the one with its name, or else the only one that fits it. A message with another
// branch is parked, and can be replayed once the catalogue has that branch. If several external
// events or versions have the same record, each of them must have the branch.
//
// An absent field is written with its default, and a default that does not have its field's type
// is ignored. As in Confluent's registry, names may have characters such as "-",
// but not quotes, backslashes or control characters.
//
// # Protobuf
//
// The option json_name is not used. An open enum keeps an unknown number as a string, such as "7".
// These imports need no reference: google/protobuf, google/type, and Confluent's meta.proto and
// decimal.proto. Nor does an import that supplies only options, although a registry needs it for
// [Codec.Register]. Files can be proto2, proto3, or of the editions 2023 and 2024.
//
// # JSON Schema
//
// A JSON Schema describes the catalogue's own JSON. The verify command compares types and members,
// and the publisher validates each payload, except against patterns that are not RE2.
//
// # Limits
//
// A message is parked if it or its JSON exceeds 16 MiB, if its JSON exceeds 1 MiB plus 256 times
// its size, or if it nests over 1,000 levels.
package outboxregistry
