package outboxwebhook

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestPolicySurvivesItsHeader(t *testing.T) {
	for _, want := range []relayed.Policy{
		{}, {Blocks: true}, {HasLimit: true, MinDelay: 90 * time.Second, MaxDelay: time.Hour},
		{MinDelay: time.Microsecond, MaxDelay: time.Second, IsMixed: true},
	} {
		if got := parsePolicy(formatPolicy(want) + " later=1"); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for _, text := range []string{"delay", "delay=2s..1s", "delay=-1s..1s", "delay=..1s"} {
		if got := parsePolicy(text); got != (relayed.Policy{}) {
			t.Errorf("%q: got %+v, want no policy", text, got)
		}
	}
}

// policyEndpoint accepts events with a policy in the header, and times out if that is empty.
type policyEndpoint struct{ policy string }

func (e *policyEndpoint) RoundTrip(*http.Request) (*http.Response, error) {
	if e.policy == "" {
		return nil, context.DeadlineExceeded
	}
	header := http.Header{headerMaxBytes: {"1000"}, headerPolicy: {e.policy}}
	return &http.Response{StatusCode: http.StatusNoContent, Header: header, Body: http.NoBody}, nil
}

func TestUnansweredRequestHasTheRememberedPolicy(t *testing.T) {
	server := new(policyEndpoint)
	secrets := []string{"whsec_" + strings.Repeat("A", 32)}
	p, err := NewPublisher(PublisherConfig{
		Endpoints: map[string]Endpoint{"orders": {URL: "http://localhost", Secrets: secrets}},
		Transport: server,
	})
	if err != nil {
		t.Fatal(err)
	}

	for i, step := range []struct {
		event, answer string
		want          relayed.Policy
	}{
		{event: "order.placed"},
		{event: "order.placed", answer: "block"},
		{event: "order.placed", want: relayed.Policy{Blocks: true}},
		{event: "order.paid", want: relayed.Policy{HasLimit: true}}, // not answered yet
		{event: "order.paid", answer: "none"},
		{event: "order.paid"},
	} {
		server.policy = step.answer
		m := &outbox.Message{Topic: "orders", Type: step.event, Version: 1, Payload: []byte("{}")}
		err := p.Publish(t.Context(), m)
		if got := relayed.PolicyOf(err); got != step.want || (err == nil) != (step.answer != "") {
			t.Errorf("step %d: got %+v and the error %v, want %+v", i, got, err, step.want)
		}
	}
}

// configured is a consumer that has only a configuration.
type configured struct {
	inbox.Maintained
	config inbox.Config
}

func (c configured) Config() inbox.Config { return c.config }

func TestCheckWarnsOfABackoffThatSendersMayNotFollow(t *testing.T) {
	external := []inbox.Format{{External: true}}
	for _, c := range []struct {
		config inbox.Config
		want   string
	}{
		{inbox.Config{Formats: external}, ""},
		{inbox.Config{MaxRetryDelay: time.Hour}, ""},
		{inbox.Config{MaxRetryDelay: 2 * time.Hour}, "MaxRetryAfter"},
		{inbox.Config{MaxRetryDelay: time.Minute, Formats: external}, "external events"},
	} {
		var r report.Report
		checkBackoff(r.About("billing", ""), configured{config: c.config}, time.Hour)
		got, _ := r.Result()
		if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: got %v, want a warning with %q", c.config, got, c.want)
		}
	}
}

func (configured) Handles(event string) bool { return event == "order.placed" }

func TestAcceptedRequestAnnouncesThePolicyForItsEvent(t *testing.T) {
	blocking := configured{config: inbox.Config{OnFailure: inbox.PolicyBlock}}
	for _, c := range []struct {
		consumer    configured
		event, want string
	}{
		{blocking, "order.placed", "block retry"},
		{blocking, "order.paid", "none"},
		{configured{}, "order.placed", "retry"},
	} {
		r, h := &Receiver{insisting: findInsisting([]inbox.Handler{c.consumer})}, http.Header{}
		r.announcePolicy(h, c.event, nil)
		if got := h.Get(headerPolicy); got != c.want {
			t.Errorf("%s: got %q, want %q", c.event, got, c.want)
		}
	}
}
