//go:build servers

package silence_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// item is a piece of work: an event, a job and a request, which have one effect each.
type item struct{ id, key uuid.UUID }

type effect struct {
	kind string
	id   uuid.UUID
}

var kinds = []string{"message", "job", "request"}

// keys is the number of keys among which the events are divided.
const keys = 12

// world is one service. Each of its roles has its own connections to the server that goes silent,
// as a process would, so that each role has to notice the silence by itself.
type world struct {
	*testing.T
	database database
	broker   broker
	connect  func() application // for a role or the endpoint
	silent   network            // that of the database or of the broker
	// maxAttempts has no attempt to spare. Work that uses one too many never has its effect.
	maxAttempts int
	jobs        jobs.Config

	producer, endpoint application // the producer does not use the network
	roles              []*servicetest.Task
	health             health.Monitor
	log                logBuffer

	working  context.Context // of the load and the requests
	stopWork func()
	workers  sync.WaitGroup

	held     item          // whose handlers wait for release
	entered  chan struct{} // gets a value from each of them
	released chan struct{}

	large     item // whose handlers call transfer
	transfers atomic.Int64

	mu    sync.Mutex
	items []item // all that were submitted
}

// withSilentDatabase returns a world in which the silence may cost no attempt.
func withSilentDatabase(t *testing.T, d database) *world {
	w := newWorld(t, d, onNATS(t), d.network, 1)
	w.connect = func() application { return d.connect(w, d.proxied) }
	return w
}

// withSilentBroker returns a world in which the silence may cost one attempt.
func withSilentBroker(t *testing.T, b broker) *world {
	w := newWorld(t, onPgx(t), b, b.network, 2)
	w.connect = func() application { return w.producer }
	return w
}

func newWorld(t *testing.T, d database, b broker, silent network, maxAttempts int) *world {
	w := &world{
		T: t, database: d, broker: b, silent: silent, maxAttempts: maxAttempts,
		held: newItem(0), entered: make(chan struct{}), released: make(chan struct{}),
		large: newItem(1), jobs: jobs.Config{Lease: *lease, MaxAttempts: 1},
	}
	w.health.Grace = defaultLease / 2 // the default is longer than the silence may last

	working, cancel := context.WithCancel(t.Context())
	w.working = working
	w.stopWork = func() {
		cancel()
		w.silent.cut()
		w.workers.Wait()
	}
	return w
}

func newItem(n int) item { return item{uuid.New(), uuid.UUID{0: byte(1 + n%keys)}} }

// closeAtEnd closes a pool when the test ends, without letting it wait for silent connections.
func (w *world) closeAtEnd(closePool func()) {
	w.Cleanup(func() {
		w.silent.cut()
		closePool()
	})
}

// start returns once every role has done some work.
func (w *world) start() {
	w.producer = w.database.connect(w, w.database.direct)
	w.endpoint = w.connect()
	for _, role := range []string{"consume", "relay", "work"} {
		a := w.connect()
		s, err := service.New(service.Config{
			Store: a.store, Handlers: a.handlers, Transport: w.broker.open(w.T),
			Roles: []string{role}, Logger: w.logger(role), Health: &w.health,
			Relay: outbox.Config{Lease: *lease, MaxAttempts: w.maxAttempts},
			Jobs:  w.jobs,
		})
		must(w.T, err)
		w.roles = append(w.roles, servicetest.Launch(w, s.Run))
	}
	w.Cleanup(func() {
		if w.Failed() {
			w.Logf("the service's log:\n%s", &w.log)
		}
	})
	w.await(w.submit(1))
}

// handle is the handler of every message, job and request.
func (w *world) handle(ctx context.Context, tx any, e effect) error {
	if e.id == w.held.id {
		select {
		case w.entered <- struct{}{}:
			<-w.released
		case <-w.released:
		}
	}
	if e.id == w.large.id {
		if err := w.transfer(ctx, tx, e.kind); err != nil {
			return err
		}
	}
	return record(ctx, tx, e)
}

// submit starts n new items.
func (w *world) submit(n int) (items []item) {
	for i := range n {
		items = append(items, newItem(i))
	}
	must(w.T, w.send(items...))
	return items
}

// send enqueues the items' events and jobs, and repeats their requests until they are answered.
func (w *world) send(items ...item) error {
	if err := w.producer.enqueue(w.Context(), items); err != nil {
		return err
	}
	for _, i := range items {
		w.workers.Go(func() {
			for w.endpoint.request(w.working, i) != nil && pause(w.working, time.Second) {
			}
		})
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.items = append(w.items, items...)
	return nil
}

func (w *world) submitted() []item {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.items)
}

// startLoad submits an item each second, until stopWork is called.
func (w *world) startLoad() {
	w.workers.Go(func() {
		for pause(w.working, time.Second) {
			if err := w.send(newItem(rand.IntN(keys))); err != nil {
				w.Error(err)
				return
			}
		}
	})
}

// silenceDuringHandlers silences the network while a message, a job and a request are running.
func (w *world) silenceDuringHandlers() {
	defer close(w.released)
	must(w.T, w.send(w.held))
	for range kinds {
		eventually.Receive(w, "a handler to start", w.entered)
	}
	w.silent.silence()
}

// effects returns how often each effect was committed.
func (w *world) effects() map[effect]int {
	rows, err := w.database.admin.QueryContext(w.Context(), "SELECT kind, id FROM effect")
	must(w.T, err)
	defer rows.Close()
	counts := map[effect]int{}
	for rows.Next() {
		var e effect
		must(w.T, rows.Scan(&e.kind, &e.id))
		counts[e]++
	}
	must(w.T, rows.Err())
	return counts
}

// unfinished returns the kinds of which some item has no effect yet.
func (w *world) unfinished(items []item) []string {
	effects := w.effects()
	return slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool {
		return !slices.ContainsFunc(items, func(i item) bool {
			return effects[effect{kind, i.id}] == 0
		})
	})
}

func (w *world) await(items []item) {
	w.Helper()
	eventually.Equal(w, "unfinished work", func() []string { return w.unfinished(items) },
		[]string{})
}

// measureResumption waits for the work so far, and for a new item of each key. It does so twice,
// because some work can slip through before a stall.
func (w *world) measureResumption() error {
	began := time.Now()
	first, err := w.finishRound(began)
	if err != nil {
		return err
	}
	if _, err := w.finishRound(began); err != nil {
		return err
	}

	w.Logf("resumed after %.0f s (the first round: messages %.0f s, jobs %.0f s, requests %.0f s)",
		time.Since(began).Seconds(), first["message"], first["job"], first["request"])
	return nil
}

// finishRound returns how many seconds after began the work of each kind was finished.
func (w *world) finishRound(began time.Time) (seconds map[string]float64, _ error) {
	w.submit(keys)
	items := w.submitted()
	seconds = map[string]float64{}
	for n := 1; ; n++ {
		unfinished := w.unfinished(items)
		for _, kind := range unfinished {
			seconds[kind] = time.Since(began).Seconds()
		}
		switch {
		case len(unfinished) == 0:
			return seconds, nil
		case time.Since(began) > *limit:
			return nil, fmt.Errorf("after %v, these have not resumed: %q", *limit, unfinished)
		case n%20 == 10:
			if err := w.checkStatus(); err != nil {
				return nil, err
			}
		}
		pause(w.Context(), 500*time.Millisecond)
	}
}

// measureShutdown allows a role to report that it could not record the last of its work.
func (w *world) measureShutdown() error {
	began := time.Now()
	for _, role := range w.roles {
		role.Cancel()
	}
	for _, role := range w.roles {
		if err := role.Wait(); err != nil {
			w.Logf("a role stopped with an error: %v", err)
		}
	}

	took := time.Since(began)
	w.Logf("stopped after %.0f s", took.Seconds())
	if took > *limit {
		return fmt.Errorf("the shutdown took %v, want at most %v", took, *limit)
	}
	return nil
}

// blame matches the texts in which status and the log hold a handler responsible.
var blame = regexp.MustCompile(
	`(?i).*(slow.handler|handlers are stuck|a handler ).*`)

// checkStatus examines what operators see while work waits.
func (w *world) checkStatus() error {
	config := operate.Config{Service: service.Config{
		Store: w.producer.store, Handlers: w.producer.handlers,
	}}
	status, _ := servicetest.Try(w, config, "status") // its code also reports problems
	if !strings.Contains(status, "recorder") {
		return fmt.Errorf("status does not list the consumer:\n%s", status)
	}
	if line := blame.FindString(status); line != "" {
		return fmt.Errorf("status blames a handler: %s", line)
	}
	return w.health.Check()
}

func (w *world) checkLog() error {
	if line := blame.FindString(w.log.String()); line != "" {
		return fmt.Errorf("the log blames a handler: %s", line)
	}
	return nil
}

func (w *world) checkEffects() (err error) {
	for e, n := range w.effects() {
		if n > 1 {
			err = errors.Join(err, fmt.Errorf("the %s %s had %d effects", e.kind, e.id, n))
		}
	}
	return err
}

func (w *world) logger(role string) *slog.Logger { return w.log.logger().With("role", role) }

// logBuffer collects the logs of several goroutines.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// pause reports whether the time has passed before ctx ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
