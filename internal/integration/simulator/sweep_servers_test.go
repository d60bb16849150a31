//go:build servers

package simulator

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// TestSweepOnServers is TestSweep for PostgreSQL and MySQL, whose stories run in real time. It
// fails the calls that pass through an engine's own code, and checks that the stories reach each
// of the engine's queries.
func TestSweepOnServers(t *testing.T) {
	shared := new(load)
	var engines sync.WaitGroup
	defer engines.Wait()
	for _, family := range []string{"postgresql", "mysql"} {
		engines.Go(func() {
			t.Run(family, func(t *testing.T) {
				s := &serverSweep{
					databases: databases{test: t}, load: shared,
					slots: make(chan struct{}, runsPerServer),
				}
				s.run(t, family)
			})
		})
	}
}

// serverSweep is the sweep of one engine.
type serverSweep struct {
	databases databases
	load      *load
	slots     chan struct{}
	known     uniqueCalls // each after its scope
	queries   sync.Map    // the names of the generated queries that stories have made

	runs, hits atomic.Int64
}

// telling is a story on a server.
type telling struct {
	server sweptServer
	story  story

	isRecorded bool
	calls      []string // to fail
}

func (tl *telling) name() string { return tl.server.name + "/" + tl.story.name }

func (s *serverSweep) run(t *testing.T, family string) {
	var tellings []*telling
	for _, server := range sweptServers {
		for _, story := range serverStories {
			if server.family() == family && server.tells(story) {
				tellings = append(tellings, &telling{server: server, story: story})
			}
		}
	}

	s.record(t, tellings)
	if t.Failed() {
		t.Fatal("a story fails although none of its calls does")
	}
	for _, tl := range tellings {
		// The sweep on SQLite covers the calls to the broker.
		tl.calls = slices.DeleteFunc(tl.calls, brokerCall.MatchString)
		tl.calls = s.known.of(tl.server.scope()+tl.story.scope(), tl.story.callsToFail(tl.calls))
	}
	t.Run("queries", func(t *testing.T) { s.checkQueries(t, tellings) })

	var running sync.WaitGroup
	for _, tl := range tellings {
		for _, call := range tl.calls {
			s.start(t, &running, tl.name()+"/"+call, func(t *testing.T) { s.sweep(t, tl, call) })
		}
	}
	running.Wait()

	t.Logf("%d of %d runs made their calls", s.hits.Load(), s.runs.Load())
	if s.runs.Load() >= 100 && 2*s.hits.Load() < s.runs.Load() {
		t.Error("the names of the calls do not recur")
	}
}

// start runs a subtest as soon as a slot is free.
func (s *serverSweep) start(t *testing.T, all *sync.WaitGroup, name string, f func(*testing.T)) {
	s.slots <- struct{}{}
	all.Go(func() {
		defer func() { <-s.slots }()
		t.Run(name, f)
	})
}

// record runs each story without a failure, and adds the names of its calls to it.
func (s *serverSweep) record(t *testing.T, tellings []*telling) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, tl := range tellings {
		s.start(t, &running, tl.name()+"/healthy", func(t *testing.T) {
			in := &injector{records: true}
			w := s.tell(t, tl, in)
			tl.isRecorded, tl.calls = true, in.recorded()
			for query := range w.queries.Range {
				s.queries.Store(query, nil)
			}
		})
	}
}

func (s *serverSweep) tell(t *testing.T, tl *telling, in *injector) *trial {
	s.load.admit()
	return tell(t, s.databases.engine(tl.server, s.load), false, tl.story, in)
}

// sweep fails a call. If a refusal leads to unknown calls on its connection, each of those is
// refused too in a further run.
func (s *serverSweep) sweep(t *testing.T, tl *telling, call string) {
	following := s.fail(t, tl, call)
	if tl.story.fillsDisk { // the other stories cover second failures
		return
	}
	following = slices.DeleteFunc(following,
		func(next string) bool { return !strings.HasSuffix(next, refused) })
	for _, next := range s.known.add(tl.server.scope(), following) {
		t.Run(next, func(t *testing.T) { s.fail(t, tl, call, next) })
	}
}

// fail runs a story in which some calls fail, and returns the calls that followed.
//
// Timing decides whether a run makes a call, so a run that did not is repeated. A refusal without a
// report is an error only if several runs in a row make the call and none reports it. That leaves
// out the calls that are made by chance, so that a missing entry in silentOnServers does not fail a
// rare sweep.
func (s *serverSweep) fail(t *testing.T, tl *telling, targets ...string) (following []string) {
	const maxMisses, maxSilences = 2, 5
	s.runs.Add(1)
	misses, silences := 0, 0
	for misses < maxMisses {
		in := &injector{targets: targets, records: len(targets) == 1, exceptions: silentOnServers}
		// The subtest has no name, so that -run selects it. It closes the run's connections.
		if !t.Run("", func(t *testing.T) { s.tell(t, tl, in) }) {
			return nil
		}

		switch {
		case len(in.failures()) < len(targets):
			misses++
		case !strings.HasSuffix(targets[0], refused) || !in.isSilent():
			s.hits.Add(1)
			return in.recorded()
		case misses > 0:
			s.hits.Add(1)
			return nil
		case silences == maxSilences-1:
			t.Errorf("no log or error reports the failure; if that is safe, say why in "+
				"silentOnServers: %s", in.failures()[0])
			return nil
		default:
			silences++
		}
	}
	t.Log("no run made its calls")
	return nil
}

// checkQueries checks that the stories make each generated query that has no exception.
func (s *serverSweep) checkQueries(t *testing.T, tellings []*telling) {
	if slices.ContainsFunc(tellings, func(tl *telling) bool { return !tl.isRecorded }) {
		t.Log("-run has left out some stories")
		return
	}

	queries := map[string]string{}
	for _, tl := range tellings {
		maps.Copy(queries, queriesOf(t, tl.server.fixtureOf(tl.story)))
	}
	missing := func() []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(queries)), func(name string) bool {
			_, isMade := s.queries.Load(name)
			return isMade || isUnsweptOnServers(name)
		})
	}
	// Timing decides whether a run makes some queries, such as those of a batch.
	for try := 0; try < 3 && len(missing()) > 0; try++ {
		var again []*telling
		for _, tl := range tellings {
			again = append(again, &telling{server: tl.server, story: tl.story})
		}
		s.record(t, again)
	}
	if names := missing(); len(names) > 0 {
		t.Errorf("no story makes these queries; extend one, or give the reason in "+
			"unsweptOnServers: %s", names)
	}
}
