//go:build servers

package handlers_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/service/servicetest"
)

type serviceStore interface {
	servicetest.Store[*sql.Tx]
	inbox.Store[*sql.Tx]
	jobs.Store
	Transact(context.Context, func(*sql.Tx) error) error
}

// chain is a service whose consumer enqueues a job for each event. The job writes an effect.
// Neither has a second attempt.
type chain struct {
	*testing.T
	db       *sql.DB
	store    serviceStore
	post     func(...outbox.EnqueueOption) outbox.ID
	jobDelay time.Duration
	calls    int
	starts   int
}

type chainJob struct{}

var chainJobType = &jobs.Type{
	Name: "chain.write", Version: 1, Queue: "chain", Args: chainJob{},
	Retry: outbox.Retry{MaxAttempts: 1},
}

func (chainJob) OutboxJob() jobs.Spec { return jobs.Spec{Type: chainJobType} }

func chainOn[E any](
	t *testing.T, db *sql.DB, store serviceStore, e E,
	enqueue func(context.Context, *sql.Tx, E, ...outbox.EnqueueOption) (outbox.ID, error),
) *chain {
	return &chain{T: t, db: db, store: store, post: func(o ...outbox.EnqueueOption) (id outbox.ID) {
		must(t, store.Transact(t.Context(), func(tx *sql.Tx) (err error) {
			o = append(o, outbox.WithID(uuid.Must(uuid.NewV7())))
			id, err = enqueue(t.Context(), tx, e, o...)
			return err
		}))
		return id
	}}
}

func newChain(t *testing.T, engine string) *chain {
	db, key := engines[engine].create(t).db, uuid.New()
	switch engine {
	case "mysql":
		s := mysql.NewStore(db)
		return chainOn(t, db, s, mysql.ChargeCreatedV1{ChargeID: key}, s.EnqueueChargeCreatedV1)
	case "sqlite":
		s := sqlite.NewStore(db)
		return chainOn(t, db, s, sqlite.ChargeCreatedV1{ChargeID: key}, s.EnqueueChargeCreatedV1)
	}
	s := pgsql.NewStore(db)
	return chainOn(t, db, s, pgsql.ChargeCreatedV1{ID: key}, s.EnqueueChargeCreatedV1)
}

func (c *chain) bind(store serviceStore) (s binding.Set) {
	c.starts++
	s.AddConsumer("chain", "", true, inbox.New("chain", store, map[string]inbox.Route[*sql.Tx]{
		"charge.created@1": func(ctx context.Context, tx *sql.Tx, _ *outbox.Message) error {
			c.calls++
			_, err := jobs.Enqueue(ctx, store, tx, chainJob{}, jobs.After(c.jobDelay))
			return err
		},
	}).Configure(inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyPark}))
	s.AddQueue("chain", "", true, jobs.Queue{Name: "chain", Routes: []jobs.Route{{
		Type: chainJobType,
		RunTx: func(ctx context.Context, raw any, _ jobs.Info, _ jobs.Args) (any, error) {
			return nil, tx{ctx, raw}.exec("INSERT INTO effect VALUES (1)")
		},
	}}})
	return s
}

func (c *chain) expect(o servicetest.Options, effects, delayed int, published ...outbox.ID) {
	c.Helper()
	r := servicetest.Run(c, c.store, c.bind, o)
	var got int
	must(c.T, c.db.QueryRow("SELECT count(*) FROM effect").Scan(&got))
	same := func(m outbox.Message, id outbox.ID) bool { return m.ID == id }
	if got != effects || r.Dead != 0 || r.Delayed != delayed ||
		!slices.EqualFunc(r.Published, published, same) {
		c.Fatalf("got %d effects and %+v, want %d effects, %d delayed and %v",
			got, r, effects, delayed, published)
	}
}

func TestServiceTestInjectsFaultsAndSkipsDelays(t *testing.T) {
	for _, engine := range []string{"stdlib", "mysql", "sqlite"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			c := newChain(t, engine)
			c.expect(servicetest.Options{Seed: 3}, 6, 0,
				c.post(), c.post(), c.post(), c.post(), c.post(), c.post())
			if c.calls <= 6 || c.starts == 1 {
				t.Errorf("got %d calls and %d starts, want repetitions", c.calls, c.starts)
			}

			c.jobDelay = 3 * day
			late := c.post(outbox.After(4 * day))
			holding, behind := c.post(outbox.After(day), outbox.HoldingKey()), c.post()
			c.expect(servicetest.Options{}, 6, 3)
			c.expect(servicetest.Options{Skip: 5 * day}, 8, 1, holding, behind, late)
		})
	}
}

func TestServiceTestEndsWhenAMessageHoldsItsKey(t *testing.T) {
	t.Parallel()
	c, held := newChain(t, "sqlite"), sqlite.ChargeCreatedV1{ChargeID: uuid.New()}
	var keys []string
	routes := map[string]inbox.Route[*sql.Tx]{
		"charge.created@1": func(_ context.Context, _ *sql.Tx, m *outbox.Message) error {
			keys = append(keys, m.Key)
			if m.Key == held.EventKey() {
				return outbox.Permanent(errors.New("refused"))
			}
			return nil
		},
	}
	other := outboxtest.Message(t, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
	messages := []*outbox.Message{outboxtest.Message(t, held), outboxtest.Message(t, held), other}

	r := servicetest.Run(t, c.store, func(store serviceStore) (s binding.Set) {
		s.AddConsumer("broken", "", true, inbox.New("broken", store, routes))
		return s
	}, servicetest.Options{Deliver: messages})
	if want := []string{held.EventKey(), other.Key}; r.Dead != 1 || !slices.Equal(keys, want) {
		t.Errorf("got %+v and calls for %v, want one dead message and calls for %v", r, keys, want)
	}
}

func TestServiceTestLetsASnoozeWaitForOtherWork(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		topic, key string
		want       []string
	}{
		"the same topic and key": {"payments", "booking 1", nil},
		"another topic":          {"bookings", "booking 1", []string{"awaited", "snoozing"}},
		"no key":                 {"payments", "", []string{"awaited", "snoozing"}},
	} {
		snoozing := outboxtest.Message(t, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
		awaited := outboxtest.Message(t, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
		snoozing.Topic, snoozing.Key, awaited.Topic, awaited.Key = "payments", c.key, c.topic, c.key

		// The awaited event snoozes once too, so that it comes up while the first is asleep.
		var applied []string
		hasSnoozed := false
		route := func(_ context.Context, _ *sql.Tx, m *outbox.Message) error {
			switch {
			case m.ID == snoozing.ID && len(applied) == 0:
				return inbox.Snooze(time.Hour)
			case m.ID == snoozing.ID:
				applied = append(applied, "snoozing")
			case !hasSnoozed:
				hasSnoozed = true
				return inbox.Snooze(time.Minute)
			default:
				applied = append(applied, "awaited")
			}
			return nil
		}

		store := newChain(t, "sqlite").store
		servicetest.Run(t, store, func(store serviceStore) (s binding.Set) {
			routes := map[string]inbox.Route[*sql.Tx]{"charge.created@1": route}
			s.AddConsumer("ledger", "", true, inbox.New("ledger", store, routes))
			return s
		}, servicetest.Options{Deliver: []*outbox.Message{snoozing, awaited}, Skip: 3 * time.Hour})
		if !slices.Equal(applied, c.want) {
			t.Errorf("%s: got %v, want %v", name, applied, c.want)
		}
	}
}

// stoppedTest records the failure that stops a test.
type stoppedTest struct {
	testing.TB
	text chan string
}

func (f stoppedTest) Fatalf(format string, args ...any) {
	f.text <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestServiceTestReportsWorkThatNeverSucceeds(t *testing.T) {
	t.Parallel()
	c, f := newChain(t, "sqlite"), stoppedTest{t, make(chan string, 1)}
	run := func(failure error) servicetest.Result {
		routes := map[string]inbox.Route[*sql.Tx]{
			"charge.created@1": func(context.Context, *sql.Tx, *outbox.Message) error {
				return failure
			},
		}
		m := outboxtest.Message(t, sqlite.ChargeCreatedV1{ChargeID: uuid.New()})
		return servicetest.Run(f, c.store, func(store serviceStore) (s binding.Set) {
			s.AddConsumer("broken", "", true, inbox.New("broken", store, routes))
			return s
		}, servicetest.Options{Deliver: []*outbox.Message{m}})
	}
	go func() {
		defer close(f.text)
		if r := run(outbox.Permanent(errors.New("refused"))); r.Dead != 1 {
			t.Errorf("got %+v, want one dead message", r)
		}
		run(errors.New("no stock"))
	}()
	if text := <-f.text; !strings.Contains(text, "consumer broken has failed 100 times") {
		t.Errorf("got the failure %q", text)
	}
}
