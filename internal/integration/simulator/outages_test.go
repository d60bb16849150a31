//go:build servers

package simulator

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/tier"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

// gateway stands between a service and its database, like a pooler that can crash.
type gateway struct {
	mu       sync.Mutex
	conns    []net.Conn
	isDown   bool
	refusals int
}

func (g *gateway) dial(ctx context.Context, network, address string) (net.Conn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isDown {
		g.refusals++
		return nil, &net.OpError{Op: "dial", Net: network, Err: io.EOF}
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		g.conns = append(g.conns, conn)
	}
	return conn, err
}

// crash cuts every connection. If it stays down, it returns once it has refused a new one.
func (g *gateway) crash(t *testing.T, staysDown bool) {
	g.mu.Lock()
	for _, conn := range g.conns {
		_ = conn.Close()
	}
	g.conns, g.isDown, g.refusals = nil, staysDown, 0
	g.mu.Unlock()

	eventually.True(t, "a refused connection", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.isDown = g.isDown && g.refusals == 0
		return !g.isDown
	})
}

// outagePlan is one seed on one server. All its messages and jobs have a single attempt.
type outagePlan struct {
	*trial
	*rand.Rand
	server  sweptServer
	gateway *gateway
}

// runOutagePlans runs a plan for each seed on each driver. Seeds alternate between a service with a
// broker and one without.
func runOutagePlans(t *testing.T, run func(outagePlan)) {
	t.Parallel()
	servers := append(slices.Clone(sweptServers[:2]),
		sweptMySQL("mysql", mysqlenv.Default(), false),
		sweptMySQL("watched-mysql", mysqlenv.Default(), true))
	count := uint64(1)
	if tier.Full() || *seeds != defaultSeeds() {
		count = min(*seeds, 12)
	}

	var running sync.WaitGroup
	defer running.Wait()
	for i, s := range servers {
		running.Go(func() {
			for n := range count {
				seed := *firstSeed + n + uint64(i)
				t.Run(fmt.Sprint(s.name, "/", seed), func(t *testing.T) {
					runOutagePlan(t, s, seed, run)
				})
			}
		})
	}
}

func runOutagePlan(t *testing.T, s sweptServer, seed uint64, run func(outagePlan)) {
	p := outagePlan{Rand: rand.New(rand.NewPCG(seed, 0)), server: s, gateway: new(gateway)}
	engine := func(w *trial) (*sql.DB, func(context.Context) *process) {
		url, outside := (&databases{test: t}).take(w, s.flavour, s.fixture)
		return outside, func(context.Context) *process { return s.open(w, url, p.gateway.dial) }
	}
	plan := story{
		inbox: inbox.Config{MaxAttempts: 1}, jobAttempts: 1, withoutHooks: true,
		run: func(w *trial) {
			p.trial = w
			run(p)
		},
	}
	if seed%2 == 0 {
		plan.local = new(outboxlocal.PublisherConfig)
	}
	tell(t, engine, false, plan, new(injector))
}

// longAgo returns a past time in the engine's SQL.
func (p outagePlan) longAgo() string {
	if p.server.flavour != "" {
		return "0"
	}
	return "'epoch'"
}

// givenUp returns the number of the messages and jobs that have used their attempt.
func (p outagePlan) givenUp() int {
	return p.rows("inbox_dead WHERE blocking AND attempts > 0") + p.rows("job WHERE state = 'dead'")
}

// Each outage begins while a message, a job and a job without a transaction are running. Between
// the outages, other work may succeed.
func TestRepeatedOutagesKillNoHealthyWork(t *testing.T) {
	runOutagePlans(t, func(p outagePlan) {
		outages, labels := 6+p.IntN(3), []string{"a", "b", "c"}
		ended := make([]chan struct{}, outages)
		for n := range ended {
			ended[n] = make(chan struct{})
		}
		var next atomic.Int64 // the index of the coming outage
		var waiting sync.Map  // from a label to the outage for which its handler waits
		for _, label := range labels {
			p.fail(label, behaviour(func(context.Context, any) error {
				n := int(next.Load())
				if n == outages {
					return nil
				}
				waiting.Store(label, n)
				defer waiting.Delete(label)
				select {
				case <-ended[n]:
					return nil
				case <-time.After(4 * time.Second): // so that no handler reaches its timeout
					return inbox.Snooze(0)
				}
			}))
		}
		p.publish("a")
		p.submit("keyed", "b")
		p.submit("plain", "c")
		p.await("c begun")

		for n := range outages {
			eventually.True(p, "the handlers", func() bool {
				return p.givenUp() > 0 || !slices.ContainsFunc(labels, func(label string) bool {
					at, _ := waiting.Load(label)
					return at != n
				})
			})
			if p.givenUp() > 0 {
				p.Fatalf("healthy work was given up after %d outages", n)
			}
			if quick := fmt.Sprint(n); p.IntN(2) == 0 {
				p.request("direct", quick, http.StatusOK)
				p.await(quick)
			}

			// An outage can leave the lease of a retry behind, which would last for 30 s.
			p.change("UPDATE inbox_hold SET due_at = " + p.longAgo())
			p.gateway.crash(p.T, p.IntN(3) == 0)
			next.Add(1)
			close(ended[n])
		}
		p.await(labels...)
	})
}

// badKeys are 50 keys without a special meaning in the stories.
const badKeys = "abcdefghijklmnopqrtvwxyz0123456789!#$%&()*,.:<=>@^"

// The work always fails as a database would, which is healthy. Nothing else runs.
func TestBadWorkDiesHoweverManyCopiesItHas(t *testing.T) {
	runOutagePlans(t, func(p outagePlan) {
		statements := []string{
			"DO 'BEGIN RAISE out_of_memory; END'", "SELECT pg_terminate_backend(pg_backend_pid())",
		}
		if p.server.flavour != "" {
			statements = []string{
				"SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1041", "KILL CONNECTION_ID()",
			}
		}

		counts := []int{1, 2 + p.IntN(len(badKeys)-2), len(badKeys)}
		p.Shuffle(len(counts), func(i, j int) { counts[i], counts[j] = counts[j], counts[i] })
		for round, kind := range []string{"", "keyed", "plain"} {
			var labels []string
			for _, key := range badKeys[:counts[round]] {
				label, statement := fmt.Sprintf("%c%d", key, round), statements[p.IntN(2)]
				labels = append(labels, label)
				bad := behaviour(func(ctx context.Context, tx any) error {
					return wrap(tx).exec(ctx, statement)
				})
				p.fail(label, bad)
				p.fail(label+" begun", bad)
			}

			discard := "jobs discard --all"
			for some := range slices.Chunk(labels, 8) { // the labels name their transaction
				if kind == "" {
					p.publish(strings.Join(some, " "))
					discard = "inbox discard --all"
				} else {
					p.submit(kind, strings.Join(some, " "))
				}
			}
			eventually.Equal(p, "dead work of the kind "+cmp.Or(kind, "message"),
				p.givenUp, len(labels))
			p.command(discard)
		}
	})
}
