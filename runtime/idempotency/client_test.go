package idempotency

import (
	"errors"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// refusing answers with a status and Retry-After, and counts the requests for each key.
type refusing struct {
	status int
	keys   map[string]int
}

func (f refusing) RoundTrip(r *http.Request) (*http.Response, error) {
	f.keys[r.Header.Get(KeyHeader)]++
	return &http.Response{StatusCode: f.status, Header: http.Header{"Retry-After": {"20"}}}, nil
}

func TestClientRetriesWithOneKeyUntilItsLimits(t *testing.T) {
	for _, test := range []struct {
		status, attempts int
		ttl              time.Duration
	}{{400, 1, 0}, {422, 1, 0}, {409, 8, 0}, {429, 8, 0}, {502, 8, 0}, {503, 3, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			server := refusing{test.status, map[string]int{}}
			c := &Client{BaseURL: "http://127.0.0.1", HTTP: &http.Client{Transport: server}}
			_, err := Call[struct{}](t.Context(), c, &Endpoint{TTL: test.ttl}, struct{}{})
			var call *CallError
			if !errors.As(err, &call) || problemOf(err).Status != test.status ||
				server.keys[strconv.Quote(call.Key)] != test.attempts {
				t.Errorf("%+v: got requests %v and error %v", test, server.keys, err)
			}
		})
	}
}
