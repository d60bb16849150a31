//go:build servers

package handlers_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestKeysOfJobsBelongToTheirTenant(t *testing.T) {
	runTable(t, []row{
		{name: "a dead job holds only its tenant", kinds: "job", run: deadJobOfATenant},
		{name: "a job without a tenant is ordered with all", kinds: "job", run: jobOfAllTenants},
		{name: "jobs enqueued in bulk keep their tenant", kinds: "job", run: bulkJobsOfATenant},
		{name: "a shared key holds every tenant", kinds: "job", run: sharedJobKey},
		{name: "a job that was blocked for any tenant runs", kinds: "job", run: blockedByAnyTenant},
		{name: "another tenant does not separate twins", kinds: "job", run: twinsOfATenant},
		{name: "a replacement keeps the tenant's place", kinds: "job", run: replacedJobOfATenant},
	})
}

func TestProducersOfEqualKeysDoNotDeadlock(t *testing.T) {
	runTable(t, []row{
		{name: "beside consumers", kinds: "consumer", families: "mysql", run: contendingProducers},
		{name: "a wait is free", kinds: "consumer", families: "mysql", run: waitsForAKey},
	})
}

// move is a job with a key. One whose name starts with "bad" dies.
type move struct {
	Name string `json:"name"`
	kind *jobs.Type
}

func (s move) OutboxJob() jobs.Spec {
	return jobs.Spec{Type: cmp.Or(s.kind, &jobs.Type{}), Key: "42", Unique: []string{s.Name}}
}

// moves is a queue whose jobs all have one key.
type moves struct {
	*world
	kind *jobs.Type
	ran  []string
}

func newMoves(w *world) *moves {
	name := uuid.NewString()[:8]
	return &moves{world: w, kind: &jobs.Type{
		Name: name, Version: 1, Queue: name, Args: move{}, Keyed: true,
		Propagate: []string{"tenant"}, Scope: byTenant,
	}}
}

// add enqueues jobs, each of which is written as TENANT:NAME.
func (s *moves) add(all ...string) (last jobs.Ref) {
	for _, text := range all {
		tenant, name, _ := strings.Cut(text, ":")
		s.as(tenant, func(t tx) (err error) {
			last, err = jobs.Enqueue(t, s.jobs, t.raw, move{name, s.kind})
			return err
		})
	}
	return last
}

// wantRun runs the jobs that may start, and compares their names.
func (s *moves) wantRun(want string) {
	s.Helper()
	s.ran = nil
	run := func(_ context.Context, _ any, _ jobs.Info, args jobs.Args) (any, error) {
		name := args.(move).Name
		if s.ran = append(s.ran, name); strings.HasPrefix(name, "bad") {
			return nil, outbox.Permanent(errRefused)
		}
		return nil, nil
	}
	routes := []jobs.Route{{Type: s.kind, RunTx: run}}
	jobstest.Drain(s.T, s.jobs, jobs.Queue{Name: s.kind.Queue, Workers: 1, Routes: routes})
	s.want("the jobs that ran", strings.Join(s.ran, " "), want)
}

func (s *moves) discard(dead jobs.Ref) {
	_, err := jobs.OperatorOf(s.jobs).Discard(s.Context(), dead.ID)
	must(s.T, err)
}

func deadJobOfATenant(w *world) {
	s := newMoves(w)
	north := s.add("north:bad")
	s.add("north:n1", "north:n2")
	s.wantRun("bad")
	s.add("south:s1", "south:s2", "south:s3")
	s.wantRun("s1 s2 s3")

	south := s.add("south:bad")
	s.add("south:s4")
	s.wantRun("bad")
	s.discard(south)
	s.wantRun("s4")
	s.discard(north)
	s.wantRun("n1 n2")
}

func jobOfAllTenants(w *world) {
	s := newMoves(w)
	dead := s.add(":bad")
	north := s.add("north:bad2")
	s.add("north:n", "south:s1", ":all", "south:s2")
	s.wantRun("bad")
	s.discard(dead)
	s.wantRun("bad2 s1")
	s.discard(north)
	s.wantRun("n all s2")
}

func bulkJobsOfATenant(w *world) {
	s := newMoves(w)
	addMany := func(tenant, first, second string) {
		w.as(tenant, func(t tx) error {
			_, err := jobs.EnqueueMany(t, w.jobs, t.raw, []move{{first, s.kind}, {second, s.kind}})
			return err
		})
	}

	addMany("north", "bad", "n")
	s.wantRun("bad")
	addMany("south", "s1", "s2")
	s.wantRun("s1 s2")
}

func sharedJobKey(w *world) {
	s := newMoves(w)
	s.kind.SharedKey = true
	dead := s.add("north:bad")
	s.add("south:s", "north:n")
	s.wantRun("bad")
	s.discard(dead)
	s.wantRun("s n")
}

// blockedByAnyTenant has a job that a runner of release 0.9 has blocked behind another tenant's.
func blockedByAnyTenant(w *world) {
	s := newMoves(w)
	s.add("north:n", "south:s")
	w.exec("UPDATE job SET state = 'blocked' WHERE key_tenant = 'south' AND " +
		"queue = '" + s.kind.Queue + "'")
	s.wantRun("n s")
}

func twinsOfATenant(w *world) {
	s := newMoves(w)
	s.kind.Unique = "pending"
	s.add("north:grant", "south:revoke")
	w.want("a duplicate behind another tenant's job", s.add("north:grant").Duplicate, true)
	w.want("a duplicate behind its own tenant's job",
		s.add("north:revoke", "north:grant").Duplicate, false)
}

func replacedJobOfATenant(w *world) {
	s := newMoves(w)
	s.add("north:bad")
	old := s.add("south:old")
	w.as("", func(t tx) error {
		_, err := jobs.ReplaceTx(t, w.jobs, t.raw, jobs.ByID(old.ID), move{"new", s.kind})
		return err
	})
	s.wantRun("bad new")
}

// contendingProducers has producers that would not deadlock without the outbox, and consumers that
// enqueue for the same keys.
func contendingProducers(w *world) {
	const writers, transactions = 4, 15
	s := newMoves(w)
	var fresh atomic.Int32
	event := func(key int) handler {
		return func(t tx) error { return w.emitFor(t, uuid.UUID{byte(key), byte(key >> 8)}, 1) }
	}
	job := func(t tx) error {
		_, err := jobs.Enqueue(t, w.jobs, t.raw, move{"job", s.kind})
		return err
	}
	producers := map[string]func() []handler{
		"transfers": func() []handler { return []handler{event(1), event(2)} },
		"five keys": func() []handler {
			return []handler{event(1), event(2), event(3), event(4), event(5)}
		},
		"an event and a job": func() []handler { return []handler{event(1), job} },
		"around an update": func() []handler {
			return []handler{event(1), job, sends(lockFirst)}
		},
		"rollbacks of new keys": func() []handler {
			return []handler{event(100 + int(fresh.Add(1))/writers)}
		},
	}

	shuffled := func(r *rand.Rand, all []handler) handler {
		r.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
		return func(t tx) (err error) {
			for _, h := range all {
				err = cmp.Or(err, h(t))
			}
			return err
		}
	}
	var calls atomic.Int32
	consumer := w.consuming("contender", inbox.Config{}, func(t tx, m *outbox.Message) error {
		calls.Add(1)
		return shuffled(rand.New(rand.NewPCG(2, uint64(m.ID[15]))), producers["five keys"]())(t)
	})
	ways := []func(context.Context, handler) error{w.atomically}
	if w.driver != "mysql" { // the pool is watched
		ways = append(ways, w.inOwnTransaction)
	}

	for name, producer := range producers {
		var all sync.WaitGroup
		for writer := range writers {
			all.Go(func() {
				r := rand.New(rand.NewPCG(1, uint64(writer)))
				for n := range transactions {
					write, want := shuffled(r, producer()), error(nil)
					if strings.HasPrefix(name, "rollbacks") && r.IntN(4) == 0 {
						want = errRefused
					}
					err := ways[n%len(ways)](w.Context(),
						func(t tx) error { return cmp.Or(write(t), want) })
					if !errors.Is(err, want) {
						w.Errorf("%s: %v", name, err)
					}
				}
			})
		}
		all.Go(func() {
			for range transactions {
				m := &outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
				w.want("outcome", w.outcomeOf(consumer.Handle(w.Context(), m)), done)
			}
		})
		all.Wait()
	}
	w.want("the handler's calls", int(calls.Load()), len(producers)*transactions)
	w.want("placeholders", w.count("outbox WHERE type = 'placeholder'")+
		w.count("job WHERE queue = ''"), 0)
}

// waitsForAKey has a handler with one attempt, whose key an open transaction has locked.
func waitsForAKey(w *world) {
	key := uuid.UUID{7}
	must(w.T, w.atomically(w.Context(), func(t tx) error { return w.emitFor(t, key, 1) }))
	locker, err := w.db.BeginTx(w.Context(), nil)
	must(w.T, err)
	defer func() { _ = locker.Rollback() }()
	_, err = locker.ExecContext(w.Context(), "UPDATE outbox_key SET used_at = used_at + 1")
	must(w.T, err)

	m := &outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
	first := "SET innodb_lock_wait_timeout = 1"
	consumer := w.consuming("waiter", inbox.Config{MaxAttempts: 1},
		func(t tx, _ *outbox.Message) error { return cmp.Or(t.exec(first), w.emitFor(t, key, 2)) })
	w.want("after the server's timeout", w.outcomeOf(consumer.Handle(w.Context(), m)), retried)

	first = "DO 0"
	ctx := &endable{
		Context: context.Background(), reason: context.DeadlineExceeded, done: make(chan struct{}),
	}
	result := make(chan outcome, 1)
	go func() { result <- w.outcomeOf(consumer.Handle(ctx, m)) }()
	const waiting = "information_schema.processlist WHERE db = DATABASE() " +
		"AND id <> CONNECTION_ID() AND info LIKE '%outbox_key%'"
	eventually.Equal(w.T, "statements that wait", func() int { return w.count(waiting) }, 1)
	ctx.end()
	w.want("after the handler's timeout", <-result, retried)

	must(w.T, locker.Rollback())
	eventually.Equal(w.T, "outcome",
		func() outcome { return w.outcomeOf(consumer.Handle(w.Context(), m)) }, done)
}
