//go:build unix && servers

package install_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3"

	pg "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	lite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// The projects in unversioned.zip come from commit 8041fb7b, whose tables had no versions. The keys
// in the dump name their states. The project stuck is prefixed after generate of release 0.1.
func TestServersUpgradeOpensUnversionedData(t *testing.T) {
	t.Parallel()
	m, tool := unpack(t, "unversioned"), generator(t, today)
	for _, project := range []string{"prefixed", "stuck"} {
		t.Run(project, func(t *testing.T) {
			m.leaveLegacyDefaults(t, "unversioned", project)
			m.regenerate(t, tool, project)
			equal(t, "migrations of a second generate", len(m.regenerate(t, tool, project)), 0)

			d := openEarly(t, "postgresql", filepath.Join(m.dir, "prefixed/dump.sql"))
			execute(t, d.db, `GRANT SELECT ON messaging.app_outbox_status TO pg_monitor;
				GRANT UPDATE ON messaging.app_outbox_shard TO pg_monitor`)
			d.crossBridge(filepath.Join(m.dir, project))
			_, rights := readRows(t, d.db, `SELECT
				has_table_privilege(r, 'messaging.app_outbox_status', 'SELECT'),
				has_function_privilege(r, 'messaging.app_outbox_maintain(interval)', 'EXECUTE')
				FROM unnest(ARRAY['pg_monitor', 'public']) AS r`)
			equal(t, "rights", rights, []string{"true true", "false false"})

			for _, dead := range d.find(eventstore.StateDead) {
				if dead.Key == "dead" {
					d.replay(dead.ID)
				}
			}
			d.makeDue("attempts > 0")
			for _, message := range d.publish(5) {
				_, err := d.witness.Handle(t.Context(), &message)
				check(t, err)
			}
			slices.Sort(d.handled) // The inbox already has the event of the key applied.
			equal(t, "effects", d.handled, strings.Fields("dead interrupted pending retrying"))
		})
	}
}

// crossBridge migrates up, down and up again, and requires that the rows stay as they are.
func (d *earlyDatabase) crossBridge(project string) {
	t, ctx := d.t, d.t.Context()
	before := d.readTables(strings.Fields("outbox outbox_dead outbox_sent outbox_shard inbox"))
	// The dump already contains the first migration.
	tool := d.goose(project, goose.WithExcludeVersions([]int64{1}))

	_, err := tool.Up(ctx)
	check(t, err)
	d.checkTables(before, strings.NewReplacer("begun", "interrupted"))

	_, err = tool.DownTo(ctx, 0)
	check(t, err)
	d.checkTables(before, strings.NewReplacer())

	_, err = tool.Up(ctx)
	check(t, err)
}

// Release 0.1 had no jobs or endpoints. Beside each dump, contents.json holds what that release's
// operators could read from it.
func TestServersUpgradeOpensTheDataOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	m, tool := unpack(t, "v0.1.0"), generator(t, today)
	for _, project := range []string{"postgresql", "sqlite"} {
		t.Run(project, func(t *testing.T) {
			m.leaveLegacyDefaults(t, "v0.1.0", project)
			m.regenerate(t, tool, project)
			check(t, os.Remove(filepath.Join(m.dir, project, "outboxgen.lock")))
			equal(t, "migrations added without the lock", len(m.regenerate(t, tool, project)), 0)

			d := openEarly(t, project, filepath.Join(m.dir, project, "dump.sql"))
			before := d.readTables(strings.Fields(`outbox outbox_dead outbox_delayed outbox_sent
				outbox_shard outbox_relay outbox_action outbox_meta inbox inbox_attempt inbox_dead`))
			_, err := d.goose(filepath.Join(m.dir, project)).Up(t.Context())
			check(t, err)
			d.checkTables(before, strings.NewReplacer())

			var released contents
			check(t, json.Unmarshal([]byte(m.read(t, project+"/contents.json")), &released))
			if project == "sqlite" {
				d.addFeaturesOfFixture()
				// The release stored the event's place in the outbox, but did not report it.
				released.Published[0].OutboxSeq = 1
			}
			for _, events := range [][]eventstore.EventStatus{released.Pending, released.Dead} {
				for n, e := range events { // the release stored no class, so the text gives it
					events[n].ErrorClass = eventstore.ReadErrorClass("", e.Error)
				}
			}
			equal(t, "contents", d.contents(), released)
			d.drainInbox(released)
			d.drainOutbox(released)
		})
	}
}

// addFeaturesOfFixture creates the tables of jobs and endpoints. The fixture that opens the
// database on SQLite needs those, but the released catalogue has neither feature.
func (d *earlyDatabase) addFeaturesOfFixture() {
	for _, file := range (shell{dir: today + "/internal/fixtures"}).migrations("sqlite/personal") {
		if strings.Contains(file, "_jobs_") || strings.Contains(file, "_idempotency_") {
			up, _, _ := strings.Cut(shell{}.read(d.t, file), "-- +goose Down")
			execute(d.t, d.db, up)
		}
	}
}

func (d *earlyDatabase) drainInbox(released contents) {
	t, ctx := d.t, d.t.Context()
	replay := inboxstore.ReplayDeadMessagesParams{Consumer: "witness"}
	for _, m := range released.DeadMessages {
		replay.Numbers = append(replay.Numbers, m.Number)
	}
	_, err := parts.Of(d.store).Inbox.ReplayDeadMessages(ctx, replay)
	check(t, err)
	check(t, d.witness.Upkeep(ctx))

	for key := range strings.FieldsSeq("applied begun failed stuck parked new new") {
		_, err := d.witness.Handle(inbox.ContextWithRedelivery(ctx), &outbox.Message{
			ID: earlyID(key), Type: "thing.happened", Version: 1, Source: pg.Service,
			Topic: "things", Key: key, Payload: []byte(`{"entity":"` + key + `","n":1}`),
			ContentType: "application/json", Headers: map[string]string{"tenant": "a"},
		})
		check(t, err)
	}
	slices.Sort(d.handled)
	equal(t, "effects", d.handled, strings.Fields("again begun failed new parked replaying stuck"))
}

func (d *earlyDatabase) drainOutbox(released contents) {
	id := earlyID
	d.replay(id("dead"), id("blocking"))
	d.makeDue("key IN ('retrying', 'interrupted', 'discarded')")

	got := map[string][]outbox.ID{}
	for _, m := range d.publish(7) {
		got[m.Key] = append(got[m.Key], m.ID)
	}
	equal(d.t, "published", got, map[string][]outbox.ID{
		"pending": {id("pending")}, "blocking": {id("blocking"), id("blocked")},
		"retrying": {id("retrying")}, "interrupted": {id("interrupted")},
		"dead": {id("dead")}, "replayed": {id("replayed")},
	})
	equal(d.t, "delayed", d.find(eventstore.StateDelayed), released.Delayed)
}

func earlyID(name string) outbox.ID { return outbox.DerivedID(pg.Service, "thing.happened", name) }

// earlyDatabase is a dump from release 0.1 or earlier. Its tables have the names of a fixture's, so
// that fixture's store stands for the regenerated code.
type earlyDatabase struct {
	t       *testing.T
	db      *sql.DB
	dialect goose.Dialect
	prefix  string // of the tables

	store interface {
		storage.Operator
	}
	witness interface {
		inbox.Handler
		Upkeep(context.Context) error
	}
	handled []string // the keys of the events that the consumer has applied
}

// recorder adapts a database to each fixture's consumer interface.
type recorder[Tx any, E outbox.Event] struct{ *earlyDatabase }

func (r recorder[Tx, E]) HandleThingHappenedV1(_ context.Context, _ Tx, e E) error {
	r.handled = append(r.handled, e.EventKey())
	return nil
}

// liteRecorder adds the methods for the fixture's other events, which these tests never deliver.
type liteRecorder struct {
	recorder[lite.WitnessTx, lite.ThingHappenedV1]
	otherEvents
}

type otherEvents struct{ lite.WitnessConsumer }

func openEarly(t *testing.T, engine, dump string) *earlyDatabase {
	db, url := newDatabase(t, engine, dump)
	d, config := &earlyDatabase{t: t, db: db}, inbox.Config{MaxAttempts: 3}
	if engine == "sqlite" {
		store := lite.NewStore(db)
		handler := liteRecorder{recorder: recorder[lite.WitnessTx, lite.ThingHappenedV1]{d}}
		d.dialect, d.prefix = goose.DialectSQLite3, "app_"
		d.store, d.witness = store, lite.NewWitness(store, handler).Configure(config)
		return d
	}

	pool, err := pgxpool.New(t.Context(), url)
	check(t, err)
	t.Cleanup(pool.Close)
	store, handler := pg.NewStore(pool), recorder[pg.WitnessTx, pg.ThingHappenedV1]{d}
	d.dialect, d.prefix = goose.DialectPostgres, "messaging.app_"
	d.store, d.witness = store, pg.NewWitness(store, handler).Configure(config)
	return d
}

func (d *earlyDatabase) goose(project string, options ...goose.ProviderOption) *goose.Provider {
	tool, err := goose.NewProvider(d.dialect, d.db, os.DirFS(project+"/migrations"), options...)
	check(d.t, err)
	return tool
}

// readTables returns the sorted rows of each table, by a query that names its present columns.
func (d *earlyDatabase) readTables(tables []string) map[string][]string {
	all := map[string][]string{}
	for _, table := range tables {
		from := " FROM " + d.prefix + table
		columns, rows := readRows(d.t, d.db, "SELECT *"+from)
		slices.Sort(rows)
		all["SELECT "+strings.Join(columns, ", ")+from] = rows
	}
	return all
}

// checkTables requires that the queries of readTables still return the same rows.
func (d *earlyDatabase) checkTables(want map[string][]string, renamedColumns *strings.Replacer) {
	for query, rows := range want {
		_, got := readRows(d.t, d.db, renamedColumns.Replace(query))
		slices.Sort(got)
		equal(d.t, query, got, rows)
	}
}

// makeDue moves the lease and some retries into the past, whatever this machine's clock says.
func (d *earlyDatabase) makeDue(condition string) {
	past := "'epoch'"
	if d.dialect == goose.DialectSQLite3 {
		past = "0"
	}
	execute(d.t, d.db, fmt.Sprintf(`UPDATE %[1]soutbox_relay SET expires_at = %[2]s;
		UPDATE %[1]soutbox SET available_at = %[2]s WHERE %[3]s`, d.prefix, past, condition))
}

func (d *earlyDatabase) replay(ids ...outbox.ID) {
	_, err := d.store.ReplayDeadLetters(d.t.Context(), storage.ReplayDeadLettersParams{IDs: ids})
	check(d.t, err)
}

// publish runs a relay until it has published at least a number of events, and returns them.
func (d *earlyDatabase) publish(events int) []outbox.Message {
	var broker outboxtest.RecordingPublisher
	relay, err := outbox.NewRelay(d.store, &broker, outbox.Config{})
	check(d.t, err)
	eventually.True(d.t, "the events are published", func() bool {
		_, err := relay.RunOnce(d.t.Context())
		check(d.t, err)
		return len(broker.Messages()) >= events
	})
	return broker.Messages()
}

func (d *earlyDatabase) find(state eventstore.State) []eventstore.EventStatus {
	found, err := parts.Of(d.store).FindEvents(d.t.Context(),
		eventstore.FindEventsParams{State: state, Limit: 100, Payloads: true})
	check(d.t, err)
	return found.Events
}

// contents is everything that operators can read.
type contents struct {
	Pending, Delayed, Dead, Published []eventstore.EventStatus

	DeadMessages []inboxstore.DeadMessage
	Actions      []eventstore.Action
}

func (d *earlyDatabase) contents() contents {
	ctx := d.t.Context()
	dead, err := parts.Of(d.store).Inbox.ListDeadMessages(ctx,
		inboxstore.ListDeadMessagesParams{Limit: 100, Payloads: true})
	check(d.t, err)
	log, err := parts.Of(d.store).ListActions(ctx, eventstore.ListActionsParams{Limit: 100})
	check(d.t, err)

	return contents{
		Pending: d.find(eventstore.StatePending), Delayed: d.find(eventstore.StateDelayed),
		Dead: d.find(eventstore.StateDead), Published: d.find(eventstore.StatePublished),
		DeadMessages: dead.Messages, Actions: log.Actions,
	}
}
