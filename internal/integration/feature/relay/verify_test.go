//go:build servers

package relay_test

import (
	"fmt"
	"strings"
	"testing"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// diagnoses checks that verify names the subject after the damage, and is silent after the fix.
func (w *world) diagnoses(store eventstore.Operator, subject, damage, fix string) {
	w.Helper()
	w.exec(damage)
	state, err := store.Inspect(w.Context(), eventstore.InspectParams{Diagnose: true})
	if got := fmt.Sprint(state.Problems, err); !strings.Contains(got, subject) {
		w.Errorf("after %s: got %s, want a problem with %s", damage, got, subject)
	}
	w.exec(fix)
	state, err = store.Inspect(w.Context(), eventstore.InspectParams{Diagnose: true})
	w.must(err)
	w.equal("problems after "+fix, state.Problems, "[]")
}

func TestVerifyReportsRowLevelSecurityOnEveryTable(t *testing.T) {
	t.Parallel()
	w, _ := retaining(t)
	role := w.role()
	w.exec(`GRANT USAGE ON SCHEMA messaging TO ` + role + `;
		GRANT ALL ON ALL TABLES IN SCHEMA messaging TO ` + role + `;
		GRANT SELECT ON ALL SEQUENCES IN SCHEMA messaging TO ` + role)
	store := prefixed.NewStore(w.as(role))
	// Most services never use the list of stores, and the others log a write that is refused.
	for _, name := range query[[]string](w, `SELECT array_agg(tablename::text ORDER BY tablename)
		FROM pg_tables WHERE schemaname = 'messaging'
			AND tablename !~ '_(default|meta|schema|store_list)$'`) {
		table := "messaging." + name
		w.diagnoses(parts.Of(store), name, `ALTER TABLE `+table+` ENABLE ROW LEVEL SECURITY`,
			`CREATE POLICY open ON `+table+` TO `+role+` USING (true)`)
		w.diagnoses(parts.Of(store), name,
			`CREATE POLICY shut ON `+table+` AS RESTRICTIVE USING (false)`,
			`DROP POLICY shut ON `+table)
	}
}

func TestVerifyDoesNotNeedTheListOfStores(t *testing.T) {
	t.Parallel()
	w, store := retaining(t)
	w.exec(`DROP TABLE messaging.app_outbox_store_list;
		DELETE FROM messaging.app_outbox_schema WHERE feature = 'stores'`)
	w.diagnoses(parts.Of(store), "app_outbox_status",
		`ALTER TABLE messaging.app_outbox_sent ENABLE ROW LEVEL SECURITY;
		GRANT SELECT ON messaging.app_outbox_status TO PUBLIC`,
		`REVOKE SELECT ON messaging.app_outbox_status FROM PUBLIC`)
}

func TestVerifyReportsWaysAroundRowLevelSecurity(t *testing.T) {
	t.Parallel()
	w, store := retaining(t)
	role := w.role()
	w.exec(`ALTER TABLE messaging.app_outbox_sent ENABLE ROW LEVEL SECURITY`)
	for _, name := range []string{"app_outbox_status", "app_outbox_sent_default"} {
		w.diagnoses(parts.Of(store), name, `GRANT SELECT ON messaging.`+name+` TO `+role,
			`REVOKE SELECT ON messaging.`+name+` FROM `+role)
	}
	if query[int](w, `SELECT current_setting('server_version_num')::int`) >= 150000 {
		w.diagnoses(parts.Of(store), "security_invoker",
			`GRANT SELECT ON messaging.app_outbox_status TO PUBLIC`,
			`ALTER VIEW messaging.app_outbox_status SET (security_invoker = true)`)
	}
}

func TestVerifyReportsAPublicationOfPartitions(t *testing.T) {
	t.Parallel()
	w, store := retaining(t)
	for name, tables := range map[string]string{
		"blue": "ALL TABLES", "green": "TABLE messaging.app_outbox_sent",
	} {
		w.diagnoses(parts.Of(store), "publication "+name, `CREATE PUBLICATION `+name+` FOR `+tables,
			`ALTER PUBLICATION `+name+` SET (publish_via_partition_root = true)`)
	}
}

func TestVerifyReportsASequenceBehindItsRows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.enqueue(thing("a", 1), thing("a", 2))
	w.exec(`INSERT INTO outbox_delayed
		(due_at, shard, id, type, version, topic, key, payload, content_type)
		SELECT now(), shard, id, type, version, topic, key, payload, content_type FROM outbox`)
	for _, name := range []string{"outbox_seq", "outbox_delayed_number_seq"} {
		w.diagnoses(parts.Of(w.store), name, `SELECT setval('`+name+`', 1, false)`,
			`SELECT setval('`+name+`', 100)`)
	}
}
