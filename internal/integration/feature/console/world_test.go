//go:build servers

// Package console_test tests the web console on real databases, and in a browser.
package console_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/memdir"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// secret is part of every value that may be personal data.
const secret = "s3cr3t"

// markup must stay text.
const markup = `"><img id=injected src=x>`

// world is two replicas of a console under a prefix, behind a proxy that alternates between them.
type world struct {
	*testing.T
	*sample.Service
	replicas         [2]*console.Handler
	origin, base     string
	fixture, address string
	types            []outbox.PayloadType // defaults to the sample's
	client           *http.Client
	access           atomic.Pointer[console.Access]

	tlsHost string // if set, the proxy has TLS and this name, and passes the name upstream
}

var engines = []string{"postgresql", "mysql", "sqlite"}

func eachEngine(t *testing.T, fixture string, test func(*world)) {
	t.Parallel()
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			test(newWorld(t, engine+"/"+fixture))
		})
	}
}

func newWorld(t *testing.T, fixture string) *world {
	w, address := &world{T: t}, filepath.Join(memdir.New(t), "db")
	if strings.HasPrefix(fixture, "postgresql") {
		address = postgresenv.New(t).URL
	} else if strings.HasPrefix(fixture, "mysql") {
		address = mysqlenv.New(t).With("multiStatements=true")
	}
	var err error
	w.fixture, w.address = fixture, address
	w.Service, err = sample.Open(t.Context(), fixture, address)
	w.must(err)
	t.Cleanup(w.Close)
	w.access.Store(&console.Access{Actor: "on-call", Write: true, Reveal: true})
	w.serve(parts.Of(w.Store))
	return w
}

func (w *world) serve(store storage.Store) {
	var turn atomic.Int32
	var upstream [2]*url.URL
	proxy := httptest.NewUnstartedServer(http.StripPrefix("/ops", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(upstream[turn.Add(1)%2])
			r.SetXForwarded()
			if w.tlsHost != "" {
				r.Out.Host = r.In.Host
			}
		},
	}))
	w.origin = "http://" + proxy.Listener.Addr().String()
	start := proxy.Start
	if w.tlsHost != "" {
		w.origin = strings.Replace(w.origin, "http://127.0.0.1", "https://"+w.tlsHost, 1)
		start = proxy.StartTLS
	}
	w.base = w.origin + "/ops/outbox/"
	if w.types == nil {
		w.types = sample.Types()
	}

	for i := range w.replicas {
		h, err := console.New(store, w.types, console.Config{
			Service: "shop/demo", Origins: []string{w.origin}, Consumers: sample.Consumers,
			Logger:    slog.New(slog.NewTextHandler(w.Output(), nil)),
			Authorise: func(*http.Request) (console.Access, error) { return *w.access.Load(), nil },
		})
		w.must(err)
		server := httptest.NewServer(http.StripPrefix("/outbox", h))
		w.Cleanup(h.Close)
		w.Cleanup(server.Close)
		w.replicas[i] = h
		upstream[i], _ = url.Parse(server.URL)
	}
	start()
	w.Cleanup(proxy.Close)
	jar, _ := cookiejar.New(nil)
	w.client = &http.Client{Jar: jar}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) enqueue(t outbox.EventType, key string, opts ...outbox.EnqueueOption) outbox.ID {
	w.Helper()
	o := sample.Order{Type: t, Key: secret + key, SKU: "TEA" + markup, Email: secret + "@mail"}
	id, err := w.Enqueue(w.Context(), o, append(opts, outbox.WithHeader("user", secret+"-h"))...)
	w.must(err)
	return id
}

func (w *world) count(state eventstore.State) (n int) {
	r, err := parts.Of(w.Store).CountEvents(w.Context(), eventstore.CountEventsParams{State: state})
	w.must(err)
	for _, c := range r.Counts {
		n += c.Events
	}
	return n
}

// drain runs a relay until no event is pending.
func (w *world) drain(broker sample.Broker) {
	w.relay(broker, func() bool { return w.count(eventstore.StatePending) == 0 })
}

func (w *world) relay(broker sample.Broker, until func() bool) {
	// The brokers call handlers, whose errors would differ if a busy machine made them time out.
	relay, err := outbox.NewRelay(w.Store, broker, outbox.Config{
		Logger:         slog.New(slog.DiscardHandler),
		PublishTimeout: eventually.Patience, Lease: 2 * eventually.Patience,
	})
	w.must(err)
	defer servicetest.Go(w, relay.Run)()
	eventually.True(w, "the relay's work", until)
}

var errRefused = outbox.Permanent(errors.New("refused " + secret + "@mail " + markup))

// kill enqueues n events, and makes every pending event a dead letter.
func (w *world) kill(t outbox.EventType, n int) (ids []string) {
	for i := range n {
		ids = append(ids, w.enqueue(t, fmt.Sprint("-", i)).String())
	}
	w.drain(func(context.Context, *outbox.Message) error { return errRefused })
	return ids
}

// park makes two consumers park the same event.
func (w *world) park() string {
	id := w.enqueue(sample.Placed, "-parked")
	w.drain(func(ctx context.Context, m *outbox.Message) (err error) {
		for _, name := range sample.Consumers[:2] {
			_, failed := w.Consumer(name, func(sample.Order) error { return errRefused }).
				Handle(ctx, m)
			err = errors.Join(err, failed)
		}
		return err
	})
	return id.String()
}

type page struct {
	w             *world
	status        int
	address, body string
}

// request sends one request, which is a POST if it has a form.
func (w *world) request(address string, form url.Values) page {
	w.Helper()
	r, err := http.NewRequest(http.MethodGet, w.base+strings.TrimPrefix(address, "./"),
		strings.NewReader(form.Encode()))
	w.must(err)
	if form != nil {
		r.Method = http.MethodPost
		r.Header.Set("Origin", w.origin)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := w.client.Do(r)
	w.must(err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	w.must(err)
	address = strings.TrimPrefix(response.Request.URL.String(), w.base)
	return page{w, response.StatusCode, address, string(body)}
}

func (w *world) get(address string) page { return w.request(address, nil).loaded() }

func (w *world) post(address, form string) page {
	values, _ := url.ParseQuery(form)
	return w.request(address, values).loaded()
}

// pollWhile follows the page's polls, as its script would.
func (p page) pollWhile(pattern string) page {
	eventually.True(p.w, p.address, func() bool {
		if p.all(pattern) != nil {
			p = p.w.request(p.all(`data-poll="(.*?)"`)[0], nil)
		}
		return p.all(pattern) == nil
	})
	return p
}

func (p page) loaded() page   { return p.pollWhile(`(data-waiting)`) }
func (p page) finished() page { return p.pollWhile(`data-poll="([^"]+)"`) }
func (p page) ids() []string  { return p.all(`data-row href="event\?id=(.*?)"`) }

// all returns the first group of every match.
func (p page) all(pattern string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(p.body, -1) {
		found = append(found, html.UnescapeString(match[1]))
	}
	return found
}

// listed returns the ids on all pages of the list that starts at an address.
func (w *world) listed(address string) (ids []string) {
	for next := []string{address}; next != nil && len(ids) < 10_000; {
		p := w.get(next[0]).is(200)
		ids, next = append(ids, p.ids()...), p.all(`rel="next" href="(.*?)"`)
	}
	return ids
}

func (p page) section(id string) page {
	_, p.body, _ = strings.Cut(p.body, `<section id="`+id+`"`)
	p.body, _, _ = strings.Cut(p.body, "</section>")
	return p
}

// form returns the page's hidden fields, with a reason.
func (p page) form() url.Values {
	form, values := url.Values{"reason": {"ticket 7"}}, p.all(`"hidden" name="\w+" value="(.*?)"`)
	for i, name := range p.all(`"hidden" name="(\w+)"`) {
		form.Add(name, values[i])
	}
	return form
}

func (p page) submit() page { return p.w.request("confirm", p.form()).finished() }

func (p page) is(status int) page {
	p.w.Helper()
	if p.status != status {
		p.w.Errorf("%s: got status %d, want %d", p.address, p.status, status)
	}
	return p
}

func (p page) has(texts ...string) page   { p.w.Helper(); return p.check(true, texts) }
func (p page) lacks(texts ...string) page { p.w.Helper(); return p.check(false, texts) }

func (p page) check(want bool, texts []string) page {
	p.w.Helper()
	for _, text := range texts {
		if strings.Contains(p.body, text) != want {
			p.w.Errorf("%s: contains %q: want %v in\n%s", p.address, text, want,
				strings.Fields(regexp.MustCompile(`<.*?>`).ReplaceAllString(p.body, " ")))
		}
	}
	return p
}

func (w *world) want(name string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s: got %v, want %v", name, got, want)
	}
}

// logged returns the audit entries of a command.
func (w *world) logged(command string) (entries []string) {
	r, err := parts.Of(w.Store).ListActions(w.Context(), eventstore.ListActionsParams{Limit: 1000})
	w.must(err)
	for _, a := range r.Actions {
		if a.Command == command {
			entries = append(entries, fmt.Sprint(a.Actor, ", ", a.Reason, ", ", a.Events))
		}
	}
	return entries
}

// selections returns the selections in the audit entries of a command, newest first.
func (w *world) selections(command string) (all []string) {
	r, err := parts.Of(w.Store).ListActions(w.Context(), eventstore.ListActionsParams{Limit: 1000})
	w.must(err)
	for _, a := range r.Actions {
		if a.Command == command {
			all = append(all, a.Selection)
		}
	}
	return all
}

// slowStore holds searches until release is closed.
type slowStore struct {
	*storetest.Store
	release chan struct{}
}

func (s slowStore) Parts() storage.Parts { return s.ReplacedBy(s) }

func (s slowStore) FindEvents(
	ctx context.Context, p eventstore.FindEventsParams,
) (eventstore.FindEventsResult, error) {
	select {
	case <-s.release:
	case <-ctx.Done():
	}
	return s.Store.FindEvents(ctx, p)
}
