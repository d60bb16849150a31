//go:build unix && servers

package jobs_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/leaks"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

const envURL, envMode = "JOBS_TEST_URL", "JOBS_TEST_MODE"

// quick has the default lease, which a stalled process does not miss. Tests call expireLeases
// instead of waiting for it.
var quick = jobs.Config{
	PollInterval: 50 * time.Millisecond, MaxRetryDelay: 10 * time.Millisecond,
	DrainTimeout: 100 * time.Millisecond,
}

// expireLeases ends the leases of all running jobs, whose workers must have ended.
func (w *world) expireLeases() {
	w.t.Helper()
	hour := "3600000000"
	if _, ok := w.store.(*events.Store); ok {
		hour = "interval '1 hour'"
	}
	w.must(w.transact(w.t.Context(), func(tx any) error {
		return execIn(w.t.Context(), tx,
			"UPDATE job SET available_at = available_at - "+hour+" WHERE state = 'running'")
	}))
}

func TestMain(m *testing.M) {
	if url := os.Getenv(envURL); url != "" {
		workerProcess(url, os.Getenv(envMode))
	}
	leaks.Main(m)
}

// workerProcess runs the work command until it is stopped or its parent exits. In the modes "hang"
// and "freeze", handlers wait for the end of their context.
func workerProcess(url, mode string) {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	w, _, err := connect(url)
	if err != nil {
		panic(err)
	}
	q := w.declaredChores(func(ctx context.Context, tx any, n int64) (err error) {
		if mode != "" && tx != nil {
			err = write(ctx, tx, n)
		}
		fmt.Println("started")
		switch {
		case n < 0:
			os.Exit(3)
		case mode != "":
			<-ctx.Done()
		}
		return err
	})
	q.Limit = 6
	config := quick
	if mode == "freeze" {
		// A thawed worker notices its loss at its next renewal. Missing a renewal does no harm in
		// that test, since the worker is meant to lose the job.
		config.Lease = 3 * time.Second
	}
	program := w.program(q)
	program.Service.Jobs = config
	operate.Main(program)
}

type process struct {
	*exec.Cmd
	w     *world
	lines *bufio.Scanner
}

func (w *world) spawn(mode string) process {
	ctx, cancel := context.WithTimeout(w.t.Context(), eventually.Patience)
	cmd := exec.CommandContext(ctx, os.Args[0], "work", "chores")
	cmd.Env = append(os.Environ(), envURL+"="+w.url, envMode+"="+mode)
	_, err := cmd.StdinPipe()
	w.must(err)
	out, err := cmd.StdoutPipe()
	w.must(err)
	cmd.Stderr = cmd.Stdout
	w.must(cmd.Start())
	w.t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	return process{cmd, w, bufio.NewScanner(out)}
}

func (p process) await(text string) {
	p.w.t.Helper()
	for p.lines.Scan() {
		if strings.Contains(p.lines.Text(), text) {
			return
		}
		p.w.t.Log(p.lines.Text())
	}
	p.w.t.Fatalf("the process ended without printing %q", text)
}

func (p process) signal(s syscall.Signal) { p.w.must(p.Process.Signal(s)) }

func TestKilledWorkersWriteEachEffectOnce(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		var want []int64
		for round := range 3 {
			var batch []jobs.Args
			for range 100 {
				n := int64(len(want))
				want, batch = append(want, n), append(batch, events.ChoreWriteV1{N: n})
			}
			w.enqueue(batch...)
			p := w.spawn("")
			for range 1 + 17*round {
				p.await("started")
			}
			p.signal(syscall.SIGKILL)
			_ = p.Wait()
			w.expireLeases()
		}
		w.spawn("")
		w.spawn("")
		w.await("SELECT seq FROM job")
		w.await("SELECT n FROM effect ORDER BY n", want...)
	})
}

func TestFrozenWorkerLosesItsJobAndItsLocks(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		w.exec("CREATE UNIQUE INDEX once ON effect (n)") // the successor waits for the frozen row

		if engine == "sqlite" { // nothing can take the write lock from a frozen process
			w.enqueue(events.ChoreCallV1{N: 1})
		} else {
			w.enqueue(events.ChoreWriteV1{N: 1})
		}
		p := w.spawn("freeze")
		p.await("started")
		w.must(w.transact(t.Context(), func(any) error {
			p.signal(syscall.SIGSTOP)
			_, err := syscall.Wait4(p.Process.Pid, nil, syscall.WUNTRACED, nil)
			return err
		}))
		w.start(quick, w.declaredChores(nil))
		w.await("SELECT seq FROM job")
		p.signal(syscall.SIGCONT)
		p.await("outcome not stored")
		w.await("SELECT n FROM effect", 1)
	})
}

func TestJobThatCrashesWorkersDiesAlone(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		w.enqueue(events.ChoreCallV1{N: -1}, events.ChoreCallV1{N: 1}, events.ChoreCallV1{N: 2})
		// The job gets its last attempt back if a neighbour happens to run beside it.
		const usedUp = `SELECT j.seq FROM job j LEFT JOIN job_tracked t ON t.seq = j.seq
			WHERE j.seq = 1 AND j.attempts = 3
			AND NOT coalesce(t.excused AND t.noted_fence = j.fence, false)`
		for range 5 {
			w.want("exit", w.spawn("").Wait(), "exit status 3")
			w.expireLeases()
			found, err := w.integers(t.Context(), usedUp)
			w.must(err)
			if len(found) > 0 {
				break
			}
		}
		w.spawn("")
		w.await("SELECT attempts FROM job WHERE state = 'dead'", 3)
		w.await("SELECT n FROM effect ORDER BY n", 1, 2)
	})
}

func TestTerminatedWorkerReleasesItsJob(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		w.enqueue(events.ChoreCallV1{})
		p := w.spawn("hang")
		p.await("started")
		p.signal(syscall.SIGTERM)
		w.must(p.Wait())
		w.await("SELECT attempts FROM job WHERE state = 'ready'", 0)
	})
}
