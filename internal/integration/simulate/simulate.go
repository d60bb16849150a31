// Package simulate runs whole services, with their default settings, in simulated time.
//
// A test runs in a [testing/synctest] bubble, whose clock advances only when every goroutine is
// blocked. Minutes therefore pass in a fraction of a second, and a busy machine cannot make a
// process miss a lease or a timeout. The stores are SQLite files that follow the same clock, and
// the transport is the local one or, after [World.UseKafka], Kafka's protocol on a virtual network.
//
// Three things limit what a test can do:
//
//   - Retry delays are random, and so is the order of goroutines. Assert a state that lasts, either
//     with package eventually or after [Pass] has covered the longest delay.
//   - A goroutine that waits for a mutex, a real socket or SQLite's busy handler stops the clock.
//     Never let time pass while holding a mutex, and write only through Store.Transact or
//     [Store.Exec], which wait for the write lock on the simulated clock. If a test hangs, look in
//     the goroutine dump for "sync.Mutex.Lock": that mutex should be a waits.Mutex.
//   - A handler's transaction holds SQLite's only write lock. Other replicas poll for that lock
//     every millisecond, which is slow to simulate, so put long work in a job: see [Store.Job].
package simulate

import (
	"context"
	"database/sql/driver"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/stores"
	"github.com/outboxgen/outboxgen/runtime/transport"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"modernc.org/sqlite"
)

// Generated stores read the time with unixepoch('subsec'), so this gives them the test's clock.
func init() {
	sqlite.MustRegisterScalarFunction("unixepoch", 1,
		func(*sqlite.FunctionContext, []driver.Value) (driver.Value, error) {
			return float64(time.Now().UnixMicro()) / 1e6, nil
		})
}

// World is one deployment of the payments fixture: its stores, its transport and its replicas.
// Call either [World.Single] or [World.Add] before starting a replica or running a command.
type World struct {
	*testing.T

	// Before, if set, runs at the start of every handler, which fails if Before returns an error.
	// The label names the work: "event KEY", "job N", "tick" or "request". Set Before only while no
	// replica runs.
	Before func(ctx context.Context, store, label string) error

	single    *Store
	transport func() transport.Transport

	mu   sync.Mutex
	list []stores.Location
}

// Test runs a test in a new world, in parallel with other tests. The clock starts at midnight UTC
// on 1 January 2000.
func Test(t *testing.T, test func(*World)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		test(&World{T: t, transport: func() transport.Transport {
			return outboxlocal.NewTransport(outboxlocal.TransportConfig{})
		}})
	})
}

// Pass advances the clock by d, and waits until the work that is then due has been done.
func Pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Sleep is slow work for a handler. It takes d, unless ctx ends first, and returns ctx's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// UseKafka starts a broker for the replicas and commands that follow. A test needs one to run the
// relay and a consumer in different replicas.
func (w *World) UseKafka() {
	w.Helper()
	network := new(kfake.VirtualNetwork)
	cluster, err := kfake.NewCluster(
		kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(network.Listen))
	w.Must(err)
	w.Cleanup(cluster.Close)
	options := []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.Dialer(network.DialContext)}
	w.transport = func() transport.Transport {
		return outboxkafka.NewTransport(options, outboxkafka.TransportConfig{Partitions: 2})
	}
}

// List adds entries to the list of stores, or replaces those with the same names.
func (w *World) List(all ...stores.Location) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range all {
		w.list = slices.DeleteFunc(w.list,
			func(old stores.Location) bool { return old.Name == l.Name })
		w.list = append(w.list, l)
	}
}

// Unlist removes an entry from the list of stores.
func (w *World) Unlist(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = slices.DeleteFunc(w.list, func(l stores.Location) bool { return l.Name == name })
}

func (w *World) listed(context.Context) ([]stores.Location, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.list), nil
}

// Must ends the test if err is not nil.
func (w *World) Must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// Want fails the test unless got and want print the same.
func (w *World) Want(name string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s: got %v, want %v", name, got, want)
	}
}

// Command runs an operator command in a process of its own, and ends the test unless the command
// exits with the given code.
func (w *World) Command(code int, line string, changes ...Change) Output {
	w.Helper()
	return w.command(w, code, line, changes)
}

// Interrupt runs an operator's command, and interrupts it after d as Ctrl-C does.
func (w *World) Interrupt(d time.Duration, line string) Output {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), d)
	defer cancel()
	return w.command(withContext{w, ctx}, operate.ExitFailed, line, nil)
}

// withContext replaces a test's context.
type withContext struct {
	testing.TB
	ctx context.Context
}

func (t withContext) Context() context.Context { return t.ctx }

func (w *World) command(t testing.TB, code int, line string, changes []Change) Output {
	w.Helper()
	config, closeStore := w.config(changes)
	defer closeStore()
	if config.Transport != nil {
		defer func() { w.Must(config.Transport.Close()) }()
	}
	text, got := servicetest.Try(t, operate.Config{Service: config}, line)
	if got != code {
		w.Fatalf("%s: got exit code %d, want %d:\n%s", line, got, code, text)
	}
	return w.output(text)
}

// Status runs the status command, which must succeed.
func (w *World) Status(flags ...string) Output {
	w.Helper()
	return w.Command(operate.ExitOK, "status "+strings.Join(flags, " "))
}

// Output is what a command or the console shows, with each run of spaces as one.
type Output struct {
	t    testing.TB
	Text string
}

var spaces = regexp.MustCompile(` +`)

func (w *World) output(text string) Output { return Output{w, spaces.ReplaceAllString(text, " ")} }

// Has fails the test unless the output matches every pattern, in which ^ and $ match at each line.
func (o Output) Has(patterns ...string) Output {
	o.t.Helper()
	return o.match(true, patterns)
}

// Lacks fails the test if the output matches any of the patterns.
func (o Output) Lacks(patterns ...string) Output {
	o.t.Helper()
	return o.match(false, patterns)
}

func (o Output) match(want bool, patterns []string) Output {
	o.t.Helper()
	for _, pattern := range patterns {
		if regexp.MustCompile("(?m)"+pattern).MatchString(o.Text) != want {
			o.t.Errorf("the output matches %q: got %v, want %v:\n%s", pattern, !want, want, o.Text)
		}
	}
	return o
}
