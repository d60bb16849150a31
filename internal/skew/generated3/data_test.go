//go:build servers

package generated3_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pressly/goose/v3"

	"github.com/outboxgen/outboxgen/internal/skew"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// The stages are those of an upgrade: go get, apply the new migrations, deploy regenerated code.
func TestReleasedDatabaseWorksAtEveryStageOfAnUpgrade(t *testing.T) {
	for _, engine := range engines {
		for _, stage := range []string{"runtime", "migrated", "regenerated"} {
			t.Run(engine+"/"+stage, func(t *testing.T) {
				t.Parallel()
				w := open(t, engine, stage == "regenerated")
				must(w.db.Exec(string(must(os.ReadFile(engine + "/dump.sql")))))
				if stage != "runtime" {
					w.migrateKeepingRows(t, engine)
				}
				if engine == "sqlite" && stage == "regenerated" {
					w.addFeaturesOfFixture()
				}
				var released contents
				check(json.Unmarshal(must(os.ReadFile(engine+"/contents.json")), &released))
				if engine == "sqlite" && stage == "regenerated" {
					// The release stored the event's place in the outbox, but did not report it.
					released.Published[0].OutboxSeq = 1
				}
				equal(t, "contents", w.contents(t), released)
				w.drainInbox(t, released)
				w.drainOutbox(t, released)
			})
		}
	}
}

// addFeaturesOfFixture creates the tables of jobs and endpoints. The fixture that stands for
// regenerated code on SQLite needs those, but the released catalogue has neither feature.
func (w *world) addFeaturesOfFixture() {
	for _, file := range must(filepath.Glob("../../fixtures/sqlite/personal/migrations/*.sql")) {
		if strings.Contains(file, "_jobs_") || strings.Contains(file, "_idempotency_") {
			up, _, _ := strings.Cut(string(must(os.ReadFile(file))), "-- +goose Down")
			must(w.db.Exec(up))
		}
	}
}

func (w *world) migrateKeepingRows(t *testing.T, engine string) {
	before := map[string][]string{}
	_, tables := skew.Rows(t, w.db, w.tables)
	for _, table := range tables {
		if !strings.HasSuffix(table, "outbox_schema") {
			columns, rows := skew.Rows(t, w.db, "SELECT * FROM "+table)
			before["SELECT "+strings.Join(columns, ", ")+" FROM "+table] = rows
		}
	}
	w.migrate(t, regenerate(t, engine))
	for query, want := range before {
		_, got := skew.Rows(t, w.db, query)
		equal(t, query, got, want)
	}
}

func (w *world) drainInbox(t *testing.T, released contents) {
	ctx, witness := t.Context(), w.witness(inbox.Config{MaxAttempts: 3})
	replay := inbox.ReplayDeadMessagesParams{Consumer: "witness"}
	for _, m := range released.DeadMessages {
		replay.Numbers = append(replay.Numbers, m.Number)
	}
	must(w.store.ReplayDeadMessages(ctx, replay))
	check(witness.Upkeep(ctx))
	for _, key := range strings.Fields("applied begun failed stuck parked new new") {
		must(witness.Handle(inbox.ContextWithRedelivery(ctx), message(key)))
	}
	slices.Sort(w.handled)
	equal(t, "effects", w.handled, strings.Fields("again begun failed new parked replaying stuck"))
}

func (w *world) drainOutbox(t *testing.T, released contents) {
	ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
	defer cancel()
	must(w.store.ReplayDeadLetters(ctx,
		storage.ReplayDeadLettersParams{IDs: []outbox.ID{id("dead"), id("blocking")}}))
	for _, e := range released.Pending {
		if e.Key == "retrying" {
			must(w.store.RetryEvents(ctx,
				storage.RetryEventsParams{At: []storage.Position{e.Position}}))
		}
	}
	check(w.enqueue("pending", false, outbox.WithID(id("later"))))

	// The lease and the due events must lie in the past, whatever this machine's clock says.
	if w.dialect == goose.DialectSQLite3 {
		must(w.db.Exec("UPDATE app_outbox_relay SET expires_at = 0;" +
			"UPDATE app_outbox SET available_at = 0 WHERE key IN ('interrupted', 'discarded')"))
	} else {
		must(w.db.Exec("UPDATE messaging.app_outbox_relay SET expires_at = 'epoch';" +
			"UPDATE messaging.app_outbox SET available_at = 'epoch' " +
			"WHERE key IN ('interrupted', 'discarded')"))
	}
	var broker outboxtest.RecordingPublisher
	relay := must(outbox.NewRelay(w.store, &broker, outbox.Config{}))
	for len(broker.Messages()) < 8 && ctx.Err() == nil {
		if _, err := relay.RunOnce(ctx); err != nil {
			t.Error(err)
			break
		}
	}
	got := map[string][]outbox.ID{}
	for _, m := range broker.Messages() {
		got[m.Key] = append(got[m.Key], m.ID)
	}
	equal(t, "published", got, map[string][]outbox.ID{
		"pending": {id("pending"), id("later")}, "blocking": {id("blocking"), id("blocked")},
		"retrying": {id("retrying")}, "interrupted": {id("interrupted")},
		"dead": {id("dead")}, "replayed": {id("replayed")},
	})
	equal(t, "delayed", w.find(t, storage.StateDelayed), released.Delayed)
}
