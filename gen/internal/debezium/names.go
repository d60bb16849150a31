// Package debezium generates the configuration of a Debezium connector that publishes an outbox.
package debezium

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Names holds the names on which the migration, the store and the connector agree. They are stored
// in databases and in Kafka, so their derivation must not change.
type Names struct {
	Publication    string // unique in a database; independent of the service, which can be renamed
	Slot           string // unique in a server; starts with Publication and an underscore
	Connector      string
	HeartbeatTopic string
}

// NamesOf returns the names for a service's outbox.
func NamesOf(db catalogue.Database, service string) Names {
	table := db.Prefix + "outbox"
	if db.Schema != "" {
		table = db.Schema + "__" + table
	}
	n := Names{Publication: identifier(table+"_capture", 40), Connector: identifier(service, 200)}
	n.Slot = identifier(n.Publication+"_"+service, 63)
	n.HeartbeatTopic = "__debezium-heartbeat." + n.Connector
	return n
}

var unsafe = regexp.MustCompile(`[^a-z0-9_]`)

// identifier converts text to the characters that a replication slot's name allows. A result longer
// than limit is shortened, and ends in a hash of text.
func identifier(text string, limit int) string {
	name := unsafe.ReplaceAllString(strings.ToLower(text), "_")
	if len(name) > limit {
		name = fmt.Sprintf("%s_%08x", name[:limit-9], crc32.ChecksumIEEE([]byte(text)))
	}
	return name
}
