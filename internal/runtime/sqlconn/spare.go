package sqlconn

import (
	"database/sql"
)

// HasSpare reports whether pool, which may be nil, can supply a connection without waiting.
func HasSpare(pool *sql.DB) bool {
	if pool == nil {
		return false
	}
	s := pool.Stats()
	return s.MaxOpenConnections == 0 || s.InUse < s.MaxOpenConnections
}
