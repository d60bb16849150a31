//go:build servers

package upgrade_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/sql"
	owndb "github.com/outboxgen/outboxgen/internal/integration/release/upgrade/events/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	"github.com/outboxgen/outboxgen/internal/testutil/storequeries"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// preparer is a database that only asks the server to prepare each statement.
type preparer struct {
	conn    *pgx.Conn
	refused bool
}

func (p *preparer) Exec(ctx context.Context, text string, _ ...any) (pgconn.CommandTag, error) {
	_, err := p.conn.Prepare(ctx, "", text)
	p.refused = err != nil
	return pgconn.CommandTag{}, pgx.ErrNoRows
}

func (p *preparer) Query(ctx context.Context, text string, _ ...any) (pgx.Rows, error) {
	_, err := p.Exec(ctx, text)
	return nil, err
}

func (p *preparer) QueryRow(ctx context.Context, text string, _ ...any) pgx.Row {
	_, _ = p.Exec(ctx, text)
	return p
}

func (*preparer) Scan(...any) error { return pgx.ErrNoRows }

// refused returns the store's queries that the server refuses.
func (w *world) refused() (names []string) {
	w.Helper()
	conn, err := w.pool.Acquire(w.Context())
	w.must(err)
	defer conn.Release()

	db := &preparer{conn: conn.Conn()}
	library := queries.New(db, storequeries.Postgres(w, "."))
	for name := range storequeries.Of(w, ".") {
		method := storequeries.Method(w, name, owndb.New(db), library)
		in := []reflect.Value{reflect.ValueOf(w.Context())}
		if method.Type().NumIn() == 2 {
			in = append(in, reflect.Zero(method.Type().In(1)))
		}
		if method.Call(in); db.refused {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// TestWhatTodaysCodeNeedsOfTheNextTables lists the queries that fail on version 1 of the
// tables, which is why the tables are migrated first. An enqueue names the missing migration.
func TestWhatTodaysCodeNeedsOfTheNextTables(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.migrate(before)
	want := []string{
		"AddDeadMessage", "BeginAttempt", "BlockKeys", "CheckDeadMessages", "CountBacklog",
		"CountDeadMessages", "CountEvents", "CountFailure", "CountPurgeable", "Diagnose",
		"DiscardBlocking", "DiscardDeadMessages", "EditDead", "EndAttempt",
		"FindEvents", "ForgetAttempts", "HurryEvents", "InsertDelayed", "InsertEventWithPolicy",
		"ListActions", "ListDeadMessages", "ListEnqueued", "ListEnqueuedDelayed",
		"ListUnreachable", "ListWaitingMessages", "MarkReplay", "MoveDueEvents",
		"MoveEventsToDead", "MoveEventsToSent", "PurgeActions", "ReadAttempts", "ReadDue",
		"ReadKeys", "ReadShards", "RecordAction", "ReplayBlocking", "ReplayDead",
		"ReplayDeadMessages", "ReportUnreachable", "RepublishEvents", "EndDelay", "EndHoldingDelay",
	}
	want = append(want, // for waiting messages
		"AddWaitingMessage", "AdvanceHorizon", "ClaimUnheld", "DeleteHeldMessages",
		"DeleteHold", "FailWaitingMessage", "FindHolds", "HurryHolds", "ListMessagesByEvent",
		"ListHeldByKey", "ListHolds", "ListResolvedHeads", "LockHold", "MeasureHolds",
		"ParkHeldMessages", "ParkUnheldMessages", "ReadHold", "ReadHorizon", "SetAttempts",
		"UpdateHold")
	want = append(want, "BackdateWaitingMessage", "LockStoredMessage", "ReadMessageStates")
	want = append(want, "BeginReplays", "DeleteHolds", "LeaseHolds", "ListAttempts",
		"ListLoneMessages", "LockHolds", "LockReplays", "ReadMessageState", "ReadMessagePayloads")
	want = append(want, "DeleteProcess", "ExpireRelays", "ListProcesses", "SaveProcess")
	want = append(want, "DeleteBackoffs", "HurryBackoffs", "HurryHoldsOfBackoffs", "ListBackoffs",
		"SaveBackoff")
	want = append(want, "ReadStoreList", "SaveStoreList")
	want = append(want, "ClaimSet", "InsertEvents", "ReadShardsWithStatus", "Peek", "RetryEvents")
	want = append(want, "InsertEvent", "InsertRepublishedCopy", "FindOldestDue", "FindInboxRecord")
	want = slices.Compact(slices.Sorted(slices.Values(want)))
	if got := w.refused(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	w.migrate(beforeValidated)
	for _, steps := range []int64{1, 100} {
		w.says(w.enqueue(steps), outbox.ErrMigrationMissing, "_outboxgen_outbox_5.sql")
	}

	w.migrate(latest)
	if got := w.refused(); len(got) > 0 {
		t.Errorf("%v are refused on the latest tables", got)
	}
	w.must(w.enqueue(100))
	if n := w.count(`SELECT count(*) FROM outbox`); n != 100 {
		t.Errorf("got %d events, want 100", n)
	}
}

// TestTheTablesAreTheSameInWhicheverOrderFeaturesCome comes to each number of migrations of each
// feature from every state before it. What an order of all migrations leads to follows from that.
// It then reverts them.
func TestTheTablesAreTheSameInWhicheverOrderFeaturesCome(t *testing.T) {
	t.Parallel()
	for _, schema := range []string{"", "messaging"} {
		db := catalogue.Database{
			Engine: "postgresql", Schema: schema, Features: catalogue.Features(),
		}
		// Debezium's migration extends the outbox, and never precedes the outbox's own.
		db.Features = slices.DeleteFunc(db.Features,
			func(f catalogue.Feature) bool { return f == catalogue.FeatureDebezium })
		all, err := sql.Migrations(db)
		if err != nil {
			t.Fatal(err)
		}
		w, want := newWorld(t), map[string]string{}
		for _, order := range steps(all) {
			// There are hundreds of states, so a usual run checks the last one and a fixed sample.
			state := stateOf(order)
			sampled := crc32.ChecksumIEEE([]byte(schema+state))%32 == 0
			if !tier.Full() && !sampled && len(order) < len(all) {
				continue
			}
			for _, m := range order {
				up, err := m.Up(db, "a service", sql.Statement{})
				w.must(err)
				w.exec(string(up))
			}
			if want[state] == "" {
				want[state] = w.tables()
			}
			if got := w.tables(); got != want[state] {
				t.Errorf("%v makes\n%s\nwant\n%s", order, got, want[state])
			}
			for _, m := range slices.Backward(order) {
				down, err := m.Down(db, sql.Statement{})
				w.must(err)
				w.exec(string(down))
			}
			if got := w.tables(); got != "" {
				t.Errorf("%v leaves\n%s", order, got)
			}
		}
	}
}

// stateOf says how many migrations of each feature there are.
func stateOf(order []sql.Migration) string {
	count := map[catalogue.Feature]int{}
	for _, m := range order {
		count[m.Feature]++
	}
	return fmt.Sprint(count)
}

// steps returns, for each state and each migration that can come next, an order that leads there
// and ends with it. Outbox 1 is first, and those of a feature come in their order.
func steps(all []sql.Migration) (found [][]sql.Migration) {
	seen := map[string]bool{}
	for states := [][]sql.Migration{all[:1:1]}; len(states) > 0; states = states[1:] {
		taken := map[catalogue.Feature]bool{}
		for _, m := range all {
			isIn := slices.ContainsFunc(states[0], func(o sql.Migration) bool {
				return o.Feature == m.Feature && o.Version == m.Version
			})
			if isIn || taken[m.Feature] {
				continue
			}
			taken[m.Feature] = true
			next := append(slices.Clone(states[0]), m)
			found = append(found, next)
			if state := stateOf(next); !seen[state] {
				seen[state] = true
				states = append(states, next)
			}
		}
	}
	return found
}

// tables describes all that the migrations create, sorted. A column that was added later stands
// behind the others.
func (w *world) tables() string {
	w.Helper()
	rows, err := w.pool.Query(w.Context(), `
		WITH ours AS (
			SELECT oid, nspname FROM pg_namespace WHERE nspname IN ('public', 'messaging'))
		SELECT format('%s %s %s %s %s', c.relkind, c.relpersistence, c.relreplident,
			c.relname, c.reloptions)
		FROM pg_class c JOIN ours ON ours.oid = c.relnamespace
		UNION ALL SELECT format('column %s.%s %s %s %s', c.relname, a.attname,
			format_type(a.atttypid, a.atttypmod), a.attnotnull, pg_get_expr(d.adbin, d.adrelid))
		FROM pg_class c JOIN ours ON ours.oid = c.relnamespace
		JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		LEFT JOIN pg_attrdef d ON d.adrelid = c.oid AND d.adnum = a.attnum
		UNION ALL SELECT pg_get_indexdef(c.oid)
		FROM pg_class c JOIN ours ON ours.oid = c.relnamespace WHERE c.relkind = 'i'
		UNION ALL SELECT pg_get_viewdef(c.oid)
		FROM pg_class c JOIN ours ON ours.oid = c.relnamespace WHERE c.relkind = 'v'
		UNION ALL SELECT pg_get_functiondef(p.oid) || p.proacl::text
		FROM pg_proc p JOIN ours ON ours.oid = p.pronamespace
		UNION ALL SELECT conname || pg_get_constraintdef(o.oid)
		FROM pg_constraint o JOIN ours ON ours.oid = o.connamespace
		ORDER BY 1`)
	w.must(err)
	defer rows.Close()
	var all []string
	for rows.Next() {
		var line *string
		w.must(rows.Scan(&line))
		if line != nil {
			all = append(all, *line)
		}
	}
	w.must(rows.Err())
	if n := w.versions(); n != "" {
		all = append(all, n)
	}
	return strings.Join(all, "\n")
}

// versions returns the contents of outbox_schema, if it exists.
func (w *world) versions() string {
	w.Helper()
	var where *string
	w.must(w.pool.QueryRow(w.Context(), `SELECT COALESCE(to_regclass('outbox_schema'),
		to_regclass('messaging.outbox_schema'))::text`).Scan(&where))
	if where == nil {
		return ""
	}
	var said string
	w.must(w.pool.QueryRow(w.Context(), fmt.Sprintf(`
		SELECT string_agg(concat_ws(' ', feature, version, min_compatible), ', ' ORDER BY feature)
		FROM %s`, *where)).Scan(&said))
	return said
}
