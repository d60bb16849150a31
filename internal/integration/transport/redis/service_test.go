//go:build unix && servers

package redis_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// These are the names of the fixture's stream and group.
const things, witnesses = "things", "outboxgen.conformance.witness"

// program is a generated service, whose consumer reads the service's own events.
type program struct {
	*testing.T
	url     string
	options outboxredis.TransportConfig
	store   *events.Store

	log               replica // only its log is used
	handled, problems atomic.Int64
}

func newProgram(t *testing.T, url string) *program {
	pool, err := sql.Open("sqlite", "file:"+t.TempDir()+"/test.db?_txlock=immediate"+
		"&_pragma=busy_timeout(180000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	check(t, err)
	t.Cleanup(func() { _ = pool.Close() })
	_, err = pool.Exec(fixtures.Schema("sqlite/plain"))
	check(t, err)
	return &program{T: t, url: url, store: events.NewStore(pool)}
}

func (p *program) HandleThingHappenedV1(
	context.Context, events.WitnessTx, events.ThingHappenedV1,
) error {
	p.handled.Add(1)
	return nil
}

func (p *program) Observe(m metrics.Measurement) {
	if m.Metric == metric.BrokerProblems {
		p.problems.Store(int64(m.Value))
	}
}

func (p *program) config() service.Config {
	config := service.Config{
		Store: p.store, Handlers: events.Handlers{Witness: p}.Bind(p.store),
		Transport: outboxredis.NewTransport(p.url, p.options), Metrics: p,
		Logger: slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	config.Relay.Lease = eventually.Patience
	return config
}

func (p *program) start() (stop func()) { return servicetest.Start(p, p.config()).Stop }

func (p *program) try(command string) (output string, code int) {
	return servicetest.Try(p, operate.Config{Service: p.config()}, command)
}

// work enqueues an event, and waits until it is handled.
func (p *program) work() {
	p.Helper()
	want := p.handled.Load() + 1
	check(p.T, p.store.Transact(p.Context(), func(tx *sql.Tx) error {
		_, err := p.store.Enqueue(p.Context(), tx, events.ThingHappenedV1{Entity: "a", N: want})
		return err
	}))
	eventually.Equal(p.T, "the handled events", p.handled.Load, want)
}

// wantProblem waits until the gauge, status and verify show a problem.
func (p *program) wantProblem(text string) {
	p.Helper()
	eventually.True(p.T, "the gauge is raised", func() bool { return p.problems.Load() > 0 })
	eventually.True(p.T, "status has "+text, func() bool {
		output, _ := p.try("status")
		return strings.Contains(strings.Join(strings.Fields(output), " "), text)
	})
	if output, code := p.try("verify"); code != operate.ExitProblems {
		p.Errorf("verify exits with %d:\n%s", code, output)
	}
}

var alarm = regexp.MustCompile(`WARN|PROBLEM|ERROR|Needs attention`)

// findAlarm runs a command, and returns an error if it fails or reports any trouble.
func (p *program) findAlarm(command string) error {
	if output, code := p.try(command); code != 0 || alarm.MatchString(output) {
		return fmt.Errorf("%s exits with %d:\n%s", command, code, output)
	}
	return nil
}

func (p *program) wantNoAlarm(command string) {
	p.Helper()
	if err := p.findAlarm(command); err != nil {
		p.Error(err)
	}
}

// awaitHealthyStatus waits until status reports no trouble. That command shows each process's last
// periodic report, which may date from before a consumer that is now working had connected.
func (p *program) awaitHealthyStatus() {
	p.Helper()
	eventually.Succeeds(p.T, func() error { return p.findAlarm("status") })
}

var timeOfLoss = regexp.MustCompile(`first found at \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`)

func TestServersLossIsAProblemUntilItsKeyIsDeleted(t *testing.T) {
	cases := map[string]func(w *world, p *program, stop func()){
		"flushed while running": func(w *world, p *program, _ func()) {
			w.do("flushall")
			p.wantProblem("its group was missing")
		},
		"group removed while stopped": func(w *world, p *program, stop func()) {
			stop()
			w.do("xgroup", "destroy", things, witnesses)
			p.start()
			p.wantProblem("its group was missing")
		},
		"entries removed": func(w *world, p *program, _ func()) {
			w.do("xadd", things, "maxlen", 0, "*", "payload", "lost")
			p.wantProblem("entries were removed")
		},
	}
	for name, lose := range cases {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				p := newProgram(w.T, w.server.URL())
				stop := p.start()
				p.work()
				p.wantNoAlarm("verify")

				lose(w, p, stop)
				p.try("setup") // a flush also removes the streams that have no consumer
				output, _ := p.try("verify")
				key := "{" + things + "}:" + witnesses + ":loss"
				wantText(w.T, output, key)
				if !timeOfLoss.MatchString(strings.Join(strings.Fields(output), " ")) {
					w.Errorf("verify does not say when the loss was found:\n%s", output)
				}
				w.do("del", key)
				p.wantNoAlarm("verify")
			})
		})
	}
}

func TestServersRetiredGroupIsAProblem(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("xadd", things, 1, "payload", "old")
		w.do("xgroup", "create", things, "retired", 0)
		w.do("xgroup", "create", things, witnesses, "$")
		p := newProgram(w.T, w.server.URL())
		p.start()
		p.wantProblem("the group retired has not acknowledged")
	})
}

func TestServersVerifyRemovesNoEntries(t *testing.T) {
	inWorld(t, func(w *world) {
		p := newProgram(w.T, w.server.URL())
		p.wantNoAlarm("setup")
		w.do("xadd", things, 1, "payload", "old")
		w.do("xgroup", "setid", things, witnesses, "$")
		p.wantNoAlarm("verify")
		if n := w.admin.XLen(w.Context(), things).Val(); n != 1 {
			w.Errorf("the stream has %d entries, want 1", n)
		}
	})
}

func TestServersServiceOnAHostedServerGetsNoWarning(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	settings, address := tlsSettings(t, certs.New(t))
	server := redisenv.New(t, build, append(settings, "appendfsync always",
		"user default off", "user admin on >admin ~* +@all",
		userWithListedRights(things)+" ~shop.orders ~{shop.orders}:*")...)
	admin := redis.NewClient(&redis.Options{
		Addr: server.Address(), Username: "admin", Password: "admin",
		ReadTimeout: eventually.Patience,
	})
	defer admin.Close()
	p := newProgram(t, "rediss://shop:"+password+"@"+address+"?skip_verify=true")

	start := func(role string) (stop func()) {
		config := p.config()
		config.Roles = []string{role}
		return servicetest.Start(t, config).Stop
	}
	start("relay")
	stopConsumer := start("consume")
	p.work()

	// The timeout is short, so it is set only while the relay is idle and no consumer runs.
	stopConsumer()
	check(t, admin.ConfigSet(t.Context(), "timeout", "1").Err())
	eventually.True(t, "the server closes the relay's connections", func() bool {
		clients := admin.ClientList(t.Context()).Val()
		return clients != "" && !strings.Contains(clients, "user=shop")
	})
	check(t, admin.ConfigSet(t.Context(), "timeout", "0").Err())
	stopConsumer = start("consume")
	p.work()
	p.wantNoAlarm("verify")
	p.awaitHealthyStatus()

	// The handled entries expire, so a group that returned to its start would report a loss.
	stopConsumer()
	check(t, admin.XTrimMaxLen(t.Context(), things, 0).Err())
	server.Kill()
	check(t, server.Restart(t.Context()))
	p.wantNoAlarm("verify")
	start("consume")
	p.work()
	p.wantNoAlarm("verify")
	p.awaitHealthyStatus()
	if logged := p.log.logged(); logged != "" {
		t.Errorf("the service has logged:\n%s", logged)
	}
}
