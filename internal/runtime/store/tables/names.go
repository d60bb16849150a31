// Package tables holds what the generator and the runtime must agree on about a store's SQL: the
// names of its tables and locks, and the features that change its statements.
//
// The statements themselves are in the package queries of each engine.
package tables

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"regexp"
	"strconv"
	"strings"
)

// Names holds the parts of SQL identifiers that a catalogue chooses.
type Names struct {
	Schema string // "" for the connection's default
	// These are the prefixes of each feature's tables.
	Outbox, Inbox, Jobs, Idempotency string
	Publication                      string // Debezium's
}

// Placeholders are the names with which statements are compiled. No statement contains them for
// any other reason.
var Placeholders = Names{
	Schema: "zqschema", Outbox: "zqprefix_", Inbox: "zqinbox_", Jobs: "zqjobs_",
	Idempotency: "zqkeys_", Publication: "zqschema__zqprefix_outbox_capture",
}

// Locks lists the advisory locks whose keys the statements contain.
var Locks = []string{"inbox", "inbox_forget", "outbox_delayed", "idempotency"}

// Channel returns the channel on which NOTIFY announces a commit.

func (n Names) Channel() string {
	return strings.TrimPrefix(n.Schema+".", ".") + n.Outbox + "outbox"
}

// LockKey returns the key of one of PostgreSQL's advisory locks, as an SQL constant. All
// applications in a database share one space of keys, so it is a hash of the tables' names. It must
// never change, because replicas of different releases have to exclude each other.
func (n Names) LockKey(lock string) string {
	h := fnv.New64a()
	_, _ = h.Write([]byte("outboxgen/" + n.Channel() + "/" + lock))
	return strconv.FormatUint(h.Sum64()>>1, 10)
}

var identifier = regexp.MustCompile(`^([a-z_][a-z0-9_]*)?$`)

// Renamer returns a function that replaces the placeholders in a statement with n. It returns an
// error if a name could be anything but a part of an identifier.
func (n Names) Renamer() (func(statement string) string, error) {
	for _, name := range []string{
		n.Schema, n.Outbox, n.Inbox, n.Jobs, n.Idempotency, n.Publication,
	} {
		if !identifier.MatchString(name) {
			return nil, fmt.Errorf("%q cannot be part of a table's name", name)
		}
	}

	var qualifier string
	if n.Schema != "" {
		qualifier = `"` + n.Schema + `".`
	}
	from := Placeholders
	pairs := []string{
		from.Publication, n.Publication, // first, because it starts with another placeholder
		`"` + from.Schema + `".`, qualifier,
		from.Schema, cmp.Or(n.Schema, "public"),
		from.Outbox, n.Outbox,
		from.Inbox, n.Inbox,
		from.Jobs, n.Jobs,
		from.Idempotency, n.Idempotency,
	}
	for _, lock := range Locks {
		pairs = append(pairs, from.LockKey(lock), n.LockKey(lock))
	}
	return strings.NewReplacer(pairs...).Replace, nil
}
