//go:build unix && servers

// Package running_test runs the program that init --relay writes, with only its handlers filled in.
package running_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/scaffold"
	"github.com/outboxgen/outboxgen/internal/fixtures/migrate"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testenv/waiting"
)

func TestMain(m *testing.M) { waiting.Main(m) }

const (
	repository = "../../../../"
	fixture    = "internal/fixtures/postgresql/payments"
)

// The behaviours of testdata/handlers.go.
const (
	normal = iota + 1
	parked
	deadJob
	stuckHandler
	stuckJob
	slow
)

func TestServersScaffoldedService(t *testing.T) {
	programs := map[string]string{"nats": build(t, "nats"), "kafka": build(t, "kafka")}
	run := func(name, broker string, test func(*testing.T, *service)) {
		t.Run(name+"/"+broker, func(t *testing.T) {
			t.Parallel()
			test(t, newService(t, programs[broker], broker))
		})
	}
	run("StaysLiveWhileTheDatabaseIsSilent", "nats", testSilentDatabase)
	for broker := range programs {
		run("StaysLiveThroughOutages", broker, testOutages)
		run("ReportsLagAndDrainsSlowHandlers", broker, testSlowHandlers)
		run("TracesFromRequestToJob", broker, testTrace)
	}
	run("StartsAndWarnsOnATopicWithASizeLimit", "kafka", testLimitedTopic)
	run("IsNotReadyWhileItMayNotJoinItsGroup", "kafka", testDeniedGroup)
	for name, test := range incidents {
		run("Incidents/"+name, "nats", test)
	}
	run("Incidents/IdleAndHealthyAreQuiet", "kafka", incidents["IdleAndHealthyAreQuiet"])
	run("FeedsEveryDashboardQuery", "nats", testDashboard)
	run("RollsOutWithoutLosingEffectsOrGauges", "nats", testRollout)
	run("FailsLivenessWhenStuck", "nats", testStuck)
}

func read(t *testing.T, name string) []byte {
	data, err := os.ReadFile(name)
	check(t, err)
	return data
}

var handlers = strings.NewReplacer(
	`New("HandleChargeCreatedV1 is not implemented")`, "Join(handle(ctx, tx, e))",
	`errors.New("RunPaymentCaptureV1 is not implemented")`, "capture(ctx, job, a)",
	`return errors.New("RunReceiptSendV1 is not implemented")`, "select {}",
	`errors.New("RunLedgerCloseV1 is not implemented")`, "nil",
)

// build compiles the scaffold as if it were a package of this module.
func build(t *testing.T, broker string) string {
	text := catalogue.Read("outbox.yaml", read(t, repository+fixture+"/outbox.yaml"),
		os.DirFS(repository+fixture))
	c, _ := text.Parse()
	s, err := scaffold.SettingsOf(text)
	check(t, err)
	s.Import = "github.com/outboxgen/outboxgen/" + fixture + "/events"
	files, err := s.RelayWithHandlers("cmd", broker, c.Consumers, c.Queues)
	check(t, err)
	extra := output.Write{Path: "cmd/handlers.go", Data: read(t, "testdata/handlers.go")}
	dir, replace := t.TempDir(), map[string]string{}
	for _, f := range append(files, extra) {
		replace[f.Path] = filepath.Join(dir, filepath.Base(f.Path))
		check(t, os.WriteFile(replace[f.Path], []byte(handlers.Replace(string(f.Data))), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	check(t, os.WriteFile(dir+"/overlay.json", overlay, 0o600))
	return goBuild(t, ".", "-overlay", dir+"/overlay.json", "./cmd")
}

func goBuild(t *testing.T, dir string, args ...string) string {
	program := filepath.Join(t.TempDir(), "outbox")
	args = append([]string{"build", "-C", dir, "-ldflags=-s -w", "-o", program}, args...)
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// service is a deployment with its own database and broker.
type service struct {
	t               *testing.T
	program, system string
	env             []string
	db              *pgxpool.Pool
	dbAddress       string
	dbProxy         *tcpproxy.Proxy
	broker          interface {
		Stop()
		Restart() error
	}
}

// newService uses the settings of the Kubernetes manifests, but listens on loopback.
func newService(t *testing.T, program, broker string) *service {
	s := &service{t: t, program: program, system: broker, db: postgresenv.Open(t)}
	db, err := url.Parse(s.db.Config().ConnString())
	check(t, err)
	s.dbAddress, s.dbProxy = db.Host, tcpproxy.New(t, db.Host)
	query := db.Query()
	query.Set("pool_max_conns", "4")
	db.Host, db.RawQuery = s.dbProxy.Address(), query.Encode()
	settings := string(read(t, repository+"deploy/kubernetes/settings.env"))
	s.env = append(regexp.MustCompile(`(?m)^\w+=.*`).FindAllString(settings, -1),
		"OUTBOXGEN_LISTEN=127.0.0.1:0", "DATABASE_URL="+db.String())
	if broker == "nats" {
		server := natsenv.New(t)
		s.broker, s.env = server, append(s.env, "NATS_URL="+server.URL())
	} else {
		server := kafkaenv.New(t)
		s.broker, s.env = server, append(s.env, "KAFKA_BROKERS="+server.Addresses()[0])
	}
	return s
}

func (s *service) migrate() {
	_, err := s.db.Exec(s.t.Context(), "CREATE TABLE effects (charge uuid)")
	check(s.t, err)
	check(s.t, migrate.Plain(s.t.Context(), s.db, os.DirFS(repository+fixture+"/migrations")))
}

func (s *service) start(env ...string) *process {
	return startProcess(s.t, slices.Concat(s.env, env), s.program, "run")
}

func (s *service) startReady(env ...string) *process {
	p := s.start(env...)
	p.await("/readyz", "^200")
	return p
}

// awaitEffects waits until n charges have been captured, once each.
func (s *service) awaitEffects(n int) {
	s.t.Helper()
	awaitMatch(s.t, fmt.Sprintf("^%d %[1]d$", n), func() (counts string) {
		check(s.t, s.db.QueryRow(s.t.Context(),
			"SELECT count(*) || ' ' || count(DISTINCT charge) FROM effects").Scan(&counts))
		return counts
	})
}

const traceID, callerSpan = "11111111111111111111111111111111", "2222222222222222"

// charge sends n requests to the process's endpoint.
func (p *process) charge(n, behaviour int) {
	api := awaitMatch(p.t, `"api":"(.*?)"`, p.log)
	for range n {
		body := fmt.Sprintf(`{"total":{"amount":%d,"currency":"EUR"}}`, behaviour)
		r, err := http.NewRequest("POST", "http://"+api+"/charges", strings.NewReader(body))
		check(p.t, err)
		r.Header = http.Header{
			"Idempotency-Key": {uuid.NewString()}, "Content-Type": {"application/json"},
			"Traceparent": {"00-" + traceID + "-" + callerSpan + "-01"}, "Tracestate": {"a=b"},
		}
		response, err := http.DefaultClient.Do(r)
		check(p.t, err)
		if response.Body.Close(); response.StatusCode != http.StatusCreated {
			p.t.Fatal(response.Status)
		}
	}
}
