package transporttest

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Things is the topic of a Producer's events.
const Things = "things"

// Producer is a generated service with a retention, whose consumer reads the topic Things. Each of
// its keys has the events 1, 2, 3 and so on.
type Producer struct {
	*testing.T
	DB   *sql.DB
	Open func() transport.Transport

	// Resent counts the events that its relays have published again, and Problems is the gauge of
	// the alert OutboxUnsafeBroker.
	Resent, Problems atomic.Int64

	name string // the start of its keys

	mu     sync.Mutex
	counts map[string]int64 // by key
	log    strings.Builder
}

// NewProducer returns a service with a database of its own, which does not run yet.
func NewProducer(t *testing.T, name string, open func() transport.Transport) *Producer {
	db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "db")+"?_txlock=immediate"+
		"&_pragma=busy_timeout(180000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	p := &Producer{T: t, DB: db, Open: open, name: name, counts: map[string]int64{}}
	p.Must(err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(fixtures.Schema("sqlite/personal") +
		`;CREATE TABLE effect (number INTEGER PRIMARY KEY, key TEXT, n INTEGER);
		CREATE TABLE charges (id BLOB, created_at TEXT); -- the catalogue reconciles these two
		CREATE TABLE "order" ("Order Number" TEXT, "when" TEXT)`)
	p.Must(err)
	return p
}

// Must ends the test if err is not nil.
func (p *Producer) Must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// Config returns the configuration of a replica with some roles.
func (p *Producer) Config(roles ...string) service.Config {
	store := events.NewStore(p.DB)
	config := service.Config{
		Store:     storetest.Polled{Store: storetest.Of(store)},
		Transport: p.Open(), Roles: roles, Metrics: p,
		Handlers: events.Handlers{Witness: witness{}, Elsewhere: []string{"Default", "API"}}.
			Bind(store),
		Logger: slog.New(slog.NewTextHandler(io.MultiWriter(p, p.Output()), nil)),
	}
	config.Relay.Lease, config.Relay.PollInterval = eventually.Patience, 100*time.Millisecond
	return config
}

// Start runs a replica with some roles.
func (p *Producer) Start(roles ...string) (stop func()) {
	return servicetest.Start(p, p.Config(roles...)).Stop
}

// Try runs an operator's command.
func (p *Producer) Try(command string) (output string, code int) {
	output, code = servicetest.Try(p, operate.Config{Service: p.Config()}, command)
	return strings.Join(strings.Fields(output), " "), code
}

// Observe implements metrics.Observer.
func (p *Producer) Observe(m metrics.Measurement) {
	switch m.Metric {
	case metric.Resent:
		p.Resent.Add(int64(m.Value))
	case metric.BrokerProblems:
		p.Problems.Store(int64(m.Value))
	}
}

// Write receives the log.
func (p *Producer) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(line)
}

// HasLogged reports whether a replica has logged a text.
func (p *Producer) HasLogged(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Contains(p.log.String(), text)
}

// Enqueue commits the next event of each of the first keys. It must not be called concurrently.
func (p *Producer) Enqueue(keys int) error {
	store := events.NewStore(p.DB)
	return store.Transact(context.Background(), func(tx *sql.Tx) error {
		for n := range keys {
			key := fmt.Sprint(p.name, "-", n)
			p.counts[key]++
			event := events.ThingHappenedV1{Entity: key, N: p.counts[key]}
			if _, err := store.Enqueue(context.Background(), tx, event); err != nil {
				return err
			}
		}
		return nil
	})
}

// Publish is like Enqueue, but also waits until a running relay has settled all events.
func (p *Producer) Publish(keys int) {
	p.Helper()
	p.Must(p.Enqueue(keys))
	eventually.Equal(p, "the pending events", func() int { return p.Count("app_outbox") }, 0)
}

// Count returns the number of a table's rows.
func (p *Producer) Count(table string) (n int) {
	if err := p.DB.QueryRow("SELECT count(*) FROM " + table).Scan(&n); err != nil {
		p.Error(err)
	}
	return n
}

// ExpectEffects waits until the service's consumer has applied all events of some producers, and
// checks that each had one effect, in its key's order.
func (p *Producer) ExpectEffects(of ...*Producer) {
	p.Helper()
	want, total := map[string][]int64{}, 0
	for _, producer := range of {
		for key, count := range producer.counts {
			for n := range count {
				want[key], total = append(want[key], n+1), total+1
			}
		}
	}
	eventually.Equal(p, "the effects", func() int { return min(total, p.Count("effect")) }, total)

	rows, err := p.DB.Query("SELECT key, n FROM effect ORDER BY number")
	p.Must(err)
	defer rows.Close()
	got := map[string][]int64{}
	for rows.Next() {
		var key string
		var n int64
		p.Must(rows.Scan(&key, &n))
		got[key] = append(got[key], n)
	}
	for key := range want {
		if !slices.Equal(got[key], want[key]) {
			p.Errorf("%s applied %v of key %s, want 1 to %d", p.name, got[key], key, len(want[key]))
		}
	}
}

// witness records the effect of each thing. Its other handlers are never called.
type witness struct{ events.WitnessConsumer }

func (witness) HandleThingHappenedV1(
	ctx context.Context, tx events.WitnessTx, e events.ThingHappenedV1,
) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO effect (key, n) VALUES (?, ?)", e.Entity, e.N)
	return err
}
