package pgcatalog

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Misowned describes the tables of one role that should belong to the owner of the store's other
// tables. PostgreSQL gives a new table to the login that creates it, and that login may be rotated.
type Misowned struct {
	Role   string
	Remedy string // the statements that change the owner
}

// misownedQuery finds the daily partitions that do not belong to the owner of outbox_sent, and the
// tables that belong to a member of the role that owns outbox_meta.
const misownedQuery = `SELECT c.relowner::regrole::text AS role,
		string_agg(format('ALTER TABLE %s OWNER TO %s', c.oid::regclass, proper.relowner::regrole),
			'; ' ORDER BY c.relname) AS remedy
	FROM own JOIN pg_catalog.pg_class proper ON proper.oid = own.oid,
		LATERAL (SELECT inhrelid AS oid FROM pg_catalog.pg_inherits WHERE inhparent = proper.oid
			UNION SELECT o.oid FROM own o WHERE proper.relname ~ 'outbox_meta$') AS related
		JOIN pg_catalog.pg_class c ON c.oid = related.oid
	WHERE c.relowner <> proper.relowner AND CASE
		WHEN c.relispartition THEN c.relname ~ 'outbox_sent_[0-9]{8}(_2)?$'
		ELSE EXISTS (SELECT FROM pg_catalog.pg_auth_members
			WHERE member = c.relowner AND roleid = proper.relowner) END
	GROUP BY 1 ORDER BY 1`

// MisownedTables returns the roles that own the wrong tables, or none unless store is a Store.
func MisownedTables(ctx context.Context, store eventstore.Postgres) ([]Misowned, error) {
	if store != nil {
		return list[Misowned](ctx, store, misownedQuery)
	}
	return nil, nil
}
