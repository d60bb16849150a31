//go:build servers

package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	schemas "github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// unmigratedAt is worldAt without the migrations.
func unmigratedAt(t *testing.T, url string) *world {
	pool := connect(t, url)
	return &world{T: t, url: url, pool: pool, store: events.NewStore(pool)}
}

// order returns the numbers of the pending events, in the order of their seqs.
func (w *world) order() string {
	return query[string](w, `SELECT string_agg(
		convert_from(payload, 'UTF8')::jsonb ->> 'n', ' ' ORDER BY seq) FROM outbox`)
}

// overtake enqueues event 2 after a statement, but commits event 1 first.
func (w *world) overtake(statement string) {
	w.Helper()
	tx := w.begin()
	_, err := tx.Exec(w.Context(), statement)
	w.must(err)
	_, err = w.store.Enqueue(w.Context(), tx, thing("k", 2))
	w.must(err)
	w.enqueue(thing("k", 1))
	w.must(tx.Commit(w.Context()))
}

func TestEventsThatNeedNoNewPositionAreNotUpdated(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, list := range [][]events.Event{{thing("k", 1)}, {thing("k", 2), thing("l", 3)}} {
		w.must(w.store.Transact(t.Context(), func(tx pgx.Tx) error {
			_, err := w.store.Enqueue(t.Context(), tx, list...)
			return err
		}))
	}

	// These have no order, so they keep their position also in the program's own transaction.
	loose := events.LooseHappenedV1{Entity: "k"}
	for _, list := range [][]events.Event{{loose}, {loose, loose}} {
		tx := w.begin()
		_, err := w.store.Enqueue(t.Context(), tx, list...)
		w.must(err)
		w.must(tx.Commit(t.Context()))
	}
	w.equal("the last seq", query[int](w, `SELECT max(seq) FROM outbox`), 6)
}

// A lock for each key would exhaust the server's lock table.
func TestATransactionEnqueuesForAHundredThousandKeys(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	list := make([]events.Event, 100_000)
	for n := range list {
		list[n] = thing(fmt.Sprint(n), n)
	}

	tx := w.begin()
	_, err := w.store.Enqueue(t.Context(), tx, list...)
	w.must(err)
	w.must(tx.Commit(t.Context()))
	w.equal("placed events", query[int](w, `SELECT count(*) FROM outbox WHERE placed`), len(list))
}

func TestAnEventThatIsSentWithTheCommitStaysBehindABatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.must(w.store.Transact(t.Context(), func(tx pgx.Tx) error {
		batch := &pgx.Batch{}
		_, err := w.store.QueueVersions(t.Context(), batch, []events.Event{thing("k", 1)})
		w.must(err)
		w.must(tx.SendBatch(t.Context(), batch).Close())
		_, err = w.store.Enqueue(t.Context(), tx, thing("k", 2))
		return err
	}))
	w.equal("the order", w.order(), "1 2")
}

func TestAKeyFollowsItsCommitsInAnySession(t *testing.T) {
	t.Parallel()
	for _, statement := range []string{
		"SET LOCAL session_replication_role = replica",
		"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ",
		"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
	} {
		w := newWorld(t)
		w.overtake(statement)
		w.equal(statement, w.order(), "1 2")
	}
}

func TestAKeyFollowsItsCommitsInARenamedSchema(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`ALTER SCHEMA public RENAME TO moved;
		CREATE SCHEMA public; CREATE TABLE public.outbox ()`)
	w = unmigratedAt(t, w.url+"&search_path=moved")
	w.overtake("SELECT")
	w.equal("the order", w.order(), "1 2")
}

func TestAKeyFollowsItsCommitsForARoleWithGrantsByColumn(t *testing.T) {
	t.Parallel()
	w := unmigratedAt(t, postgresenv.New(t).URL)
	owner := "owner_" + uuid.NewString()[:8]
	producer := owner + "_producer"
	schema := schemas.Schema("postgresql/plain")
	placed := strings.Index(schema, `ALTER TABLE "outbox" ADD COLUMN placed`)
	w.exec(schema[:placed])
	w.exec(fmt.Sprintf(`CREATE ROLE %[1]s; CREATE ROLE %[2]s; ALTER TABLE outbox OWNER TO %[1]s;
		ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO %[2]s;
		GRANT INSERT (shard, id, type, version, topic, key, payload, content_type, headers,
			causation_id, policy, available_at, validated) ON outbox TO %[2]s`, owner, producer))
	defer w.exec(fmt.Sprintf(`DROP OWNED BY %[1]s, %[2]s CASCADE; DROP ROLE %[1]s, %[2]s`,
		owner, producer))
	w.exec(schema[placed:])

	w.overtake("SET LOCAL ROLE " + producer)
	w.equal("the order", w.order(), "1 2")
	w.equal("the function's owner", query[string](w,
		`SELECT proowner::regrole::text FROM pg_proc WHERE proname = 'outbox_place'`), owner)
	w.equal("the producer may use the function", query[bool](w,
		`SELECT has_function_privilege($1, 'outbox_place()', 'EXECUTE')`, producer), false)
}

// logicalDatabases returns a function that creates databases on a server with logical replication.
func logicalDatabases(t *testing.T, fixture string) func() *world {
	server := postgresenv.StartPrivate(t, postgresenv.Config{
		Settings: map[string]string{"wal_level": "logical", "max_wal_senders": "4"},
	})
	return func() *world {
		db, err := server.CreateDatabase(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		w := unmigratedAt(t, db.URL)
		w.exec(schemas.Schema(fixture))
		return w
	}
}

func TestALogicalSubscriberKeepsThePositionsOfItsPublisher(t *testing.T) {
	t.Parallel()
	create := logicalDatabases(t, "postgresql/payments")
	source, target := create(), create()
	const insert = `INSERT INTO job (id, queue, type, version, key, payload)
		VALUES (gen_random_uuid(), 'q', 'a.b', 1, 'k', '')`

	// The subscriber has been migrated first, so nothing tells it that the rows are in place.
	source.exec(`DROP TRIGGER job_place ON job; ALTER TABLE job DROP COLUMN placed;
		ALTER TABLE job ALTER COLUMN seq RESTART 100; CREATE PUBLICATION move FOR TABLE job`)
	source.exec(insert)
	source.exec(`SELECT pg_create_logical_replication_slot('move', 'pgoutput')`)
	target.exec(fmt.Sprintf(`CREATE SUBSCRIPTION move CONNECTION '%s' PUBLICATION move
		WITH (create_slot = false)`, source.url))

	seqs := func() string {
		return query[string](target, `SELECT coalesce(string_agg(seq::text, ' ' ORDER BY seq), '')
			FROM job`)
	}
	eventually.Equal(t, "the copied seqs", seqs, "100")
	source.exec(insert)
	eventually.Equal(t, "the streamed seqs", seqs, "100 101")
}

func TestDebeziumGetsTheColumnsAndTheFinalPositionInAnySession(t *testing.T) {
	t.Parallel()
	w := logicalDatabases(t, "postgresql/captured")()
	const insert = `SET LOCAL session_replication_role = replica; INSERT INTO shop.app_outbox
		(shard, id, type, version, topic, key, payload, content_type, validated)
		VALUES (0, gen_random_uuid(), 'a.b', 1, 't', 'k', '', '', true)`
	const last = `SELECT concat_ws(' ', seq, type_name, record_key) FROM shop.app_outbox
		ORDER BY seq DESC LIMIT 1`

	w.exec(insert)
	w.equal("without a slot", query[string](w, last), "2 a.b@1 k")
	w.exec(`SELECT pg_create_logical_replication_slot('shop__app_outbox_capture_a', 'pgoutput')`)
	w.exec(insert)
	w.equal("with a slot", query[string](w, last), "3 a.b@1 k")
}
