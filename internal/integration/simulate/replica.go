package simulate

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// Change makes one replica or command differ from the others, as another release or role would.
type Change func(*service.Config)

// Roles runs only the named roles.
func Roles(names ...string) Change { return func(c *service.Config) { c.Roles = names } }

// config returns the configuration of one process. Call closeStore when the process has ended.
func (w *World) config(changes []Change) (c service.Config, closeStore func()) {
	w.Helper()
	c = service.Config{
		Transport: w.transport(), Logger: slog.New(slog.NewTextHandler(w.Output(), nil)),
	}
	closeStore = func() {}
	if w.single != nil {
		s := w.connect(w.single.Location)
		c.Store = storetest.Polled{Store: storetest.Of(s.Store)} // several stores never watch
		c.Handlers, closeStore = w.bind(s.Store, ""), s.close
	} else {
		c.Handlers = w.bind(new(events.Store), "")
		c.Stores = &stores.Config{
			List: w.listed, Open: w.open,
			ForRequest: func(r *http.Request) (string, error) { return r.Header.Get("Store"), nil },
		}
	}
	for _, change := range changes {
		change(&c)
	}
	return c, closeStore
}

func (w *World) open(_ context.Context, d *stores.Database) (stores.Opened, error) {
	db, err := d.OpenDB("sqlite")
	if err != nil {
		return stores.Opened{}, err
	}
	store := events.NewStore(db)
	return stores.Opened{
		Store: store, Handlers: w.bind(store, d.Name),
		Migrate: func(ctx context.Context) error { return migrate(ctx, db) },
	}, nil
}

// Replica is a running process of the service, with its own connections.
type Replica struct {
	*servicetest.Replica

	w          *World
	api        http.Handler
	values     *lastValues
	disconnect func()
	hasCrashed atomic.Bool
}

// Start runs a replica until its Stop is called or the test ends.
func (w *World) Start(changes ...Change) *Replica {
	w.Helper()
	config, closeStore := w.config(changes)
	w.Cleanup(closeStore)
	r := &Replica{w: w, values: new(lastValues), disconnect: closeStore}
	config.Metrics = r.values
	s, err := service.New(config)
	w.Must(err)
	// The service would listen on a real socket if its endpoints were not mounted before Run.
	r.api = s.Endpoints()
	run := func(ctx context.Context) error {
		if err := s.Run(ctx); !r.hasCrashed.Load() {
			return err
		}
		return nil
	}
	r.Replica = &servicetest.Replica{Service: s, Stop: servicetest.Go(w, run)}
	return r
}

// Crash ends a replica of a single store as a kill would. The replica first loses its database, so
// it records nothing about its running handlers.
func (r *Replica) Crash() {
	r.hasCrashed.Store(true)
	r.disconnect()
	r.Stop()
}

// Event is like [Store.Event] for one of several stores, but enqueues in this replica, and so wakes
// this replica's relay.
func (r *Replica) Event(s *Store) (label string) {
	r.w.Helper()
	eventually.Succeeds(r.w, func() error { // until the replica has opened the store
		return r.UseStore(r.w.Context(), s.Location.Name,
			func(_ context.Context, own service.Store) error {
				label = (&Store{Store: own.(*events.Store), w: r.w}).Event()
				return nil
			})
	})
	return label
}

// Request sends a request, always with the same idempotency key, and returns the status code. A
// service with a single store ignores the store's name.
func (r *Replica) Request(store string) int {
	request := httptest.NewRequest("PUT", "/ledgers/main/lines/1",
		strings.NewReader(`{"label": "x"}`))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", `"the only key"`)
	request.Header.Set("Store", store)
	response := httptest.NewRecorder()
	r.api.ServeHTTP(response, request)
	return response.Code
}

// lastValues keeps the last measurement of each metric and set of labels.
type lastValues struct{ sync.Map }

func (v *lastValues) Observe(m metrics.Measurement) {
	v.Store(fmt.Sprint(m.Name, m.LabelValues), m.Value)
}

// Gauge returns the replica's last measurement of a metric, or nil if there is none.
func (r *Replica) Gauge(m *metrics.Metric, labels ...string) any {
	got, _ := r.values.Load(fmt.Sprint(m.Name, labels))
	return got
}

// AwaitGauge waits until the replica's last measurement of a metric is want.
func (r *Replica) AwaitGauge(m *metrics.Metric, want float64, labels ...string) {
	r.w.Helper()
	eventually.Equal(r.w, fmt.Sprint(m.Name, labels),
		func() any { return r.Gauge(m, labels...) }, any(want))
}

// Console returns a function that sends a request to a web console, as an operator who may write.
// The request is a POST if it has a form. The output's first line is the status code.
func (w *World) Console(c console.Config) func(path, form string) Output {
	w.Helper()
	config, closeStore := w.config(nil)
	w.Cleanup(closeStore)
	c.Logger = config.Logger
	c.Authorise = func(*http.Request) (console.Access, error) {
		return console.Access{Actor: "test", Write: true}, nil
	}
	var handler *console.Handler
	var err error
	if config.Stores != nil {
		handler, err = console.NewForStores(*config.Stores, config.Handlers.Types, c)
	} else {
		handler, err = console.New(config.Store, config.Handlers.Types, c)
	}
	w.Must(err)
	w.Cleanup(handler.Close)
	return func(path, form string) Output {
		request := httptest.NewRequest("GET", "http://localhost"+path, strings.NewReader(form))
		if form != "" {
			request.Method = "POST"
			request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			request.Header.Set("Origin", "http://localhost")
		}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		return w.output(fmt.Sprint(response.Code, "\n", response.Body))
	}
}
