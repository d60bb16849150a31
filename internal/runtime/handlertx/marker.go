package handlertx

import (
	"fmt"
	"math/rand/v2"
)

// Marker lets another connection find a PostgreSQL transaction by an advisory lock. Unlike a
// process id, the lock cannot identify an unrelated session behind a pooler or after a failover.
type Marker int64

// NewMarker returns a random Marker. It is always a bigint, which gives its statement one entry in
// pg_stat_statements.
func NewMarker() Marker { return Marker(rand.Int64() | 1<<62) }

// Lock returns the statement that marks the transaction.
func (m Marker) Lock() string {
	return fmt.Sprintf("SELECT pg_catalog.pg_try_advisory_xact_lock(%d)", m)
}

// Where returns the condition that selects the marked session from pg_stat_activity.
func (m Marker) Where() string {
	return fmt.Sprintf(`pid IN (SELECT pid FROM pg_catalog.pg_locks WHERE locktype = 'advisory'
		AND objsubid = 1 AND classid::bigint = %d AND objid::bigint = %d)`, m>>32, uint32(m))
}
