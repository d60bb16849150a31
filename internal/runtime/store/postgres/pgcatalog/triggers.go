package pgcatalog

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Triggers describes the store's triggers on one table that do not run in every session.
type Triggers struct {
	Names  string
	Remedy string // the statement that enables them as the migrations do
}

// Problem describes the fault and its remedy.
func (t Triggers) Problem() string {
	return "these triggers, which order or check new rows, do not run in every session: " +
		t.Names + "; run " + t.Remedy
}

// ENABLE TRIGGER ALL does not restore the state ALWAYS, which DISABLE TRIGGER ALL has removed.
const disabledTriggersQuery = `SELECT string_agg(tgname, ', ' ORDER BY tgname) AS names,
		format('ALTER TABLE %s ', tgrelid::regclass) ||
			string_agg('ENABLE ALWAYS TRIGGER ' || tgname, ', ' ORDER BY tgname) AS remedy
	FROM own JOIN pg_catalog.pg_trigger ON tgrelid = own.oid
	WHERE tgenabled <> 'A' AND tgname IN ('outbox_check_insert', 'outbox_check_update',
		'outbox_place', 'outbox_capture', 'job_place')
	GROUP BY tgrelid ORDER BY 1`

// DisabledTriggers returns the triggers that have been turned off for some or all sessions. It
// returns none for a store that is not a Store.
func DisabledTriggers(ctx context.Context, store eventstore.Postgres) ([]Triggers, error) {
	if store != nil {
		return list[Triggers](ctx, store, disabledTriggersQuery)
	}
	return nil, nil
}
