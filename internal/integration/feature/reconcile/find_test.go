//go:build servers

package reconcile_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

var errRejected = outbox.Permanent(errors.New("rejected"))

func TestFindReportsOnlyDueRowsWithoutEvents(t *testing.T) {
	onEachEngine(t, func(w *world) {
		retention := w.store.ReconcileRules()[0].Retention
		for _, answer := range []error{nil, errRejected} {
			w.must(w.enqueue(w.charge(time.Hour)))
			w.relay(answer)
		}
		w.must(w.enqueue(w.charge(time.Hour)))
		w.must(w.enqueue(w.charge(time.Hour), outbox.After(time.Hour)))
		w.charge(time.Minute)
		w.charge(retention + time.Hour)
		w.exec(`INSERT INTO charges VALUES ($1, NULL)`, uuid.NewString())
		w.wantMissing(w.store, w.charge(retention-time.Hour).String(),
			w.charge(16*time.Minute).String())
	})
}

// interrupted calls a function before one of the searches for events.
type interrupted struct {
	*storetest.Store
	rules    []reconcile.Rule
	searches int
	call     func()
	elapsed  time.Duration // added to the database's clock
}

func interrupt(store reconcile.Store) *interrupted {
	return &interrupted{Store: storetest.Of(store), rules: store.ReconcileRules()}
}

func (s *interrupted) ReconcileRules() []reconcile.Rule { return s.rules }

func (s *interrupted) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s *interrupted) FindEvents(
	ctx context.Context, p eventstore.FindEventsParams,
) (eventstore.FindEventsResult, error) {
	if s.searches--; s.searches == -1 {
		s.call()
	}
	return s.Store.FindEvents(ctx, p)
}

func (s *interrupted) Inspect(
	ctx context.Context, p eventstore.InspectParams,
) (eventstore.InspectResult, error) {
	r, err := s.Store.Inspect(ctx, p)
	r.Now = r.Now.Add(s.elapsed)
	return r, err
}

func TestFindFollowsEventsBetweenTables(t *testing.T) {
	onEachEngine(t, func(w *world) {
		missing := w.charge(time.Hour).String() // so that every search runs
		for searches := range 4 {
			w.must(w.enqueue(w.charge(time.Hour)))
			for _, move := range []func(){
				func() { w.relay(errRejected) },
				func() { w.run("dead replay --all --write --reason test", 0, "1 dead letter was") },
				func() { w.relay(nil) },
			} {
				s := interrupt(w.store)
				s.searches, s.call = searches, move
				w.wantMissing(s, missing)
			}
		}
	})
}

func TestFindIgnoresRowsWhoseEventsExpireMeanwhile(t *testing.T) {
	onEachEngine(t, func(w *world) {
		w.must(w.enqueue(w.charge(w.store.ReconcileRules()[0].Retention - time.Hour)))
		w.relay(nil)
		s := interrupt(w.store)
		s.call = func() { w.exec(`DELETE FROM outbox_sent`); s.elapsed = 2 * time.Hour }
		w.wantMissing(s, w.charge(time.Hour).String())
	})
}

func TestFindPagesThroughEqualTimesAndFormerNames(t *testing.T) {
	onEachEngine(t, func(w *world) {
		w.exec(`INSERT INTO "order"
			WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 99)
			SELECT 100 * a.i + b.i - 1, NULL FROM n a, n b WHERE 100 * a.i + b.i - 1 <= 5100`)
		w.exec(`UPDATE "order" SET "when" = $1`, time.Now().Add(-time.Hour))
		w.must(w.enqueue(uuid.New()))
		w.exec(`INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
			SELECT shard, id, 'invoice.written', 2, topic, CAST("Order Number" AS text), payload,
				content_type
			FROM outbox, "order" WHERE "Order Number" NOT IN (-1, 999, 5100)`)
		w.wantMissing(w.store, "-1", "5100", "999")
	})
}

func TestFindReadsCommonColumnTypes(t *testing.T) {
	// Each has a key's type and value, and a time's type and value for an age in minutes.
	type columns struct{ keyType, key, timeType, time string }
	const ago, modifier = `now() - interval '%d minutes'`, `'now', '-%d minutes'`
	types := map[bool][]columns{false: {
		{"text", `upper('%x')`, "timestamp", ago},
		{"char(40)", `'%x'`, "timestamptz(0)", ago},
		{"bytea", `'\x%x'`, "date", `current_date + 1 - %d / 20`},
	}, true: {
		{"BLOB", `x'%x'`, "DATETIME", `datetime(` + modifier + `)`},
		{"TEXT", `'%X'`, "TEXT", `strftime('%%FT%%H:%%M:%%f+09:00', ` + modifier + `, '9 hours')`},
		{"TEXT", `'%x'`, "TEXT", `datetime(` + modifier + `, '9 hours') || '.5 +0900 JST m=+1.5'`},
		{"TEXT", `'%x'`, "REAL", `julianday(` + modifier + `)`},
		{"TEXT", `'%x'`, "TEXT", `unixepoch(` + modifier + `)`},
		{"TEXT", `'%x'`, "INTEGER", `unixepoch(` + modifier + `)`},
		{"TEXT", `'%x'`, "TIMESTAMP", `unixepoch(` + modifier + `) * 1000`},
		{"TEXT", `'%x'`, "INTEGER", `unixepoch(` + modifier + `) * 1000000`},
		{"TEXT", `'%x'`, "INTEGER", `unixepoch(` + modifier + `) * 1000000000`},
	}}
	onEachEngine(t, func(w *world) {
		list := types[w.isSQLite]
		if w.isMySQL {
			const ago = `now() - interval %d minute`
			list = []columns{
				{"BINARY(16)", `x'%x'`, "DATETIME(6)", ago},
				{"VARCHAR(40) CHARSET latin1", `'%X'`, "TIMESTAMP", ago},
				{"TEXT", `'%x'`, "DATETIME", ago},
			}
		}
		for _, c := range list {
			w.Log(c)
			w.exec(`DROP TABLE charges`)
			w.exec(`CREATE TABLE charges (id ` + c.keyType + `, created_at ` + c.timeType + `)`)
			insert := func(minutes int) uuid.UUID {
				id := uuid.New()
				w.exec(fmt.Sprintf(`INSERT INTO charges VALUES (`+c.key+`, `+c.time+`)`,
					id[:], minutes))
				return id
			}
			insert(1)
			insert(73 * 60)
			w.must(w.enqueue(insert(40)))
			w.wantMissing(w.store, insert(40).String())
		}
	})
}
