package eventstore

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

// ErrorClass says what kind of failure the stored error of an event or topic describes. An error
// can quote a handler or an event, so readers decide by its class, and never by its words. The
// values are a stored format. The class is empty if there is no error.
type ErrorClass string

// The classes of an event's error. A reader treats one that it does not know like ErrorOther.
const (
	ErrorOther ErrorClass = "other"
	// ErrorBegun is no failure. A relay has counted an attempt in advance, as it does for each
	// event that a vanished relay may have had in flight.
	ErrorBegun ErrorClass = "begun"
	// ErrorWaited is no failure. The event has waited for its consumers' capacity, as in a burst.
	ErrorWaited ErrorClass = "waited"
	// ErrorDoubtful is a refusal that may have used no attempt; see outbox.Doubtful.
	ErrorDoubtful     ErrorClass = "doubtful"
	ErrorTooLarge     ErrorClass = "too-large"
	ErrorNeedsRelease ErrorClass = "needs-release" // only another release can encode the event
	ErrorHolding      ErrorClass = "holding"       // a consumer that blocks keys is failing
	ErrorBlocked      ErrorClass = "blocked"       // a consumer has given up, and blocks the key
	ErrorOvertaken    ErrorClass = "overtaken"     // see Overtaken
	// ErrorNotDurable is the error of a held topic, and of its events; see package durability.
	ErrorNotDurable ErrorClass = "not-durable"
)

// The further classes of an unreachable topic's error.
const (
	ErrorDatabase ErrorClass = "database" // a consumer in the relay's process got no transaction
	ErrorFull     ErrorClass = "full"
)

// StoredWith returns the value of the column error_class for an event's error. It includes a
// checksum of the text, because a relay of release 0.9 replaces the text and leaves the class.
func (c ErrorClass) StoredWith(text string) string {
	if c == "" {
		return ""
	}
	return fmt.Sprintf("%s %08x", c, crc32.ChecksumIEEE([]byte(text)))
}

// ReadErrorClass is the inverse of ErrorClass.StoredWith. If the column does not describe the text,
// an earlier release wrote the text, and the class is inferred from it.
func ReadErrorClass(column, text string) ErrorClass {
	if text == "" {
		return ""
	}
	name, _, _ := strings.Cut(column, " ")
	if c := ErrorClass(name); c != "" && c.StoredWith(text) == column {
		return c
	}
	return inferEventClass(text)
}

var noRoom = regexp.MustCompile(`(?i)insufficient (\w+ )?resources|resource limits exceeded|` +
	`maximum (bytes|messages)( per subject)? exceeded|no space left|resource alarm|` +
	`OOM command|KAFKA_STORAGE_ERROR`)

// IsBrokerFull reports whether a broker's answer is one with which NATS, RabbitMQ, Redis and Kafka
// refuse writes when they are full. Some of those differ from other outages only in their words.
func IsBrokerFull(answer string) bool { return noRoom.MatchString(answer) }
