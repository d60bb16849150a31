package jobs_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var modelSeeds = flag.Uint64("seeds", 1, "the number of seeds for TestModel")

// TestModel applies a seeded mix of operations from two releases, and checks that all requested
// work is done, that none is done twice, and that keys, delays and the limit hold.
func TestModel(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		for seed := range *modelSeeds {
			t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
				m := newModel(newWorld(t, engine), seed)
				for round := 0; round < 4 && !t.Failed(); round++ {
					for range 30 {
						m.step()
					}
					m.settle()
				}
			})
		}
	})
}

// modelJob is unique by Kind and By, which is also its key if it has one.
type modelJob struct {
	Kind  string `json:"kind"`
	By    string `json:"by"`
	N     int64  `json:"n"`
	Fails bool   `json:"fails"` // until it is replayed
	Chain bool   `json:"chain"` // it enqueues a successor, numbered -N
}

var modelKinds = map[string]jobs.Type{
	"pending":    {Unique: "pending"},
	"unfinished": {Unique: "unfinished"},
	"period":     {Unique: "period", UniquePeriod: 1_000_000 * time.Hour},
	"grant":      {Unique: "pending", Keyed: true},
	"revoke":     {Unique: "unfinished", Keyed: true},
	"pay":        {Unique: "unfinished"},
}

func (a modelJob) OutboxJob() jobs.Spec {
	t := modelKinds[a.Kind]
	t.Name, t.Version, t.Queue, t.Args = a.Kind, 1, "q", modelJob{}
	s := jobs.Spec{Type: &t, Unique: []string{a.By}}
	if t.Keyed {
		s.Key = a.By
	}
	return s
}

func (a modelJob) value() string { return a.Kind + " " + a.By }
func (a modelJob) key() string   { return a.OutboxJob().Key }

const modelLimit = 3

type model struct {
	*world
	rand     *rand.Rand
	n        int64
	endpoint http.Handler
	requests []*modelRequest
	accepted map[int64]bool // the requests that have a job

	mu                sync.Mutex
	needed            map[string]int64  // by value: a request that no run has followed yet
	banned            map[int64]string  // why a job must not run
	delayed           map[int64]bool    // until the next settle
	failed, succeeded map[int64]bool    // by job
	done              map[string]bool   // the windows whose work is done
	wanted, applied   map[string]string // by key: the last kind that was enqueued, and that ran
}

func newModel(w *world, seed uint64) *model {
	m := &model{
		world: w, rand: rand.New(rand.NewPCG(seed, 0)), needed: map[string]int64{},
		banned: map[int64]string{}, delayed: map[int64]bool{}, failed: map[int64]bool{},
		succeeded: map[int64]bool{}, done: map[string]bool{},
		wanted: map[string]string{}, applied: map[string]string{}, accepted: map[int64]bool{},
	}
	m.endpoint = m.newEndpoint()
	return m
}

func (m *model) oneIn(n int) bool { return m.rand.IntN(n) == 0 }

func (m *model) release() (_ jobs.Store, current bool) {
	if m.oneIn(4) {
		return previous(m.store), false
	}
	return m.store, true
}

func (m *model) step() {
	switch n := m.rand.IntN(20); {
	case n < 11:
		m.add()
	case n < 14:
		m.drain(m.release())
	case n < 17:
		m.cancelOrReplay()
	default:
		m.request()
	}
}

// add enqueues a job. Runners may work, or a twin may commit, while its transaction is open.
func (m *model) add() {
	m.n += 2
	kinds := []string{"pending", "unfinished", "period", "grant", "revoke", "grant", "revoke"}
	a := modelJob{
		Kind: kinds[m.rand.IntN(len(kinds))], By: fmt.Sprint(m.rand.IntN(2)), N: m.n - 1,
		Fails: m.oneIn(4),
	}
	if a.Chain = a.Kind == "unfinished" && m.oneIn(3); a.Kind == "period" {
		a.By = fmt.Sprint(m.n / 40)
	}
	var delay time.Duration
	if m.oneIn(8) {
		delay, m.delayed[a.N] = time.Hour, true
	}
	store, current := m.release()
	commits, overlap := !m.oneIn(8), m.rand.IntN(10)
	errRollBack := errors.New("rolled back")
	err := m.transact(m.t.Context(), func(tx any) error {
		ref, err := jobs.Enqueue(m.t.Context(), store, tx, a, jobs.After(delay))
		m.must(err)
		m.t.Logf("enqueue %+v: current %v, commits %v, duplicate %v", a, current, commits,
			ref.Duplicate)
		pending := modelKinds[a.Kind].Unique == "pending"
		if ref.Duplicate && !pending {
			m.banned[a.N] = "was reported as a duplicate"
		}
		if delete(m.wanted, a.key()); commits && (current || !ref.Duplicate) {
			if m.need(a); pending || !ref.Duplicate {
				defer m.need(a) // a run before the commit does not count
			}
		}
		if current && !m.store.JobStore().SingleWriter() {
			if overlap < 2 {
				m.drain(m.store, ref.Duplicate)
			} else if overlap == 2 {
				m.addTwin(modelJob{Kind: a.Kind, By: a.By, N: m.n})
			}
		}
		if !commits {
			m.banned[a.N] = "was rolled back"
			return errRollBack
		}
		return nil
	})
	if err != errRollBack {
		m.must(err)
	}
}

func (m *model) addTwin(a modelJob) {
	ctx, cancel := context.WithTimeout(m.t.Context(), eventually.Patience)
	defer cancel()
	m.want("an enqueue beside an open twin", m.transact(ctx, func(tx any) error {
		_, err := jobs.Enqueue(ctx, m.store, tx, a)
		return err
	}), nil)
	m.need(a)
}

func (m *model) need(a modelJob) {
	if !m.done[a.value()] {
		m.needed[a.value()] = a.N
	}
	if a.key() != "" {
		m.wanted[a.key()] = a.Kind
	}
}

func (m *model) stored() (all []jobs.Status, args []modelJob) {
	for s, err := range jobs.List(m.t.Context(), m.store, jobs.Filter{Payloads: true}) {
		if m.must(err); s.State != jobs.StateDone { // a done job may have lost its arguments
			a, err := modelJob{}.OutboxJob().Type.Decode(s.Args)
			m.must(err)
			all, args = append(all, s), append(args, a.(modelJob))
		}
	}
	return all, args
}

func (m *model) cancelOrReplay() {
	all, args := m.stored()
	if len(all) == 0 {
		return
	}
	i := m.rand.IntN(len(all))
	m.t.Logf("cancel or replay %+v, which is %s", args[i], all[i].State)
	if delete(m.wanted, args[i].key()); all[i].State == jobs.StateDead {
		n, err := jobs.Replay(m.t.Context(), m.store, all[i].ID)
		if m.must(err); n == 1 {
			delete(m.banned, args[i].N)
			m.needed[args[i].value()] = args[i].N
		}
		return
	}
	store, current := m.release()
	_, err := jobs.Cancel(m.t.Context(), store, all[i].ID)
	if m.must(err); !current { // which forgets the due time
		delete(m.delayed, args[i].N)
	}
	m.banned[args[i].N] = "was cancelled"
	delete(m.needed, args[i].value())
}

// modelRun is the state of one drain.
type modelRun struct {
	*model
	old    bool             // the previous release, which does not merge standbys
	last   map[string]int64 // by key
	values map[string]bool  // that have succeeded
}

// drain runs the due jobs. If complete is set, none may be left unless it waits for its key.
func (m *model) drain(store jobs.Store, complete bool) {
	m.t.Logf("drain on %T", store)
	run := &modelRun{model: m, last: map[string]int64{}, values: map[string]bool{}}
	run.old = store.JobStore().Editor() == nil
	q := jobs.Queue{Name: "q", Limit: modelLimit}
	for kind := range modelKinds {
		q.Routes = append(q.Routes,
			jobs.Route{Type: modelJob{Kind: kind}.OutboxJob().Type, Run: run.handle})
	}
	r, err := jobs.NewRunner(store, jobs.Config{Logger: slog.New(slog.DiscardHandler)}, q)
	m.must(err)
	ctx, cancel := context.WithTimeout(m.t.Context(), eventually.Patience)
	defer cancel()
	_, err = r.RunOnce(ctx)
	m.must(err)
	backlog, err := jobs.Count(ctx, m.store, 0)
	m.must(err)
	for _, b := range backlog {
		if complete && b.Ready+b.Running > 0 {
			m.t.Errorf("progress: due jobs are left: %+v", b)
		}
	}
}

func (r *modelRun) handle(ctx context.Context, job *jobs.Attempt, args jobs.Args) error {
	a := args.(modelJob)
	fails := r.start(a)
	return job.Complete(ctx, func(tx any) (_ any, err error) {
		if fails {
			return nil, outbox.Permanent(errors.New("failed"))
		}
		if a.Chain {
			_, err = jobs.Enqueue(ctx, r.store, tx, modelJob{Kind: a.Kind, By: a.By, N: -a.N})
		}
		return a, err
	})
}

// start checks that a job may run now, and reports whether it is to fail.
func (r *modelRun) start(a modelJob) (fails bool) {
	running, err := r.integers(r.t.Context(), "SELECT seq FROM job WHERE state = 'running'")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.t.Logf("run %+v", a)
	check := func(bad bool, problem string) {
		if bad {
			r.t.Errorf("safety: %+v ran, although it %s", a, problem)
		}
	}
	check(err != nil || len(running) > modelLimit, "exceeds the limit")
	check(r.banned[a.N] != "", r.banned[a.N])
	check(r.delayed[a.N], "is not due")
	check(r.succeeded[a.N] || r.done[a.value()], "had been done")
	check(!r.old && a.key() == "" && a.N > 0 && r.values[a.value()], "was unfinished beside a twin")
	check(a.key() != "" && a.N < r.last[a.key()], "was overtaken in its key")
	r.last[a.key()], r.applied[a.key()] = a.N, a.Kind
	delete(r.needed, a.value())
	if a.Fails && !r.failed[a.N] {
		r.failed[a.N] = true
		return true
	}
	r.succeeded[a.N], r.values[a.value()], r.done[a.value()] = true, true, a.Kind == "period"
	if a.Chain {
		r.needed[a.value()] = -a.N
	}
	return false
}

// settle ends all delays, and checks that the requested work gets done.
func (m *model) settle() {
	clear(m.delayed)
	m.drain(m.store, true)
	jobstest.MakeDue(m.t, m.store)
	m.drain(m.store, true)
	m.want("progress: work that was dropped", m.needed, map[string]int64{})
	for key, kind := range m.wanted {
		m.want("the last job of key "+key, m.applied[key], kind)
	}
	left, err := m.integers(m.t.Context(),
		"SELECT seq FROM job WHERE state NOT IN ('done', 'dead')")
	m.want("progress: unfinished jobs", []any{left, err}, []any{[]int64{}, nil})
}
