package pgcatalog

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// This file keeps the daily partitions of outbox_sent with that table's owner. Without
// database.schema, outbox_maintain creates them as the relay's login, which may be rotated.

// repairQuery returns the statement to run, or no row if there is nothing to repair. Relays queue
// behind that statement's locks, so its wait is short.
const repairQuery = `SELECT format('DO %L', 'BEGIN SET LOCAL lock_timeout = 500; ' || string_agg(
		format('ALTER TABLE %s OWNER TO %s; ', c.oid::regclass, p.relowner::regrole), '') || 'END')
	FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class p ON p.oid = i.inhparent
	JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid AND c.relowner <> p.relowner
	WHERE p.oid = to_regclass($1::text) AND c.relname ~ 'outbox_sent_[0-9]{8}(_2)?$'
		AND pg_has_role(c.relowner, 'USAGE') AND pg_has_role(p.relowner, 'MEMBER')
	HAVING count(*) > 0`

// ReassignPartitions gives the partitions that this login may alter to the owner of outbox_sent, if
// store has that table on PostgreSQL. The verify command reports the other partitions.
func ReassignPartitions(ctx context.Context, store eventstore.Postgres) error {
	if store == nil {
		return nil
	}
	tables := store.SchemaTables()
	at := slices.IndexFunc(tables, func(t string) bool { return strings.HasSuffix(t, `_sent"`) })
	if at < 0 {
		return nil
	}
	repair, err := store.QuerySchema(ctx, repairQuery, tables[at])
	if err == nil {
		_, err = store.QuerySchema(ctx, repair)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}
