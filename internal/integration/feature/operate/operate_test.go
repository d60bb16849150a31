//go:build servers

// Package operate plays what operators do, as scripts, on every database engine.
package operate_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/rogpeppe/go-internal/testscript"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	postgresql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// service is a service with an outbox, and a broker that can refuse everything.
type service struct {
	config operate.Config
	// enqueue commits the first n events of a key, of the type thing.happened@1 or
	// strict.happened@1.
	enqueue func(ctx context.Context, strict bool, key string, n int64) error
	sql     func(ctx context.Context, statement string) error
	// literal returns bytes as they are written in a statement.
	literal func(data []byte) string
	hour    string // as it is taken away from a time
	refuses bool
	broker  outboxtest.RecordingPublisher
	witness
}

// TestScripts plays every script on a database of its own.
func TestScripts(t *testing.T) {
	for _, script := range []string{
		"minute", "edit", "verify", "inbox", "purge", "order", "clock", "park", "correction",
	} {
		// A connection pooler needs one of the later modes.
		for _, mode := range []pgx.QueryExecMode{
			pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
		} {
			t.Run(script+" on PostgreSQL, "+mode.String(), func(t *testing.T) {
				play(t, script, onPostgreSQL(t, mode))
			})
		}
		t.Run(script+" on MySQL", func(t *testing.T) { play(t, script, onMySQL(t)) })
		t.Run(script+" on SQLite", func(t *testing.T) { play(t, script, onSQLite(t)) })
	}
}

// Only SQLite's clock is coarse enough to give two copies the same time.
func TestCopiesMadeInOneMillisecond(t *testing.T) { play(t, "millisecond", onSQLite(t)) }

func onPostgreSQL(t *testing.T, mode pgx.QueryExecMode) *service {
	t.Helper()
	config, err := pgxpool.ParseConfig(
		postgresenv.Migrated(t, fixtures.Schema("postgresql/plain")).URL)
	if err != nil {
		t.Fatal(err)
	}
	config.ConnConfig.DefaultQueryExecMode = mode
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	store := postgresql.NewStore(pool)
	s := &service{
		config: servicetest.OnStore(store, postgresql.PayloadTypes()...),
		enqueue: func(ctx context.Context, strict bool, key string, n int64) error {
			var events []postgresql.Event
			for i := range n {
				if strict {
					events = append(events, postgresql.StrictHappenedV1{Entity: key, N: i + 1})
				} else {
					events = append(events, postgresql.ThingHappenedV1{Entity: key, N: i + 1})
				}
			}
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				_, err := store.Enqueue(ctx, tx, events...)
				return err
			})
		},
		hour:    "interval '1 hour'",
		literal: func(data []byte) string { return fmt.Sprintf(`'\x%x'`, data) },
		sql: func(ctx context.Context, statement string) error {
			_, err := pool.Exec(ctx, statement)
			return err
		},
	}
	s.inbox = postgresql.NewWitness(store, onPostgreSQLTx{&s.witness})
	return s
}

func onSQLite(t *testing.T) *service {
	t.Helper()
	pool, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "test.db")+
		"?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pool.Close() })
	migrations := os.DirFS("../../../fixtures/sqlite/plain/migrations")
	if err := migrate.Files(t.Context(), pool, migrations); err != nil {
		t.Fatal(err)
	}
	store := sqlite.NewStore(pool)
	s := &service{
		config: servicetest.OnStore(store, sqlite.PayloadTypes()...),
		enqueue: func(ctx context.Context, strict bool, key string, n int64) error {
			var events []sqlite.Event
			for i := range n {
				if strict {
					events = append(events, sqlite.StrictHappenedV1{Entity: key, N: i + 1})
				} else {
					events = append(events, sqlite.ThingHappenedV1{Entity: key, N: i + 1})
				}
			}
			return store.Transact(ctx, func(tx *sql.Tx) error {
				_, err := store.Enqueue(ctx, tx, events...)
				return err
			})
		},
		hour:    "3600000000",
		literal: func(data []byte) string { return fmt.Sprintf("x'%x'", data) },
		sql: func(ctx context.Context, statement string) error {
			_, err := pool.ExecContext(ctx, statement)
			return err
		},
	}
	s.inbox = sqlite.NewWitness(store, onSQLiteTx{&s.witness})
	return s
}

// testKey finds the subtest in which a script runs.
type testKey struct{}

// play runs a script. Beside outbox, the command line under test, it has commands for what else
// happens in a service.
func play(t *testing.T, script string, s *service) {
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/" + script + ".txtar"},
		Setup: func(env *testscript.Env) error {
			env.Values[testKey{}] = env.T()
			env.Setenv("HOUR", s.hour)
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"outbox":    s.outbox,
			"enqueue":   s.enqueues,
			"broker":    s.decides,
			"relay":     s.relays,
			"published": s.published,
			"consumer":  s.witness.decides,
			"deliver":   s.delivers,
			"handled":   s.witness.handledThese,
			"damage":    s.damages,
			"oldest":    s.oldest,
			"rewind":    s.rewinds,
			"later":     s.later,
			"postpone": func(ts *testscript.TestScript, _ bool, _ []string) {
				s.postpones(ts.Value(testKey{}).(testing.TB), ts)
			},
			"sql": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Check(s.sql(context.Background(), args[0]))
			},
		},
	})
}

// outbox runs a command of package operate.
func (s *service) outbox(ts *testscript.TestScript, neg bool, args []string) {
	for i, arg := range args {
		if strings.HasSuffix(arg, ".json") {
			args[i] = ts.MkAbs(arg)
		}
	}
	code := operate.Run(context.Background(), s.config, operate.Process{
		Args: args, Stdin: strings.NewReader(""), Stdout: ts.Stdout(), Stderr: ts.Stderr(),
		User: "ada",
	})
	if (code != operate.ExitOK) != neg {
		ts.Fatalf("exit code %d", code)
	}
}

// enqueues is enqueue [strict|thing] KEY N.
func (s *service) enqueues(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.ParseInt(args[2], 10, 64)
	ts.Check(err)
	ts.Check(s.enqueue(context.Background(), args[0] == "strict", args[1], n))
}

// decides is broker refuses or broker accepts.
func (s *service) decides(_ *testscript.TestScript, _ bool, args []string) {
	s.refuses = args[0] == "refuses"
}

// relays publishes what is due.
func (s *service) relays(ts *testscript.TestScript, _ bool, _ []string) {
	publisher := &outboxtest.FaultyPublisher{
		Next: &s.broker, Decide: func(*outbox.Message) outboxtest.Fault {
			if s.refuses {
				return outboxtest.RefuseForGood
			}
			return outboxtest.Deliver
		},
	}
	relay, err := outbox.NewRelay(s.config.Service.Store, publisher, outbox.Config{})
	ts.Check(err)
	for { // a replayed event can let its successors go on
		stats, err := relay.RunOnce(context.Background())
		ts.Check(err)
		if stats.Published+stats.Dead == 0 {
			return
		}
	}
}

// postpones starts a relay whose broker accepts nothing yet, and waits for its first failure.
func (s *service) postpones(t testing.TB, ts *testscript.TestScript) {
	relay, err := outbox.NewRelay(s.config.Service.Store, holding{}, outbox.Config{})
	ts.Check(err)
	ts.Defer(servicetest.Go(t, relay.Run))
	eventually.True(t, "an attempt at the event", func() bool { return relay.Stats().Retried > 0 })
}

type holding struct{}

func (holding) Publish(context.Context, *outbox.Message) error {
	return outbox.Held(errors.New("invalid"))
}

// oldest sets $ID to the id of the oldest dead letter.
func (s *service) oldest(ts *testscript.TestScript, _ bool, _ []string) {
	list, err := s.config.Service.Store.ListDeadLetters(context.Background(),
		storage.ListDeadLettersParams{Limit: 1})
	ts.Check(err)
	if len(list.DeadLetters) == 0 {
		ts.Fatalf("there is no dead letter")
	}
	ts.Setenv("ID", list.DeadLetters[0].ID.String())
}

// later lets an hour pass for what is dead, handled and logged.
func (s *service) later(ts *testscript.TestScript, _ bool, _ []string) {
	for table, column := range map[string]string{
		"outbox_dead": "died_at", "inbox": "handled_at", "outbox_action": "began_at",
	} {
		ts.Check(s.sql(context.Background(),
			fmt.Sprintf("UPDATE %s SET %s = %[2]s - %s", table, column, s.hour)))
	}
}

// rewinds moves stored times an hour ahead, as if the clock had been set back.
func (s *service) rewinds(ts *testscript.TestScript, _ bool, _ []string) {
	for table, column := range map[string]string{
		"outbox_dead": "died_at", "inbox_dead": "died_at", "outbox": "died_at",
	} {
		ts.Check(s.sql(context.Background(),
			fmt.Sprintf("UPDATE %s SET %s = %[2]s + %s", table, column, s.hour)))
	}
}

// damages replaces the payloads of all pending events by one of which n is text.
func (s *service) damages(ts *testscript.TestScript, _ bool, _ []string) {
	payload := s.literal([]byte(`{"entity":"ada","n":"many"}`))
	ts.Check(s.sql(context.Background(), "UPDATE outbox SET payload = "+payload))
}

// published is published KEY N…: the numbers of the key's events, in the order in which the broker
// got them.
func (s *service) published(ts *testscript.TestScript, _ bool, args []string) {
	var got []string
	for _, m := range s.broker.Messages() {
		if m.Key == args[0] {
			_, number, _ := strings.Cut(string(m.Payload), `"n":`)
			got = append(got, strings.TrimRight(number, "}"))
		}
	}
	if strings.Join(got, " ") != strings.Join(args[1:], " ") {
		ts.Fatalf("published of %s: got %v, want %v", args[0], got, args[1:])
	}
}
