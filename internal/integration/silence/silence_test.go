//go:build servers

// Package silence tests that work resumes when the open connections to a server stop answering
// while new ones work, as when a machine vanishes or a gateway forgets its connections.
//
// Each driver and transport has a row, and each database driver also has one with a slow link. By
// default, the tests only wait for the work, because the machine may be busy. On an idle machine,
// add -limit 1m to check the promise that work resumes within a minute. Package simulate checks
// that promise for Kafka on every run.
package silence_test

import (
	"errors"
	"flag"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/waiting"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

func TestMain(m *testing.M) { waiting.Main(m) }

const defaultLease = 30 * time.Second

var (
	lease = flag.Duration("lease", defaultLease, "the lease of relays and job runners")
	// The default only detects a hang, so that a busy machine fails no row. On an idle machine,
	// -limit 1m checks the promise of two leases.
	limit = flag.Duration("limit", eventually.Patience, "the time to resume work or to stop")
)

// drivers and transports are the rows of the table. The transports have their packages' names.
var (
	drivers = map[string]func(*testing.T) database{
		"pgx": onPgx, "database-sql": onDatabaseSQL, "mysql": onMySQL,
	}
	transports = map[string]func(*testing.T) broker{
		"kafka": onKafka, "nats": onNATS, "pubsub": onPubSub, "rabbitmq": onRabbitMQ,
		"redis": onRedis, "sqs": onSQS, "webhook": onWebhooks,
	}
)

func TestEveryTransportWithAConnectionHasARow(t *testing.T) {
	entries, err := os.ReadDir("../../../runtime/publish")
	must(t, err)
	var want []string
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != "local" {
			want = append(want, entry.Name())
		}
	}
	if got := slices.Sorted(maps.Keys(transports)); !slices.Equal(got, want) {
		t.Errorf("got rows for %q, want %q", got, want)
	}
}

// TestWorkResumesWhenAServerGoesSilent logs the times of each row with -v. The rows spend their
// time waiting, so they all run at once, whatever the flag -parallel says.
func TestWorkResumesWhenAServerGoesSilent(t *testing.T) {
	t.Parallel()
	all := rows()
	var running, starting sync.WaitGroup
	defer running.Wait()
	starting.Add(len(all))

	for _, r := range all {
		started := sync.OnceFunc(starting.Done)
		running.Go(func() {
			defer started() // also if the row is not selected, or fails to start
			t.Run(r.name, func(t *testing.T) {
				w := r.start(t)

				// Starting the other rows' servers would take the processors from this row.
				started()
				starting.Wait()
				r.run(w)
			})
		})
	}
}

type row struct {
	name  string
	open  func(*testing.T) *world
	story func(*world) error
}

// start returns a new world whose service is running.
func (r row) start(t *testing.T) *world {
	w := r.open(t)
	// This clean-up must be the last to be registered, so that it runs before the pools are closed.
	defer t.Cleanup(w.stopWork)
	w.start()
	return w
}

// run runs the story in a world that has started. The servers of all rows can take minutes to
// start, which must not count against the time that eventually.Unstalled allows.
func (r row) run(first *world) {
	unused := first
	eventually.Unstalled(first.T, nil, func() error {
		w := unused
		if w == nil {
			w = r.start(first.T)
		}
		unused = nil

		defer w.stopWork()
		return r.story(w)
	})
}

func rows() (all []row) {
	add := func(name string, open func(*testing.T) *world) {
		all = append(all,
			row{name + "/busy", open, func(w *world) error { return w.story(true) }},
			row{name + "/idle", open, func(w *world) error { return w.story(false) }})
	}
	for name, open := range drivers {
		add(name, func(t *testing.T) *world { return withSilentDatabase(t, open(t)) })
		openSlow := func(t *testing.T) *world { return withSlowDatabase(t, open(t)) }
		all = append(all, row{name + "/slow", openSlow, (*world).slowLinkStory})
	}
	for name, open := range transports {
		add(name, func(t *testing.T) *world { return withSilentBroker(t, open(t)) })
	}
	return all
}

// story silences the network under a running service, and then again at the service's shutdown.
func (w *world) story(isBusy bool) error {
	w.await(w.submit(burst))

	if isBusy {
		w.startLoad()
		w.silenceDuringHandlers()
	} else {
		pause(w.Context(), quietTime)
		w.silent.silence()
	}
	resumption := w.measureResumption()

	w.silent.silence()
	return errors.Join(resumption, w.measureShutdown(), w.checkEffects(), w.checkLog())
}

const (
	// burst is enough work at once to leave the pools with idle connections.
	burst = 2 * keys
	// quietTime lets the last acknowledgements pass, so that the service is idle.
	quietTime = 2 * time.Second
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
