package service_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// journal collects the log and the broker's calls.
type journal struct {
	mu   sync.Mutex
	text []byte
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.text = append(j.text, p...)
	return len(p), nil
}

func (j *journal) expect(t *testing.T, times int, text string) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if got := strings.Count(string(j.text), text); got != times {
		t.Errorf("got %q %d times, want %d:\n%s", text, got, times, j.text)
	}
}

type broker struct {
	transport.Base
	journal
	findings []transport.Finding
	joined   chan struct{}
	down     atomic.Bool
	lacks    atomic.Bool // the topic of the consumer mailer
}

func (b *broker) record(call string) error {
	_, err := fmt.Fprintln(b, call)
	return err
}

func (b *broker) Ensure(context.Context, transport.Topology) error {
	if b.down.Load() {
		return outbox.ErrUnreachable
	}
	return b.record("Ensure")
}

func (b *broker) Close() error { return b.record("Close") }

func (b *broker) Observe(m metrics.Measurement) {
	if m.Metric == metric.BrokerProblems {
		_ = b.record(fmt.Sprint("problems: ", m.Value))
	}
}

func (b *broker) Variables() []string { return []string{"OUTBOXGEN_BROKER_PASSWORD"} }

func (b *broker) Check(context.Context, transport.Topology) ([]transport.Finding, error) {
	return b.findings, nil
}

func (b *broker) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return new(outboxtest.RecordingPublisher), b.record("Publisher")
}

func (b *broker) Subscriber(
	_ context.Context, _ transport.Topology, c transport.Consumer, _ subscribe.Config,
) (transport.Subscriber, error) {
	if c.Name == "mailer" && b.lacks.Load() {
		return nil, outbox.ErrUnreachable
	}
	return subscriber{b, c.Name}, nil
}

type subscriber struct {
	broker *broker
	name   string
}

func (s subscriber) Joined() <-chan struct{}            { return s.broker.joined }
func (s subscriber) Lag(context.Context) (int64, error) { return 0, nil }

func (s subscriber) Run(ctx context.Context) error {
	err := s.broker.record("Run " + s.name)
	<-ctx.Done()
	return err
}

func newConfig() (service.Config, *broker) {
	b := &broker{joined: make(chan struct{})}
	c := service.Config{
		Store: memstore.New(1), Transport: b, Handlers: binding.Set{Service: "shop"},
		Logger: slog.New(slog.NewTextHandler(b, nil)),
	}
	c.Handlers.AddConsumer("mailer", "Mailer", true, nil)
	c.Handlers.AddConsumer("stock", "Stock", true, nil)
	return c, b
}

func endpoints(h http.HandlerFunc) *binding.Endpoints {
	return &binding.Endpoints{
		Field: "API", Handled: true,
		Handler: func(*slog.Logger, metrics.Observer) http.Handler { return h },
	}
}

// start embeds a service until the test ends. expect checks a response after a simulated minute.
func start(t *testing.T, c service.Config) (expect func(path, want string)) {
	s, err := service.New(c)
	if err != nil {
		t.Fatal(err)
	}
	mux, ended := http.NewServeMux(), make(chan error)
	mux.Handle("/", s.Probes())
	mux.Handle("/api", s.Endpoints())
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
		c.Transport.(*broker).expect(t, 1, "Close")
	})
	return func(path, want string) {
		t.Helper()
		time.Sleep(time.Minute)
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func verify(t *testing.T, c service.Config, wantCode int, want string) {
	t.Helper()
	var out strings.Builder
	code := operate.Run(t.Context(), operate.Config{Service: c},
		operate.Process{Args: []string{"verify"}, Stdout: &out, Stderr: &out})
	if code != wantCode || !strings.Contains(out.String(), want) {
		t.Errorf("verify: got exit code %d, want %d and %q:\n%s", code, wantCode, want, &out)
	}
}

func TestMissingHandlerFailsStartAndVerify(t *testing.T) {
	for want, change := range map[string]func(*binding.Set){
		"set Handlers.Mailer": func(s *binding.Set) { s.Consumer("mailer").Handled = false },
		"set Handlers.Mail,":  func(s *binding.Set) { s.AddQueue("mail", "Mail", false, nil) },
		"set Handlers.API":    func(s *binding.Set) { s.Endpoints.Handled = false },
		"set Handlers.Scope":  func(s *binding.Set) { s.Endpoints.LacksScope = true },
		"unknown field":       func(s *binding.Set) { s.Elsewhere = []string{"Stok"} },
		"has a handler, but":  func(s *binding.Set) { s.Elsewhere = []string{"Stock"} },
	} {
		c, _ := newConfig()
		c.Roles, c.Handlers.Endpoints = []string{"relay"}, endpoints(nil)
		change(&c.Handlers)
		if _, err := service.New(c); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		verify(t, c, operate.ExitProblems, want)
	}
}

func TestConsumerElsewhereIsInTheTopologyButDoesNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		c.Handlers.Consumer("mailer").Handled, c.Handlers.Elsewhere = false, []string{"Mailer"}
		close(b.joined)
		start(t, c)("/readyz", "200")
		b.expect(t, 0, "Run mailer")
		b.expect(t, 1, "Run stock")
		if got := c.Topology().Consumers; len(got) != 2 {
			t.Errorf("got the consumers %v", got)
		}
	})
}

func TestNoRoleTakesWorkBeforeMigrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		close(b.joined)
		var migrated atomic.Bool
		c.CheckMigrations = func(context.Context) error {
			if !migrated.Load() {
				return errors.New("version 7 is pending")
			}
			return nil
		}
		c.Handlers.Endpoints = endpoints(func(http.ResponseWriter, *http.Request) {})
		expect := start(t, c)
		expect("/healthz", "200")
		expect("/readyz", "waiting for migrations")
		expect("/readyz/serve", "waiting for migrations")
		expect("/api", "503")
		b.expect(t, 0, "Publisher")
		b.expect(t, 0, "Run ")
		c.Transport = nil
		verify(t, c, operate.ExitProblems, "PROBLEM  migrations: version 7 is pending")
		migrated.Store(true)
		expect("/readyz", "200")
		expect("/api", "200")
	})
}

func TestConsumersJoinIndependentlyBeforeTheServiceIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		b.lacks.Store(true)
		expect := start(t, c)
		expect("/readyz", "503 starting: consumer mailer, consumer stock\n")
		b.expect(t, 1, "Run stock")
		close(b.joined)
		expect("/readyz", "503 starting: consumer mailer\n")
		expect("/readyz/serve", "503")
		b.lacks.Store(false)
		expect("/readyz", "200")
	})
}

func TestEndpointsAreReadyDuringABrokerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		b.down.Store(true)
		c.Roles = []string{"consume", "serve"} // a relay's wait on a mutex would stop the clock
		c.Handlers.Endpoints = endpoints(func(http.ResponseWriter, *http.Request) {})
		expect := start(t, c)
		expect("/readyz", "503 starting: ")
		expect("/readyz/serve", "200")
		expect("/api", "200")
	})
}

var sizeLimit = transport.Finding{Severity: transport.Problem, Consumer: "stock", Message: "lossy"}

func TestFindingsAndMisspeltVariablesAreLoggedOnce(t *testing.T) {
	t.Setenv("OUTBOXGEN_BROKER_PASWORD", "hidden")
	t.Setenv("OUTBOXGEN_BROKER_PASSWORD", "hidden")
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		b.findings = []transport.Finding{sizeLimit}
		close(b.joined)
		c.Metrics = b
		expect := start(t, c)
		time.Sleep(10 * time.Minute)
		expect("/readyz", "200")
		b.expect(t, 1, "lossy")
		b.expect(t, 3, "problems: 1")
		b.expect(t, 1, "did you mean OUTBOXGEN_BROKER_PASSWORD?")
		b.expect(t, 0, "hidden")
	})
}

func TestVerifyFailsOnProblemsAndChangesNothing(t *testing.T) {
	t.Setenv("OUTBOXGEN_ROLE", "relay")
	c, b := newConfig()
	verify(t, c, operate.ExitOK, "did you mean OUTBOXGEN_ROLES?")
	b.findings = []transport.Finding{sizeLimit}
	verify(t, c, operate.ExitProblems, "PROBLEM  consumers: consumer stock: lossy")
	b.findings[0].Severity = transport.Warning
	verify(t, c, operate.ExitOK, "WARNING  consumers: consumer stock: lossy")
	b.expect(t, 0, "Ensure")
}

func TestShutdownFinishesRunningRequests(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	c, b := newConfig()
	urls, ended := make(chan string, 1), make(chan error)
	c.Logger = slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == "url" {
				urls <- a.Value.String()
			}
			return a
		},
	}))
	c.API.Listen = "127.0.0.1:0"
	c.Handlers.Endpoints = endpoints(func(w http.ResponseWriter, r *http.Request) {
		closing := make(chan struct{})
		r.Context().Value(http.ServerContextKey).(*http.Server).
			RegisterOnShutdown(func() { close(closing) })
		stop()
		if <-closing; r.Context().Err() == nil {
			w.WriteHeader(http.StatusCreated)
		}
	})
	go func() { ended <- service.Run(ctx, c) }()
	response, err := http.Get(<-urls)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := <-ended; err != nil || response.StatusCode != http.StatusCreated {
		t.Errorf("got %s and %v", response.Status, err)
	}
}

func TestSecretReadsAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte("hidden\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SHOP_URL_FILE", file)
	if got, err := service.Secret("SHOP_URL"); got != "hidden" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestEndpointsClosesThePortThatRunHasOpened(t *testing.T) {
	c, b := newConfig()
	c.Roles, c.API.Listen = []string{"serve"}, "127.0.0.1:0"
	c.Handlers.Endpoints = endpoints(func(http.ResponseWriter, *http.Request) {})
	s, err := service.New(c)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = s.Run(t.Context()) })

	var url string
	eventually.True(t, "the port is open", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		url = string(regexp.MustCompile(`http://127[\d.:]+`).Find(b.text))
		return url != ""
	})
	own := s.Endpoints()
	eventually.True(t, "the port is closed", func() bool {
		response, err := http.Get(url)
		return err != nil || response.Body.Close() != nil
	})

	response := httptest.NewRecorder()
	own.ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
	if response.Code != http.StatusOK {
		t.Errorf("got %d from the program's own server, want 200", response.Code)
	}
}
