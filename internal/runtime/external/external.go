// Package external holds the terms in which subscribers and inboxes refer to other systems'
// messages. The type names are stored, and no catalogue can declare them.
package external

import (
	"errors"
	"net/url"
	"strings"
)

// ErrUnreadable reports a message that lacks a declared part. An inbox always parks it.
var ErrUnreadable = errors.New("the message is unreadable")

// Untyped is the type of a message whose own type was not found.
const Untyped = "(unreadable)"

// Unwanted is the type that subscribe.Ignore gives to a message.
const Unwanted = "(ignored by Adopt)"

// TypeAttribute is among a message's attributes if outboxgen sent it with a wire type or plain.
const TypeAttribute = "outboxtype"

// Header returns the attribute that holds a header which is absent from the message's Headers.
func Header(name string) string { return "header." + strings.ToLower(name) }

// Transports report these among a message's attributes, under names that CloudEvents do not allow.
// Dead messages store them. Places such as broker.routing_key are read from there too.
const (
	Broker = "broker."
	// BrokerID is the id that a message would have without its CloudEvents id, if it has one.
	// It is NoID if that id would differ between deliveries.
	BrokerID, NoID = Broker + "id", "none"
	// Tombstone is set for a Kafka record with a null value. It is also the type place of the event
	// that such records stand for.
	Tombstone = Broker + "tombstone"
	// TopicIs is Queue if the message names no topic, or Verified if its signature determines it.
	TopicIs         = Broker + "topic"
	Queue, Verified = "queue", "verified"
)

// SchemaID is the header in which an outbox event keeps Confluent's binary header, in hexadecimal.
const SchemaID = "outboxgen-schema-id"

// FormerRecords is the attribute that lists the names that a message's record may have had before.
const FormerRecords = "codec.former_records"

// Events is the attribute that tells a decoder which of the consumer's events a message can be,
// such as "room.booked@1 room.left@1". It is set only during the call.
const Events = "codec.events"

// NoFraming is the outbox.Schema.Framing of plain Protobuf.
const NoFraming = "none"

// TombstoneType is the wire type of a tombstone.
const TombstoneType = "(tombstone)"

// Set records a transport's attribute, unless the message is an outbox event without attributes.
func Set(attributes map[string]string, name, value string) {
	if attributes != nil && value != "" {
		attributes[name] = value
	}
}

const undeclared = "wire:"

// Undeclared returns the type of a message whose wire type is not in the catalogue.
func Undeclared(wireType string) string {
	return undeclared + url.QueryEscape(wireType[:min(len(wireType), 201)])
}

// WireType undoes Undeclared, and returns any other name as it is.
func WireType(name string) string {
	if escaped, found := strings.CutPrefix(name, undeclared); found {
		name, _ = url.QueryUnescape(escaped)
	}
	return name
}

// IsUndeclared reports whether name is a result of Undeclared.
func IsUndeclared(name string) bool { return strings.HasPrefix(name, undeclared) }
