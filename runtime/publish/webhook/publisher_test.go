package outboxwebhook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/outboxtest/conformance"
)

var secret = "whsec_" + strings.Repeat("test", 8)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// handler is both an inbox.Handler and an outbox.Publisher.
type handler func(context.Context, *outbox.Message) error

func (h handler) Publish(ctx context.Context, m *outbox.Message) error { return h(ctx, m) }

func (h handler) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeApplied, h(ctx, m)
}

func returning(err error) handler {
	return func(context.Context, *outbox.Message) error { return err }
}

func receiverOf(t *testing.T, first handler, more ...inbox.Handler) *Receiver {
	config := ReceiverConfig{Secrets: []string{secret}, Logger: slog.New(slog.DiscardHandler)}
	r, err := NewReceiver(config, append([]inbox.Handler{first}, more...)...)
	must(t, err)
	return r
}

func publisherTo(t *testing.T, url string) *Publisher {
	e := Endpoint{URL: url, Secrets: []string{secret}}
	p, err := NewPublisher(PublisherConfig{
		Endpoints: map[string]Endpoint{conformance.Topic: e, "things": e},
	})
	must(t, err)
	t.Cleanup(p.Close)
	return p
}

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewTestServer(t, h)
	s.Start()
	return s.URL
}

func event() *outbox.Message {
	return &outbox.Message{ID: uuid.New(), Type: "a", Version: 1, Topic: conformance.Topic}
}

func verdict(err error) string {
	switch {
	case err == nil:
		return "published"
	case errors.Is(err, outbox.ErrUnreachable):
		return "unreachable"
	case errors.Is(err, outbox.ErrPermanent):
		return "permanent"
	case errors.Is(err, outbox.ErrHeld):
		return "held"
	}
	return "refused"
}

func TestPublisherClassifiesStatusesAndFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	var status atomic.Int64
	p := publisherTo(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/moved" {
			http.Redirect(w, r, "/moved", int(status.Load()))
		}
	}))
	for want, statuses := range map[string][]int64{
		"published": {200, 202, 204}, "permanent": {413},
		"unreachable": {401, 403, 404, 407, 410, 429, 502, 503, 504, 521, 530},
		"refused":     {301, 302, 303, 307, 308, 400, 422, 500},
	} {
		for _, s := range statuses {
			status.Store(s)
			if got := verdict(p.Publish(t.Context(), event())); got != want {
				t.Errorf("status %d: got %s, want %s", s, got, want)
			}
		}
	}
}

func TestPublisherDoesNotWaitForTheEndOfAResponse(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 4 * maxResponseBytes} {
		must(t, publisherTo(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = w.Write(make([]byte, size))
			w.(http.Flusher).Flush()
			<-t.Context().Done()
		})).Publish(t.Context(), event()))
	}
}

func TestErrorsRevealNoCredentials(t *testing.T) {
	t.Parallel()
	var errs []error
	for _, response := range []string{
		"", "hidden hidden\r\n\r\n", "HTTP/1.1 503 hidden\r\n\r\nhidden",
		"HTTP/1.1 302 Found\r\nLocation: %hidden\r\n\r\n",
	} {
		url := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if _, password, _ := r.BasicAuth(); password != "hidden" {
				t.Errorf("got the password %q", password)
			}
			conn, _, _ := w.(http.Hijacker).Hijack()
			defer conn.Close()
			fmt.Fprint(conn, response)
		})
		p := publisherTo(t, strings.Replace(url, "//", "//hidden:hidden@", 1)+"/hidden?hidden")
		errs = append(errs, p.Publish(t.Context(), event()), p.CheckTopic(t.Context(), "things"))
	}
	for _, e := range []Endpoint{
		{"http://a:hidden/", []string{secret}}, {"hidden://a", []string{secret}},
		{"http://a", []string{"whsec_hidden"}}, {"http://hidden@a", nil},
	} {
		_, err := NewPublisher(PublisherConfig{Endpoints: map[string]Endpoint{"a": e}})
		errs = append(errs, err)
	}
	for i, err := range errs {
		if err == nil || strings.Contains(err.Error(), "hidden") {
			t.Errorf("case %d: got %v, want an error without credentials", i, err)
		}
	}
}

type transport func() *http.Response

func (f transport) RoundTrip(*http.Request) (*http.Response, error) { return f(), nil }

func TestRelayHonoursRetryAfterUpToTheLimit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"60": time.Minute, "Sat, 01 Jan 2000 00:02:00 GMT": 2 * time.Minute,
		"99999999999999999999": 3 * time.Minute, "-5": 0,
	} {
		for _, status := range []int{429, 500, 503} {
			synctest.Test(t, func(t *testing.T) { // its clock starts in 2000
				if got := secondRequest(t, status, text); got < want || got > want+45*time.Second {
					t.Errorf("%d, Retry-After %s: waited %v, want %v", status, text, got, want)
				}
			})
		}
	}
}

func TestRateLimitPausesAllEventsAndCostsNoAttempts(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	p := publisherTo(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	for range 3 {
		got := verdict(p.Publish(t.Context(), event()))
		if got != "unreachable" || requests.Load() != 1 {
			t.Errorf("got %s after %d requests, want unreachable after 1", got, requests.Load())
		}
	}
}

// secondRequest returns how long a relay waits after a response.
func secondRequest(t *testing.T, status int, retryAfter string) (waited time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	p, began, requests := publisherTo(t, "http://localhost"), time.Now(), 0
	p.maxRetryAfter, p.transport = 3*time.Minute, transport(func() *http.Response {
		if requests++; requests == 2 {
			waited = time.Since(began)
			cancel()
		}
		return &http.Response{
			StatusCode: status, Header: http.Header{"Retry-After": {retryAfter}}, Body: http.NoBody,
		}
	})
	store := memstore.New(1)
	tx := store.Begin()
	_, err := tx.Enqueue(ctx, []outbox.Event{outboxtest.Event{}})
	must(t, errors.Join(err, tx.Commit()))
	r, err := outbox.NewRelay(store, p, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	must(t, r.Run(ctx))
	return waited
}

func TestCheckTopicProbesWithoutDeliveringAnEvent(t *testing.T) {
	t.Parallel()
	p := publisherTo(t, serve(t, receiverOf(t, nil).ServeHTTP))
	must(t, p.CheckTopic(t.Context(), "things"))
	if n, err := p.MaxPayload(t.Context(), "things"); n != 2<<20-64<<10 {
		t.Errorf("got a limit of %d, %v", n, err)
	}
	p.endpoints["things"].keys = keyring{[]byte("wrong")}
	for _, topic := range []string{"things", "unknown"} {
		if err := p.CheckTopic(t.Context(), topic); err == nil || errors.As(err, new(warning)) {
			t.Errorf("%s: got %v, want a problem", topic, err)
		}
	}
	err := publisherTo(t, serve(t, http.NotFound)).CheckTopic(t.Context(), "things")
	if !errors.As(err, new(warning)) {
		t.Errorf("got %v from an endpoint without OPTIONS, want a warning", err)
	}
}
