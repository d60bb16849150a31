package console

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
)

func TestGuardChecksClientHostAndOrigin(t *testing.T) {
	const local, remote = "127.0.0.1:9", "192.0.2.1:9"
	reading := Config{Authorise: allow}
	shared := Config{
		Origins: []string{"https://OPS.example:443/"},
		Authorise: func(r *http.Request) (Access, error) {
			if r.Header.Get("User") == "banned" {
				return Access{Actor: "banned"}, errors.New("private detail")
			}
			return Access{Actor: r.Header.Get("User")}, nil
		},
	}
	for _, c := range []struct {
		config                   Config
		client, request, headers string
		want                     int
	}{
		{reading, local, "GET localhost:1/dead", "", 200},
		{reading, "[::1]:9", "GET [::1]:1/console.css", "", 200},
		{shared, local, "GET localhost/dead", "", 403},
		{reading, local, "GET localhost.example/dead", "", 403},
		{reading, local, "GET localhost/dead", "Sec-Fetch-Site=cross-site", 403},
		{reading, local, "POST localhost:1/hide", "Origin=http://localhost:1", 303},
		{reading, local, "POST localhost:1/hide", "Origin=http://localhost:2", 403},
		{reading, local, "POST localhost/confirm", "Origin=http://localhost", 403},
		{reading, local, "POST localhost/reveal", "Origin=http://localhost", 403},
		{shared, remote, "GET ops.example/dead", "User=a", 200},
		{shared, remote, "GET ops.example/dead", "", 403},
		{shared, remote, "GET ops.example/dead", "User=banned", 403},
		{shared, remote, "GET other.example/dead", "User=a", 403},
		{shared, remote, "POST ops.example/hide", "User=a Origin=https://ops.example", 303},
		{shared, remote, "POST ops.example/hide", "User=a Origin=http://ops.example", 403},
		{shared, remote, "POST ops.example/hide", "User=a Origin=null", 403},
		{shared, remote, "POST ops.example/hide", "User=a", 403},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		r, w := httptest.NewRequest(method, "http://"+target, nil), httptest.NewRecorder()
		r.RemoteAddr = c.client
		for header := range strings.FieldsSeq(c.headers) {
			name, value, _ := strings.Cut(header, "=")
			r.Header.Set(name, value)
		}
		newHandler(t, c.config).ServeHTTP(w, r)
		if w.Code != c.want || strings.Contains(w.Body.String(), "private detail") ||
			!strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s from %s with %s: got %d, want %d", c.request, c.client, c.headers, w.Code,
				c.want)
		}
	}
}

func newHandler(t *testing.T, config Config) *Handler {
	h, err := New(memstore.New(1), nil, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

func allow(*http.Request) (Access, error) { return Access{Actor: "a"}, nil }

func TestNewNeedsAuthoriseAndValidOrigins(t *testing.T) {
	for _, c := range []Config{
		{},
		{Origins: []string{"https://ops.example"}},
		{Origins: []string{"ops.example"}, Authorise: allow},
		{Origins: []string{"https://ops.example/outbox"}, Authorise: allow},
	} {
		if _, err := New(memstore.New(1), nil, c); err == nil {
			t.Errorf("%v was accepted", c.Origins)
		}
	}
}
