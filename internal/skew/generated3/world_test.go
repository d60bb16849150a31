//go:build servers

package generated3_test

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	_ "modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	todayPG "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/prefixed/events"
	todayLite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	pg "github.com/outboxgen/outboxgen/internal/skew/generated3/postgresql/events"
	lite "github.com/outboxgen/outboxgen/internal/skew/generated3/sqlite/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

var engines = []string{"postgresql", "sqlite"}

type store interface {
	storage.Store
	storage.Operator
	inbox.Operator
	BeginAttempt(context.Context, inbox.BeginAttemptParams) (inbox.BeginAttemptResult, error)
}

type consumer interface {
	inbox.Handler
	Upkeep(context.Context) error
}

// A world is a database and the generated code that uses it.
type world struct {
	db      *sql.DB
	address string
	dialect goose.Dialect
	tables  string // a query for the names of all tables

	store   store
	witness func(inbox.Config) consumer
	enqueue func(key string, strict bool, opts ...outbox.EnqueueOption) error

	failing bool     // whether the handler fails
	handled []string // the keys of the events that it has applied
}

// handler adapts a world to each generated consumer interface.
type handler[Tx any, E outbox.Event] struct{ *world }

func (h handler[Tx, E]) HandleThingHappenedV1(_ context.Context, _ Tx, e E) error {
	if h.failing {
		return errors.New("refused")
	}
	h.handled = append(h.handled, e.EventKey())
	return nil
}

// liteHandler adds the methods for the fixture's other events, which these tests never deliver.
type liteHandler struct {
	handler[todayLite.WitnessTx, todayLite.ThingHappenedV1]
	otherEvents
}

type otherEvents struct{ todayLite.WitnessConsumer }

// open returns an empty database. Its producer is always the released one.
func open(t *testing.T, engine string, regenerated bool) *world {
	if engine == "sqlite" {
		return openSQLite(t, regenerated)
	}
	ctx, url := t.Context(), postgresenv.New(t).URL
	pool := must(pgxpool.New(ctx, url))
	t.Cleanup(pool.Close)
	s := pg.NewStore(pool)
	w := &world{
		db: stdlib.OpenDBFromPool(pool), address: url, dialect: goose.DialectPostgres, store: s,
		tables: "SELECT 'messaging.' || tablename FROM pg_tables WHERE schemaname = 'messaging'",
	}
	t.Cleanup(func() { _ = w.db.Close() })
	witness := pg.NewWitness(s, handler[pg.WitnessTx, pg.ThingHappenedV1]{w})
	if regenerated {
		s := todayPG.NewStore(pool)
		w.store = s
		witness = todayPG.NewWitness(s, handler[todayPG.WitnessTx, todayPG.ThingHappenedV1]{w})
	}
	w.witness = func(c inbox.Config) consumer { return witness.Configure(c) }
	w.enqueue = func(key string, strict bool, opts ...outbox.EnqueueOption) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) (err error) {
			if e := (pg.ThingHappenedV1{Entity: key}); strict {
				_, err = s.EnqueueStrictHappenedV1(ctx, tx, pg.StrictHappenedV1(e), opts...)
			} else {
				_, err = s.EnqueueThingHappenedV1(ctx, tx, e, opts...)
			}
			return err
		})
	}
	return w
}

func openSQLite(t *testing.T, regenerated bool) *world {
	ctx, file := t.Context(), filepath.Join(t.TempDir(), "test.db")
	db := must(sql.Open("sqlite",
		"file:"+file+"?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)"))
	t.Cleanup(func() { _ = db.Close() })
	s := lite.NewStore(db)
	w := &world{
		db: db, address: file, dialect: goose.DialectSQLite3, store: s,
		tables: "SELECT name FROM sqlite_schema WHERE type = 'table' AND name LIKE 'app%'",
	}
	witness := lite.NewWitness(s, handler[lite.WitnessTx, lite.ThingHappenedV1]{w})
	if regenerated {
		s := todayLite.NewStore(db)
		w.store = s
		witness = todayLite.NewWitness(s,
			liteHandler{handler: handler[todayLite.WitnessTx, todayLite.ThingHappenedV1]{w}})
	}
	w.witness = func(c inbox.Config) consumer { return witness.Configure(c) }
	w.enqueue = func(key string, strict bool, opts ...outbox.EnqueueOption) error {
		return s.Transact(ctx, func(tx *sql.Tx) (err error) {
			if e := (lite.ThingHappenedV1{Entity: key}); strict {
				_, err = s.EnqueueStrictHappenedV1(ctx, tx, lite.StrictHappenedV1(e), opts...)
			} else {
				_, err = s.EnqueueThingHappenedV1(ctx, tx, e, opts...)
			}
			return err
		})
	}
	return w
}

func (w *world) migrate(t *testing.T, project fs.FS) {
	check(migrate.Up(t.Context(), w.dialect, w.db, must(fs.Sub(project, "migrations"))))
}

func (w *world) find(t *testing.T, state storage.State) []storage.EventStatus {
	return must(w.store.FindEvents(t.Context(),
		storage.FindEventsParams{State: state, Limit: 100, Payloads: true})).Events
}

// contents is everything that operators can read.
type contents struct {
	Pending, Delayed, Dead, Published []storage.EventStatus

	DeadMessages []inbox.DeadMessage
	Actions      []storage.Action
}

func (w *world) contents(t *testing.T) contents {
	ctx := t.Context()
	return contents{
		Pending: w.find(t, storage.StatePending), Delayed: w.find(t, storage.StateDelayed),
		Dead: w.find(t, storage.StateDead), Published: w.find(t, storage.StatePublished),
		DeadMessages: must(w.store.ListDeadMessages(ctx,
			inbox.ListDeadMessagesParams{Limit: 100, Payloads: true})).Messages,
		Actions: must(w.store.ListActions(ctx, storage.ListActionsParams{Limit: 100})).Actions,
	}
}

func id(name string) outbox.ID { return outbox.DerivedID(pg.Service, "thing.happened", name) }

func message(key string) *outbox.Message {
	return &outbox.Message{
		ID: id(key), Type: "thing.happened", Version: 1, Source: pg.Service, Topic: "things",
		Key: key, Payload: []byte(`{"entity":"` + key + `","n":1}`),
		ContentType: "application/json", Headers: map[string]string{"tenant": "a"},
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
