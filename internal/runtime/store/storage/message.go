package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
)

// ID identifies an event. It is assigned at enqueue and stays the same if the event is published
// again. Versions of one fact that are enqueued together share an ID.
type ID = uuid.UUID

// Message is an event with its envelope, as sent by a publisher and received by a subscriber.
type Message struct {
	ID          ID
	Type        string // such as order.placed
	Version     int32
	Source      string // the catalogue's service: the CloudEvents source
	Topic       string
	Key         string // "" without a key
	Payload     []byte
	ContentType string
	Headers     map[string]string // includes traceparent, if any
	CausationID ID                // the event whose handler enqueued this one, or the zero ID
	CreatedAt   time.Time         // when its transaction began, by the database's clock
	// OnlyFor names the consumer for which an operator republished the event, or is "". Other
	// consumers ignore the message.
	OnlyFor string
	// ReplayID, if set, makes that consumer apply the event even if it already has. The inbox
	// records the message under ReplayID instead of ID.
	ReplayID ID
	// Attributes holds the CloudEvents attributes of a message from another system, such as type,
	// subject and extensions, for subscribe.Config.Adopt. It is neither published nor stored.
	Attributes map[string]string `json:"-"`
	// FormerID is the id that older subscribers derive for a message from another system, if it
	// differs from ID. An inbox checks both, so that an upgrade repeats no effect.
	FormerID ID `json:"-"`
	// Received holds the message as it arrived, if a subscriber has decoded or converted it. It is
	// opaque. The dead inbox stores it, so that a replay can read the message again.
	Received any `json:"-"`
	// Wire is the form in which a publisher sends the event. Subscribers do not set it.
	Wire Wire `json:"-"`
	// Schema is the schema with which a publisher encodes Payload, which is still JSON. Subscribers
	// do not set it.
	Schema RegisteredSchema `json:"-"`
	// KeyScope names the store that enqueued the event, if that is scoped (see Identity). Events
	// with one key need no order across scopes. Subscribers do not set it.
	KeyScope string `json:"-"`
}

// RecordID returns the id under which an inbox records that the message was handled.
func (m *Message) RecordID() ID {
	if m.ReplayID != (ID{}) {
		return m.ReplayID
	}
	return m.ID
}

// TypeName returns the message's versioned type, such as order.placed@1.
func (m *Message) TypeName() string { return TypeName(m.Type, int(m.Version)) }

// LogValue identifies the event. It omits the payload, key and headers, which may hold personal
// data.
func (m Message) LogValue() slog.Value {
	return slog.GroupValue(slog.String("id", m.ID.String()), slog.String("type", m.TypeName()))
}

// Format writes the same as LogValue, for every verb.
func (m Message) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "%s %s", m.TypeName(), m.ID) }

// TypeName joins an event's name and version: order.placed@1.
func TypeName(name string, version int) string { return name + "@" + strconv.Itoa(version) }

// ParseTypeName splits a name such as order.placed@1 into name and version.
func ParseTypeName(s string) (name string, version int, err error) {
	name, digits, found := strings.Cut(s, "@")
	version, err = strconv.Atoi(digits)
	if !found || name == "" || err != nil || version < 1 || digits[0] == '0' || digits[0] == '+' {
		return "", 0, fmt.Errorf("outbox: %q is not an event type of the form name@version", s)
	}
	return name, version, nil
}

// Position locates an event in the outbox. The database assigns Seq, which is ascending and unique
// across shards.
type Position struct {
	Shard int32
	Seq   int64
	// Event is the id expected at this position. Settling skips a row with a different id, as can
	// occur after a backup is restored. The zero ID matches any event.
	Event ID
}

// Item is an outbox row: a message and its publishing state.
type Item struct {
	Message
	Position
	// Omitted is the size of the payload if the read has left it out, and otherwise 0.
	Omitted int
	// Attempts is the number of attempts counted so far.
	Attempts int32
	// Interrupted reports that the last attempt was counted in advance and has no result, so the
	// event may have crashed the relay.
	Interrupted bool
	// NotDue reports that the next attempt is in the future, or that the event is a blocking dead
	// letter.
	NotDue bool
	// Policy is the policy with which the event was enqueued.
	Policy Policy
	// Unreadable is the reason why the row could not be read as an event, or nil. The relay makes
	// such a row a dead letter.
	Unreadable error
}

// Fault returns the reason why the row is not a valid event, or nil. Such a row was not written by
// generated code.
func (i *Item) Fault() error {
	switch {
	case i.Unreadable != nil:
		return fmt.Errorf("the row is not an event: %w", i.Unreadable)
	case i.Version < 1:
		return fmt.Errorf("the row is not an event: its version is %d", i.Version)
	case i.Type == "" || strings.Contains(i.Type, "@") || !Storable(i.Type):
		return errors.New("the row is not an event: its type is not a name")
	case i.Topic == "":
		return errors.New("the row is not an event: it has no topic")
	}
	return nil
}

// OrderingKey returns the key if the event is ordered, and "" otherwise.
func (i *Item) OrderingKey() string {
	if i.Policy.Unordered {
		return ""
	}
	return i.Key
}

// LogValue returns the same as Message.LogValue.
func (i Item) LogValue() slog.Value { return i.Message.LogValue() }

// Format writes the same as Message.Format.
func (i Item) Format(f fmt.State, verb rune) { i.Message.Format(f, verb) }

// Storable reports whether s can be stored in a text column of every supported database.
func Storable(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// ContentType is the content type of the payloads that outbox.Encode produces.
const ContentType = "application/json"

// HeaderStore is the header in which a relay sends the name of a named store; see package stores.
const HeaderStore = "outbox-store"

// HeaderTraceparent is the header that carries a trace (W3C Trace Context, 3.2).
const HeaderTraceparent = "traceparent"
