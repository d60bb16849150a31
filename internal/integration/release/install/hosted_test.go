//go:build unix && servers

package install_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"
	"github.com/rogpeppe/go-internal/txtar"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// The deploy gives orders its first consumer and queue, and billing its first endpoint.
func TestServersRollingDeployOnHostedKafkaAddsHandlers(t *testing.T) {
	t.Parallel()
	git, dir := fromGit(t, untagged(t)), t.TempDir()
	tool := generator(t, today)
	orders, billing := newHosted(t, git, dir, "orders"), newHosted(t, git, dir, "billing")
	orders1 := orders.release(tool)
	billing1, billing2 := billing.release(tool), billing.release(tool)
	kafka := apachekafka.NewSecured(t)
	_, err := kafka.Admin.CreateTopic(t.Context(), 6, 1, nil, "shop.orders")
	check(t, err)
	orders.provision(kafka, kadm.OpRead, kadm.OpWrite)
	billing.provision(kafka, kadm.OpRead)
	orders.roll(orders1, func() {})
	billing.roll(billing1, func() {})

	stopOrders := orders.load("early")
	billing.awaitMore("invoices")
	early := stopOrders()
	orders2 := orders.release(tool) // its consumer starts after the early orders

	stopOrders = orders.load("late")
	billing.awaitMore("invoices")
	orders.roll(orders2, func() { orders.awaitMore("mails") })
	var stopPayments func() []string
	billing.roll(billing2, func() {
		if stopPayments == nil {
			stopPayments = billing.load("payer")
		}
		billing.awaitMore("payments")
		billing.awaitMore("invoices")
	})

	mailed, paid := stopOrders(), stopPayments()
	placed := slices.Concat(early, mailed)
	orders.expect("orders", placed)
	orders.expect("mails", mailed)
	billing.expect("invoices", placed)
	billing.expect("payments", paid)
	t.Logf("%d orders, %d mails, %d payments", len(placed), len(mailed), len(paid))
}

// hosted is a scaffolded service with two replicas.
type hosted struct {
	service
	t               *testing.T
	source          module
	name, catalogue string
	releases        int
	replicas        [2]process
	urls            [2]atomic.Value // of the replicas' endpoints
}

func newHosted(t *testing.T, git route, dir, name string) *hosted {
	source := installService(t, git, filepath.Join(dir, name))
	source.fromCheckout = true
	return &hosted{t: t, name: name, source: source}
}

// provision gives the service a database, and a Kafka user that cannot create topics.
func (h *hosted) provision(kafka *apachekafka.Secured, rights ...kadm.ACLOperation) {
	t := h.t
	h.db = postgresenv.Open(t)
	secrets := shell{dir: t.TempDir()}
	secrets.write(t, "url", h.db.Config().ConnString()+"\n")
	h.env = append(kafka.AddUser(t, h.name), "DATABASE_URL=",
		"DATABASE_URL_FILE="+secrets.dir+"/url",
		"OUTBOXGEN_LISTEN=127.0.0.1:0", "OUTBOXGEN_API_LISTEN=127.0.0.1:0")
	kafka.AllowTopics(t, h.name, "shop.orders", rights...)
	kafka.AllowGroups(t, h.name, "shop."+h.name+".")
}

// release applies the next release's edits, and returns its executable.
func (h *hosted) release(tool string) string {
	h.releases++
	t, m, number, now := h.t, h.source, h.releases, time.Now().Format(time.RFC3339Nano)
	edits, err := txtar.ParseFile("testdata/hosted.txtar")
	check(t, err)
	for _, f := range edits.Files {
		switch name, ok := strings.CutPrefix(f.Name, fmt.Sprintf("%s/%d/", h.name, number)); {
		case ok && name == "outbox.yaml":
			h.catalogue += strings.Replace(string(f.Data), "SINCE", now, 1)
			m.write(t, name, h.catalogue)
			if m.run(t, tool, "generate"); number == 1 {
				m.run(t, tool, "init", "--relay", "cmd/outbox", "--broker", "kafka")
			}
		case ok:
			m.write(t, name, string(f.Data))
		}
	}
	m.run(t, "go", "mod", "tidy")
	return m.build(t, "./cmd/outbox")
}

// roll replaces the replicas one at a time. The first starts before its migrations are applied.
func (h *hosted) roll(program string, meanwhile func()) {
	t := h.t
	for i, old := range h.replicas {
		p := h.start(t, program, "run")
		if i == 0 {
			h.awaitProbe(p, "waiting for migrations")
			h.run(t, program, "migrate")
			h.run(t, program, "verify")
		}
		h.awaitProbe(p, "ok\n")
		h.replicas[i] = p
		h.urls[i].Store(h.logged(p, "url"))
		meanwhile()
		if old.cmd != nil {
			old.stop(t, syscall.SIGTERM)
		}
		if strings.Contains(p.log(t), apachekafka.Password) {
			t.Error("the log contains the password")
		}
	}
	meanwhile()
}

// logged returns the first value of a log attribute, or "".
func (h *hosted) logged(p process, key string) string {
	pair := regexp.MustCompile(" " + key + `=\S+`).FindString(p.log(h.t))
	return strings.TrimPrefix(pair, " "+key+"=")
}

func (h *hosted) awaitProbe(p process, want string) {
	eventually.True(h.t, h.name+" listens", func() bool { return h.logged(p, "address") != "" })
	eventually.True(h.t, h.name+"'s /readyz says "+want, func() bool {
		response, err := http.Get("http://" + h.logged(p, "address") + "/readyz")
		check(h.t, err)
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return strings.Contains(string(body), want)
	})
}

// load sends numbered requests for several keys. stop returns them, by key and number.
func (h *hosted) load(prefix string) (stop func() []string) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	sent := make([][]string, 8)
	for i := range sent {
		key := fmt.Sprint(prefix, i)
		clients.Go(func() {
			tick := time.Tick(200 * time.Millisecond)
			for n := 0; !stopped.Load() && h.send(key, n); n++ {
				sent[i] = append(sent[i], fmt.Sprint(key, " ", n))
				<-tick
			}
		})
	}
	h.t.Cleanup(clients.Wait)
	return func() []string {
		stopped.Store(true)
		clients.Wait()
		return slices.Concat(sent...)
	}
}

// send repeats a request, alternating between the replicas, until it has succeeded twice.
func (h *hosted) send(key string, n int) bool {
	ctx, id, body := h.t.Context(), uuid.NewString(), fmt.Sprintf(`{"account":%q,"n":%d}`, key, n)
	tick := time.Tick(20 * time.Millisecond)
	for try, successes := n, 0; successes < 2; try++ {
		url := h.urls[try%2].Load().(string)
		r, err := http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(body))
		if <-tick; err != nil || ctx.Err() != nil || try > n+1000 {
			h.t.Errorf("%s did not accept %s (%v)", h.name, body, err)
			return false
		}
		r.Header.Set("Idempotency-Key", id)
		if response, err := http.DefaultClient.Do(r); err == nil {
			if response.Body.Close(); response.StatusCode < 300 {
				successes++
			}
		}
	}
	return true
}

func (h *hosted) effects(table string) []string {
	return query[string](h.t, h.service,
		"SELECT key || ' ' || n FROM "+table+" ORDER BY key, position")
}

func (h *hosted) await(table string, rows int) {
	eventually.True(h.t, fmt.Sprintf("%s has %d rows", table, rows),
		func() bool { return len(h.effects(table)) >= rows })
}

func (h *hosted) awaitMore(table string) { h.await(table, len(h.effects(table))+24) }

func (h *hosted) expect(table string, want []string) {
	h.await(table, len(want))
	if diff := cmp.Diff(want, h.effects(table)); diff != "" {
		h.t.Errorf("%s (-want +got):\n%s", table, diff)
	}
}
