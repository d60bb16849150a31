package storesuite

import (
	"compress/gzip"
	"context"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func oneAccount(*http.Request) string { return "account-ann" }

// wrap returns the middleware around a handler that writes a row and then calls respond.
func (s *keySuite[Tx]) wrap(respond func(http.ResponseWriter)) http.Handler {
	return idempotency.Middleware(s.store, &s.endpoint, oneAccount, unlogged)(
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.is(s.write(r.Context(), idempotency.TxFrom[Tx](r.Context(), &s.endpoint)), nil)
			respond(w)
		}))
}

// post sends the suite's key with a body of unknown length, and checks the status.
func (s *keySuite[Tx]) post(
	h http.Handler, target, body string, want int,
) *httptest.ResponseRecorder {
	s.Helper()
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodPost, target, io.NopCloser(strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/json; charset=utf-8")
	r.Header[idempotency.KeyHeader] = strings.Fields(s.request.Key)
	if h.ServeHTTP(w, r); w.Code != want {
		s.Errorf("%s %.40s: got %d %.200s, want %d", target, body, w.Code, w.Body, want)
	}
	return w
}

func (s *keySuite[Tx]) testHeaders() {
	s.endpoint.Headers = []string{"X-Declared", "Set-Cookie"}
	h := s.wrap(func(w http.ResponseWriter) {
		for name := range strings.FieldsSeq("Content-Type ETag X-Declared X-Other Set-Cookie") {
			w.Header().Set(name, "v")
		}
		w.WriteHeader(201)
		_, _ = io.WriteString(w, "\xffdone")
	})
	if got := s.post(h, "/a?x=1&y=2", `{"a":1,"b":2}`, 201).Header(); len(got) != 5 {
		s.Errorf("got headers %v, want the handler's five", got)
	}
	s.request.Key = `"` + s.request.Key + `"`
	got := s.post(h, "/a?y=2&x=1", `{"b": 2.0, "a": 1}`, 201)
	want := http.Header{
		"Content-Type": {"v"}, "Etag": {"v"}, "X-Declared": {"v"}, "Idempotency-Replayed": {"true"},
	}
	if !reflect.DeepEqual(got.Header(), want) || got.Body.String() != "\xffdone" {
		s.Errorf("got headers %v and body %q, want %v", got.Header(), got.Body, want)
	}
	s.post(h, "/b?x=1&y=2", `{"a":1,"b":2}`, 422)
	s.post(h, "/a?x=1&y=3", `{"a":1,"b":2}`, 422)
	s.post(http.StripPrefix("/v2", h), "/v2/a?x=1&y=2", `{"a":1,"b":2}`, 422)
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testBodyReadEarlier() {
	form := func(before func(*http.Request), h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			before(r)
			h.ServeHTTP(w, r)
		})
	}
	h := s.wrap(func(http.ResponseWriter) {})
	drain := func(r *http.Request) { r.ContentLength, _ = io.Copy(io.Discard, r.Body) }
	s.post(form(drain, h), "/", "amount=1", 500)
	drainChunked := func(r *http.Request) {
		drain(r)
		r.ContentLength, r.TransferEncoding = -1, []string{"chunked"}
	}
	s.post(form(drainChunked, h), "/", "amount=1", 400)
	h = form(func(r *http.Request) { s.is(r.ParseForm(), nil) }, h)
	s.post(h, "/", "amount=1", 200)
	s.post(h, "/", "amount=1", 200)
	s.post(h, "/", "amount=2", 422)
	s.rows(1, 1)

	scope := func(r *http.Request) string { return r.FormValue("account") }
	h = idempotency.Middleware(s.store, &s.endpoint, scope, unlogged)(http.HandlerFunc(
		func(w http.ResponseWriter, r *http.Request) { w.Header().Set("ETag", r.FormValue("n")) }))
	got := s.post(form(func(*http.Request) {}, h), "/?account=bob", "n=3", 200).Header()
	if got.Get("ETag") != "3" {
		s.Errorf("got the form value %q, want 3", got.Get("ETag"))
	}
}

// The request of one endpoint in two releases.
type (
	oldCharge struct {
		Amount int64 `json:"amount"`
	}
	newCharge struct {
		Amount   int64  `json:"amount"`
		Currency string `json:"currency"`
		Channel  string `json:"channel" default:"web"`
	}
)

func echoHandler[T, Tx any](s *keySuite[Tx], store storage.Store) http.Handler {
	return idempotency.Handler(store, &s.endpoint, oneAccount,
		func(ctx context.Context, tx Tx, in T) (T, error) { return in, s.write(ctx, tx) },
		unlogged)
}

func (s *keySuite[Tx]) testBadRequests() {
	h, key := echoHandler[oldCharge](s, s.store), s.request.Key
	for _, s.request.Key = range []string{
		"", "42", `"` + key, key + " " + key, "{" + key + "}", uuid.Nil.String(),
	} {
		s.post(h, "/", `{"amount":1}`, 400)
	}
	s.request.Key = key
	for body, want := range map[string]int{
		``: 400, `{`: 400, `[]`: 400, `{"amount":"1"}`: 400, `{"amount":1} x`: 400, "\"\xff\"": 400,
		`{"amount":1,"x":` + strings.Repeat("[", 128) + strings.Repeat("]", 128) + `}`: 400,
		strings.Repeat("[", 1<<20): 400, strings.Repeat(" ", 1<<20) + "1": 413,
	} {
		got := s.post(h, "/", body, want).Header().Get("Content-Type")
		if got != "application/problem+json" {
			s.Errorf("%.40s: got content type %q, want a problem", body, got)
		}
	}
	s.rows(0, 0)
	s.post(h, "/", `{"amount":1}`, 200)
	s.rows(1, 1)
}

func (s *keySuite[Tx]) testBadResponses() {
	for _, respond := range []func(http.ResponseWriter){
		func(w http.ResponseWriter) { _, _ = w.Write(make([]byte, 256<<10+1)) },
		func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() },
		func(w http.ResponseWriter) { w.WriteHeader(201); panic("late") },
		func(w http.ResponseWriter) { _, _ = w.Write([]byte("{")); http.Error(w, "late", 500) },
		func(w http.ResponseWriter) { w.WriteHeader(402); w.WriteHeader(500) },
	} {
		s.post(s.wrap(respond), "/", "", 500)
	}
	for _, status := range []int{400, 429, 502, 402} {
		s.rows(0, 0)
		s.post(s.wrap(func(w http.ResponseWriter) { w.WriteHeader(status) }), "/", "", status)
	}
	s.post(s.wrap(func(http.ResponseWriter) {}), "/", "", 402)
	s.rows(0, 1)
}

func (s *keySuite[Tx]) testReleases() {
	older, newer := echoHandler[oldCharge](s, s.store), echoHandler[newCharge](s, s.other)
	replays := func(first, second http.Handler, body string) {
		s.request = newKeyRequest()
		want := s.post(first, "/", body, 200).Body.String()
		if got := s.post(second, "/", body, 200).Body.String(); got != want {
			s.Errorf("got %s, want %s", got, want)
		}
	}
	s.post(newer, "/", `{"amount":1}`, 400)
	replays(older, newer, `{"amount":1}`)
	replays(s.wrap(func(http.ResponseWriter) {}), newer, `{"amount":1}`)
	replays(newer, older, `{"amount":1,"currency":"EUR"}`)
	s.post(older, "/", `{"amount":1,"currency":"USD"}`, 422)
	const implicit, explicit = `{"amount":1,"currency":"EUR"}`,
		`{"amount":1,"currency":"EUR","channel":"web"}`
	s.post(newer, "/", explicit, 200)
	s.post(newer, "/", strings.Replace(explicit, "web", "app", 1), 422)
	replays(newer, older, explicit)
	s.post(older, "/", implicit, 200)
	s.rows(4, 4)
}

// withRequestHeader sets a header before it calls h.
func withRequestHeader(h http.Handler, name, value string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(name, value)
		h.ServeHTTP(w, r)
	})
}

func (s *keySuite[Tx]) testEncodings() {
	h := s.wrap(func(http.ResponseWriter) {})
	for _, encode := range []func(w io.Writer, a, b string) (header, value string){
		func(w io.Writer, a, b string) (string, string) {
			_, _ = io.WriteString(w, a+"&"+b)
			return "Content-Type", "application/x-www-form-urlencoded"
		},
		func(w io.Writer, a, b string) (string, string) {
			form := multipart.NewWriter(w)
			_, _, _ = form.WriteField(a[:1], a), form.WriteField(b[:1], b), form.Close()
			return "Content-Type", form.FormDataContentType()
		},
		func(w io.Writer, a, b string) (string, string) {
			z := gzip.NewWriter(w)
			_, _ = io.WriteString(z, `{"`+a+`":1,"`+b+`":1}`)
			_ = z.Close()
			return "Content-Encoding", "gzip"
		},
	} {
		send := func(a, b string, want int) {
			var body strings.Builder
			name, value := encode(&body, a, b)
			s.post(withRequestHeader(h, name, value), "/", body.String(), want)
		}
		s.request = newKeyRequest()
		send("y=1", "x=1", 200)
		send("x=1", "y=1", 200)
		send("x=1", "y=2", 422)
		send("x=1", "z=1", 422)
	}
	s.rows(3, 3)
}

func (s *keySuite[Tx]) testOptionalKey() {
	s.endpoint.OptionalKey = true
	h := s.wrap(func(http.ResponseWriter) {})
	for _, s.request.Key = range []string{s.request.Key, s.request.Key, "", ""} {
		s.post(h, "/", "{}", 200)
	}
	s.post(h, "/", "not JSON", 200)
	s.post(s.wrap(func(w http.ResponseWriter) { w.WriteHeader(402) }), "/", "{}", 402)
	s.post(withRequestHeader(h, idempotency.KeyHeader, ""), "/", "{}", 400)
	s.expect(s.store, false, nil)
	_, err := idempotency.Sweep(s.Context(), s.store)
	s.is(err, nil)
	s.rows(5, 1)
}

func (s *keySuite[Tx]) testOuterHeaders() {
	h := s.wrap(func(w http.ResponseWriter) {
		w.Header().Set("Etag", w.Header().Get("X-Id"))
		w.Header().Del("X-Id")
		w.Header().Add("Vary", "inner")
	})
	outer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name := range strings.FieldsSeq("X-Id Vary Content-Encoding") {
			w.Header().Set(name, "outer")
		}
		h.ServeHTTP(w, r)
	})
	got := []http.Header{s.post(outer, "/", "", 200).Header(), s.post(h, "/", "", 200).Header()}
	want := []http.Header{
		{"Etag": {"outer"}, "X-Id": nil, "Vary": {"outer", "inner"}, "Content-Encoding": {"outer"}},
		{"Etag": {"outer"}, "Idempotency-Replayed": {"true"}},
	}
	if !reflect.DeepEqual(got, want) {
		s.Errorf("got headers %v, want %v", got, want)
	}
}
