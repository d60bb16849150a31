package motoenv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Account is an endpoint with its own queues and topics. It accepts any credentials.
type Account struct {
	// Address is the endpoint's host and port. TopicPrefix starts the ARN of every SNS topic.
	Address, TopicPrefix string

	t        testing.TB
	id, moto string
	hook     atomic.Pointer[Hook]
	changes  atomic.Int64
}

// Hook inspects a request, and reports whether it has answered instead of moto.
type Hook func(w http.ResponseWriter, r Request) (answered bool)

// NewAccount returns an empty account.
func (s *Server) NewAccount(t testing.TB) *Account {
	a := &Account{t: t, id: fmt.Sprint(100_000_000_000 + s.accounts.Add(1)), moto: s.address}
	a.Intercept(nil)
	front := httptest.NewServer(http.HandlerFunc(a.serve))
	t.Cleanup(front.Close)
	a.Address, a.TopicPrefix = front.Listener.Addr().String(), "arn:aws:sns:"+Region+":"+a.id+":"
	return a
}

// Intercept sets the account's hook, or removes it if hook is nil.
func (a *Account) Intercept(hook Hook) { a.hook.Store(&hook) }

// Fail returns a hook that answers every request with an error.
func Fail(status int, code, message string) Hook {
	return func(w http.ResponseWriter, r Request) bool {
		format := `{"__type": %q, "message": %q}`
		if r.IsSNS {
			format = "<ErrorResponse><Error><Code>%s</Code><Message>%s</Message></Error>" +
				"</ErrorResponse>"
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, format, code, message)
		return true
	}
}

var waitTime = regexp.MustCompile(`"WaitTimeSeconds":\d+`)

// serve implements long polls itself, since they would block moto's only thread.
func (a *Account) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	request, err := parse(r.Header, body)
	if err = errors.Join(err, request.checkLimits()); err != nil {
		a.t.Errorf("AWS would refuse %s: %v", request.Action, err)
	}
	if hook := *a.hook.Load(); hook != nil && hook(w, request) {
		return
	}
	if request.Action == "ReceiveMessage" {
		body = waitTime.ReplaceAll(body, []byte(`"WaitTimeSeconds":0`))
	} else if !strings.HasPrefix(request.Action, "Get") {
		defer a.changes.Add(1)
	}
	end := time.Now().Add(time.Duration(request.WaitTimeSeconds) * time.Second)
	for {
		seen := a.changes.Load()
		response, text := a.forward(r, body)
		if bytes.Contains(text, []byte("ReceiptHandle")) || !a.awaitChange(r.Context(), seen, end) {
			maps.Copy(w.Header(), response.Header)
			w.WriteHeader(response.StatusCode)
			_, _ = w.Write(text)
			return
		}
	}
}

func (a *Account) awaitChange(ctx context.Context, seen int64, end time.Time) bool {
	for tick := time.Tick(20 * time.Millisecond); time.Now().Before(end) && ctx.Err() == nil; {
		if <-tick; a.changes.Load() != seen {
			return true
		}
	}
	return false
}

func (a *Account) forward(r *http.Request, body []byte) (*http.Response, []byte) {
	out, _ := http.NewRequestWithContext(r.Context(), http.MethodPost, "http://"+a.moto,
		bytes.NewReader(body))
	out.Header, out.Close = r.Header.Clone(), true
	out.Header.Set("X-Moto-Account-Id", a.id)
	response, err := http.DefaultTransport.RoundTrip(out)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	return response, body
}
