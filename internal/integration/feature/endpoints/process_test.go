//go:build servers

package endpoints_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestMain(m *testing.M) {
	gin.SetMode(gin.TestMode)
	if a := os.Args; len(a) == 6 && a[1] == "serve" {
		log.Fatal(serve(a[2], a[3], a[4], a[5]))
	}
	if a := os.Args; len(a) == 6 && a[1] == "framework" {
		log.Fatal(serveFramework(a[2], a[3], a[4], a[5]))
	}
	m.Run()
}

var quickJobs = jobs.Config{Lease: 2 * time.Second, PollInterval: 50 * time.Millisecond}

// killer returns a hook that kills the process at one point.
func killer(killAt string) func(point string) {
	return func(point string) {
		if point == killAt {
			self, _ := os.FindProcess(os.Getpid())
			_ = self.Kill()
			select {}
		}
	}
}

// serve runs a service until its input ends. The process kills itself when it reaches killAt.
func serve(engine, url, provider, killAt string) error {
	reached := killer(killAt)
	s, err := engines[engine].connect(url, hooks{reached, func(job uuid.UUID) (string, error) {
		reached("claimed")
		defer reached("paid")
		return post(provider, job.String(), "").body, nil
	}})
	if err != nil {
		return err
	}
	runner, err := jobs.NewRunner(s.store, quickJobs, s.queue)
	if err != nil {
		return err
	}
	if provider != "" && killAt != "committed" {
		go func() { log.Fatal(runner.Run(context.Background())) }()
	}
	fmt.Println(httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.ServeHTTP(w, r)
		reached("committed") // the response is still in the server's buffer
	})).URL)
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// launch runs serve in another process.
func launch(t *testing.T, engine, url, provider, killAt string) (_ *exec.Cmd, address string) {
	return launchSelf(t, "serve", engine, url, provider, killAt)
}

// launchSelf runs one of the servers in TestMain, and returns the address that the server prints.
func launchSelf(t *testing.T, args ...string) (_ *exec.Cmd, address string) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Stderr = t.Output()
	_, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	_, err = fmt.Fscanln(out, &address)
	must(t, err)
	return cmd, address
}

// start is like launch. killed waits for the process to die.
func start(t *testing.T, engine, url, provider, killAt string) (address string, killed func()) {
	cmd, address := launch(t, engine, url, provider, killAt)
	return address, func() {
		interrupt := func() { _ = cmd.Process.Signal(os.Interrupt) }
		defer time.AfterFunc(eventually.Patience, interrupt).Stop()
		equal(t, "exit", fmt.Sprint(cmd.Wait()), "signal: killed")
	}
}

// settle repeats a request while it is in flight.
func settle(t *testing.T, url, key string) (got response) {
	t.Helper()
	eventually.True(t, "the request is no longer in flight", func() bool {
		got = post(url, key, tenEuros)
		return got.status != http.StatusConflict
	})
	return got
}

func TestNilUUIDIsRefused(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		server := httptest.NewServer(connect(t, name, url, nil))
		defer server.Close()
		equal(t, "status", post(server.URL+"/charges", uuid.Nil.String(), tenEuros).status, 400)
		expectRows(t, db, 0, 0, 0)
	})
}

func TestTwoProcessesApplyHundredRequestsOnce(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		a, _ := start(t, name, url, "", "")
		b, _ := start(t, name, url, "", "")
		key := uuid.NewString()
		burst := func() map[response]int {
			results, counts := make(chan response), map[response]int{}
			for i := range 100 {
				go func() { results <- post([]string{a, b}[i%2]+"/charges", key, tenEuros) }()
			}
			for range 100 {
				got := <-results
				if got.status == 409 {
					got.body = ""
				}
				counts[got]++
			}
			return counts
		}
		first := burst()
		replay := response{201, true, post(a+"/charges", key, tenEuros).body}
		equal(t, "created", first[response{201, false, replay.body}], 1)
		equal(t, "replayed or refused", first[replay]+first[response{status: 409}], 99)
		equal(t, "concurrent replays", burst()[replay], 100)
		expectRows(t, db, 1, 1, 1)
	})
}

func TestKilledRequestIsAppliedOnce(t *testing.T) {
	eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
		survivor, _ := start(t, name, url, "", "")
		for i, point := range []string{"handler", "committed"} {
			address, killed := start(t, name, url, "", point)
			key := uuid.NewString()
			equal(t, "status", post(address+"/charges", key, tenEuros).status, 0)
			killed()
			got := settle(t, survivor+"/charges", key)
			equal(t, point, got, response{201, point == "committed", got.body})
			expectRows(t, db, i+1, i+1, i+1)
		}
	})
}

func TestFinishPaysOnceWhereverKilled(t *testing.T) {
	t.Parallel()
	points := []string{"handler", "committed", "claimed", "paid", "completing", "completed"}
	for _, at := range points {
		t.Run(at, func(t *testing.T) {
			eachEngine(t, func(t *testing.T, name, url string, db *sql.DB) {
				var payments sync.Map // references by idempotency key
				pay := func(w http.ResponseWriter, r *http.Request) {
					ref, _ := payments.LoadOrStore(r.Header.Get(idempotency.KeyHeader), uuid.New())
					_, _ = fmt.Fprint(w, ref)
				}
				provider, key := httptest.NewServer(http.HandlerFunc(pay)), uuid.NewString()
				defer provider.Close()
				address, killed := start(t, name, url, provider.URL, at)
				post(address+"/payments", key, tenEuros)
				killed()
				address, _ = start(t, name, url, provider.URL, "")
				got, all := settle(t, address+"/payments", key), ""
				for _, ref := range payments.Range {
					all += fmt.Sprintf(`{"reference":"%s"}`, ref)
				}
				equal(t, "response against all payments", got, response{201, got.replayed, all})
				expectRows(t, db, 1, 2, 1)
			})
		})
	}
}
