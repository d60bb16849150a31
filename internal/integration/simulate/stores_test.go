//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestSuspendedStoreWaitsQuietlyUntilTheStatedTime(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		all := w.Add("a", "b")
		a, b := all[0], all[1]
		r := w.Start(toStore("a"))
		a.Await(a.Event())
		w.List(stores.Location{Name: "a", SuspendedUntil: time.Now().Add(4 * time.Minute)})
		simulate.Pass(15 * time.Second)
		event, job := b.Event(), a.Job(1)
		simulate.Pass(3 * time.Minute)
		w.Want("the response", r.Request("a"), 503)
		w.Want("the alert", r.Gauge(metric.StoreFailing, "a"), nil)
		w.Want("the longest failure", r.Gauge(metric.OldestFailing, "capturer"), 0)
		w.Want("suspended messages", r.Gauge(metric.StoreMessages, "capturer", "suspended"), 1)
		w.Want("active messages", r.Gauge(metric.StoreMessages, "capturer", "active"), 0)
		w.Status().Has(`^a suspended`, `suspended until 2000-`).Lacks("attention")
		w.Status("--store a").Has(`^a suspended`)
		w.Command(0, "migrate").Has(`store a: skipped`)
		w.Command(2, "jobs pause chores --store a"+write).Has(`suspended`)
		w.Console(console.Config{})("/stores/a/", "").Has(`^503`, `suspended`)

		simulate.Pass(time.Minute)
		w.Want("the alert", r.Gauge(metric.StoreFailing, "a"), 1)
		w.Status().Has(`store a: .* still suspended`)
		r.AwaitGauge(metric.StoreMessages, 0, "capturer", "suspended")
		r.AwaitGauge(metric.StoreMessages, 1, "capturer", "active")
		w.Want("effects", a.Applied(event)+a.Applied(job), 0)
		w.List(a.Location)
		a.Await(event, job)
		r.AwaitGauge(metric.StoreFailing, 0, "a")
	})
}

func TestStoreThatLeavesTheListIsReportedUntilItIsRetired(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Add("a", "b")
		old := w.Start()
		simulate.Pass(time.Minute)
		old.Stop()
		w.Unlist("a") // which has the reports
		simulate.Pass(2 * time.Hour)
		w.Status().Has(`store a: .* has left the list`)
		r := w.Start()
		w.Want("the first responses", []int{r.Request("a"), r.Request("never")}, []int{503, 404})
		simulate.Pass(time.Minute)
		w.Want("the alert", r.Gauge(metric.StoreFailing, "a"), 1)
		w.Want("the responses", []int{r.Request("a"), r.Request("never")}, []int{503, 404})
		w.Status().Has(`store a: .* has left the list`)
		w.Status("--store b").Lacks("attention")

		w.List(stores.Location{Name: "a", Retired: true})
		simulate.Pass(time.Minute)
		r.Stop()
		w.Unlist("a")
		r = w.Start()
		simulate.Pass(time.Minute)
		w.Want("the response", r.Request("a"), 404)
		w.Status().Lacks("attention")
	})
}

// PostgreSQL empties outbox_relay after a crash or a failover.
func TestMissingStoreIsRememberedWithoutTheReportsOfProcesses(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		kept := w.Add("a", "b")[0]
		old := w.Start()
		simulate.Pass(time.Minute)
		old.Stop()
		kept.Exec("DELETE FROM outbox_relay")
		w.Unlist("b")
		w.Status().Has(`store b: .* has left the list`)
		w.Want("the response", w.Start().Request("b"), 503)
	})
}

func TestStoresWorkWithoutTheTableOfTheirNames(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		all := w.Add("a", "b")
		w.Command(0, "migrate")
		for _, s := range all {
			s.Exec("DROP TABLE outbox_store_list")
			s.Exec("DELETE FROM outbox_schema WHERE feature = 'stores'")
			s.Event()
		}
		r := w.Start()
		simulate.Pass(time.Minute)
		w.Want("pending events", all[1].Int("SELECT count(*) FROM outbox"), 0)
		w.Status().Lacks("attention")
		w.Unlist("b")
		simulate.Pass(time.Minute)
		w.Want("the responses", []int{r.Request("b"), r.Request("never")}, []int{503, 404})
	})
}

func TestRestartRemembersMissingStoresWhateverTheOrderOfTheList(t *testing.T) {
	for name, change := range map[string]func(*simulate.World){
		"the first two leave": func(w *simulate.World) { w.Unlist("m") },
		"two sort earlier":    func(w *simulate.World) { w.Add("a", "b") },
	} {
		for _, stop := range []time.Duration{time.Minute, 2 * time.Hour} {
			t.Run(fmt.Sprint(name, " after ", stop), func(t *testing.T) {
				simulate.Test(t, func(w *simulate.World) {
					w.Add("m", "n", "o")
					old := w.Start()
					simulate.Pass(time.Minute)
					old.Stop()
					w.Unlist("n")
					change(w)
					simulate.Pass(stop)
					r := w.Start()
					simulate.Pass(time.Minute)
					w.Want("the alert", r.Gauge(metric.StoreFailing, "n"), 1)
					w.Want("the response", r.Request("n"), 503)
				})
			})
		}
	}
}

func TestNoStoreBringsBackARetiredName(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		away := w.Add("a", "b", "c", "d", "gone")[3].Location
		r := w.Start()
		simulate.Pass(time.Minute)
		w.List(stores.Location{Name: "d", SuspendedUntil: time.Now().Add(3 * time.Hour)})
		r.Stop()
		simulate.Pass(2 * time.Hour)
		r = w.Start() // renews the row of names in every store but d
		simulate.Pass(time.Minute)
		w.List(stores.Location{Name: "gone", Retired: true})
		simulate.Pass(30 * time.Second)
		r.Stop()
		w.Unlist("gone")
		w.List(away)
		r = w.Start()
		simulate.Pass(time.Minute)
		w.Want("the response", r.Request("gone"), 404)
		w.Status().Lacks("attention")
	})
}

// withList gives a process a list of its own.
func withList(all ...stores.Location) simulate.Change {
	return func(c *service.Config) {
		c.Stores.List = func(context.Context) ([]stores.Location, error) { return all, nil }
	}
}

func TestStoreThatOnlyAnotherReplicaListsIsNotMissing(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Start(withList(w.Add("a", "b")[0].Location))
		simulate.Pass(time.Second)
		w.Start()
		simulate.Pass(time.Minute)
		w.Status().Lacks("attention")
	})
}

func TestStatusAndConsoleShowTheStoresAsAReplicaSeesThem(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		all := w.Add("acme", "globex", "initech")
		readOnly, cutOff := all[0].Location, all[1].Location
		w.Command(0, "migrate")
		readOnly.URL += "&_pragma=query_only(1)"
		cutOff.URL = "file:" + w.TempDir() + "/absent/db"
		r := w.Start(withList(readOnly, cutOff, all[2].Location), toStore("hooli"))
		all[2].Event()
		simulate.Pass(3 * time.Minute)
		w.Want("the alert", r.Gauge(metric.StoreFailing, "acme"), 1)
		w.Status().Has(`store acme: .* refuses writes`, `store globex: .* cannot be reached`,
			`store hooli: .* is not listed`, `^ consumer capturer: refused messages wait`)
		w.Status("--store globex").Has(`cannot be reached`).Lacks("acme", "hooli")
		w.Status("--store initech").Has(` running `).Lacks("attention")

		get := w.Console(console.Config{})
		get("/", "")
		simulate.Pass(5 * time.Second)
		get("/", "").Has(`refuses writes`, `cannot be reached`, `store hooli`)
		get("/?q=GLOB", "").Has(`stores/globex/`).Lacks(`stores/acme/`)
		get("/?q=refuses", "").Has(`stores/acme/`).Lacks(`stores/globex/`)
	})
}

func TestOnlyAPassingFailureOfForRequestIsRetryable(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.Add("a")
		errs := []error{
			errors.New("no such tenant"), sql.ErrNoRows,
			context.DeadlineExceeded, stores.ErrUnavailable,
			&net.OpError{Op: "dial", Err: errors.New("no route")},
		}
		r := w.Start(func(c *service.Config) {
			c.Stores.ForRequest = func(r *http.Request) (string, error) {
				n, _ := strconv.Atoi(r.Header.Get("Store"))
				return "", fmt.Errorf("find the tenant: %w", errs[n])
			}
		})
		simulate.Pass(5 * time.Second)
		for n, want := range []int{404, 404, 503, 503, 503} {
			w.Want(errs[n].Error(), r.Request(strconv.Itoa(n)), want)
		}
		simulate.Pass(15 * time.Second)
		w.Want("the alert", r.Gauge(metric.StoreFailing, "(requests)"), 1)
		w.Status().Has(`ForRequest is failing`)
		r.AwaitGauge(metric.StoreFailing, 0, "(requests)")
	})
}
