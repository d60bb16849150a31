//go:build unix && servers

package checks_test

import (
	"bufio"
	"context"
	"database/sql"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	_ "modernc.org/sqlite" // the driver "sqlite"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// broker is an empty broker for one test.
type broker struct {
	open func() transport.Transport
	// describe returns the broker's topology and contents, in a stable order.
	describe func() string
}

func TestServersEveryTransportWithABrokerHasARow(t *testing.T) {
	transports, err := os.ReadDir("../../../../runtime/publish")
	check(t, err)
	for _, dir := range transports {
		if name := dir.Name(); dir.IsDir() && name != "local" && brokers[name] == nil {
			t.Errorf("the transport %s has no row", name)
		}
	}
}

func TestServersChecksChangeNothing(t *testing.T) {
	for name, start := range brokers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &program{T: t, broker: start(t), store: newStore(t)}
			empty := p.wantUnchangedByChecks()

			servicetest.Command(t, p.config(), "setup")
			p.publish()
			if filled := p.wantUnchangedByChecks(); filled == empty {
				t.Errorf("the description does not show the set-up or the events:\n%s", filled)
			}
			servicetest.Command(t, p.config(), "verify") // a problem would have ended it early
		})
	}
}

// program is a generated service that never runs.
type program struct {
	*testing.T
	broker
	store *events.Store
}

func newStore(t *testing.T) *events.Store {
	pool, err := sql.Open("sqlite", "file:"+t.TempDir()+"/test.db?_txlock=immediate"+
		"&_pragma=busy_timeout(180000)&_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	check(t, err)
	t.Cleanup(func() { _ = pool.Close() })
	_, err = pool.Exec(fixtures.Schema("sqlite/plain"))
	check(t, err)
	return events.NewStore(pool)
}

func (p *program) HandleThingHappenedV1(
	context.Context, events.WitnessTx, events.ThingHappenedV1,
) error {
	p.Error("a check has handled an event")
	return nil
}

func (p *program) config() operate.Config {
	return operate.Config{Service: service.Config{
		Store: p.store, Handlers: events.Handlers{Witness: p}.Bind(p.store), Transport: p.open(),
		Logger: slog.New(slog.NewTextHandler(p.Output(), nil)),
	}}
}

// publish leaves some events at the broker for the consumer.
func (p *program) publish() {
	config := p.config().Service
	defer config.Transport.Close()
	topology := config.Topology()
	topology.ReadOnly = true // so that any maintenance is left for a faulty check to do
	publisher, err := config.Transport.Publisher(p.Context(), topology)
	check(p.T, err)
	for range 3 {
		m := &outbox.Message{
			ID: uuid.New(), Type: "thing.happened", Version: 1, Source: events.Service,
			Topic: "things", Key: "a", Payload: []byte(`{"entity": "a", "n": 1}`),
			ContentType: eventstore.ContentType, CreatedAt: time.Now(),
		}
		eventually.Succeeds(p.T, func() error { return publisher.Publish(p.Context(), m) })
	}
}

// wantUnchangedByChecks runs every check, and returns the broker's description.
func (p *program) wantUnchangedByChecks() string {
	p.Helper()
	before := p.describe()
	for _, command := range []string{"verify", "status"} {
		if output, code := servicetest.Try(p, p.config(), command); code > operate.ExitProblems {
			p.Errorf("%s exits with %d:\n%s", command, code, output)
		}
	}
	p.browseConsole()
	if after := p.describe(); after != before {
		p.Errorf("the checks have changed the broker from\n%s\nto\n%s", before, after)
	}
	return before
}

func (p *program) browseConsole() {
	output, stdout := io.Pipe()
	config := p.config()
	stop := servicetest.Go(p, func(ctx context.Context) error {
		args := []string{"ui", "--listen", "127.0.0.1:0"}
		operate.Run(ctx, config, operate.Process{Args: args, Stdout: stdout, Stderr: p.Output()})
		return stdout.Close()
	})
	defer stop()
	line, err := bufio.NewReader(output).ReadString('\n')
	check(p.T, err)
	_ = output.Close() // so that further output does not block

	link := strings.TrimSpace(strings.TrimPrefix(line, "The console is at "))
	for _, page := range []string{"", "audit"} {
		response, err := http.Get(link + page)
		check(p.T, err)
		_, err = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			p.Errorf("the page %q has the status %s and the error %v", page, response.Status, err)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
