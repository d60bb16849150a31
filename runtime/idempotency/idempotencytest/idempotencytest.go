// Package idempotencytest helps to test idempotent endpoints and their clients.
package idempotencytest

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// NewRequest returns a request for a handler, with a JSON body and a random idempotency key.
func NewRequest(method, target, body string) *http.Request {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(idempotency.KeyHeader, uuid.NewString())
	return r
}

// RequireReplayed sends r to h twice, and fails the test unless the second response is a replay of
// the first, which it returns. Check afterwards that the effect happened once.
func RequireReplayed(t testing.TB, h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	t.Helper()
	body, err := io.ReadAll(cmp.Or[io.ReadCloser](r.Body, http.NoBody))
	if err != nil {
		t.Fatalf("read the request: %v", err)
	}
	send := func() *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
		h.ServeHTTP(w, r)
		return w
	}
	first, second := send(), send()
	if second.Header().Get(idempotency.ReplayedHeader) != "true" || second.Code != first.Code ||
		second.Body.String() != first.Body.String() {
		t.Fatalf("the retry was not a replay: got %d %s, then %d %s",
			first.Code, first.Body, second.Code, second.Body)
	}
	return first
}

// LoseResponses returns a transport that delivers every request through next, but loses the first n
// responses. A nil next means http.DefaultTransport.
func LoseResponses(next http.RoundTripper, n int) http.RoundTripper {
	t := &lossy{next: next}
	if next == nil {
		t.next = http.DefaultTransport
	}
	t.left.Store(int64(n))
	return t
}

type lossy struct {
	next http.RoundTripper
	left atomic.Int64
}

func (t *lossy) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err != nil || t.left.Add(-1) < 0 {
		return response, err
	}
	_ = response.Body.Close()
	return nil, errors.New("idempotencytest: the response was lost")
}
