//go:build servers

package webhook_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-github/v93/github"
	stripe "github.com/stripe/stripe-go/v85/webhook"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxwebhook "github.com/outboxgen/outboxgen/runtime/publish/webhook"
)

const chargeBody = `{"id":"evt_1","type":"charge.succeeded","data":{"object":{"ref":"a"}}}`

func stripeSignature(secret, body string, age time.Duration) string {
	return stripe.GenerateTestSignedPayload(&stripe.UnsignedPayload{
		Payload: []byte(body), Secret: secret, Timestamp: time.Now().Add(-age),
	}).Header
}

func githubSignature(secret, body string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(body))
	return fmt.Sprintf("sha256=%x", mac.Sum(nil))
}

func verifier(v outboxwebhook.Verifier, err error) outboxwebhook.Verifier {
	if err != nil {
		panic(err)
	}
	return v
}

func TestStripeVerifierAgreesWithStripeGo(t *testing.T) {
	const secret = "whsec_a"
	v := verifier(outboxwebhook.Stripe("whsec_old", secret))
	good := stripeSignature(secret, chargeBody, 0)
	timestamp, signature, _ := strings.Cut(good, ",")
	for header, want := range map[string]bool{
		good: true,
		timestamp + ",v1=00,v1=zz,v0=00," + signature:               true,
		stripeSignature(secret, chargeBody, time.Minute):            true,
		stripeSignature(secret, chargeBody, 6*time.Minute):          false,
		stripeSignature(secret, chargeBody+" ", 0):                  false,
		stripeSignature("whsec_b", chargeBody, 0):                   false,
		timestamp + "," + strings.Replace(signature, "v1", "v0", 1): false,
		timestamp + ",v1=": false, timestamp: false, signature: false, "": false,
	} {
		verified, got := v.Verify(http.Header{"Stripe-Signature": {header}}, []byte(chargeBody))
		theirs := stripe.ValidatePayload([]byte(chargeBody), header, secret)
		if got != want || (theirs == nil) != want || got && verified.ID != "evt_1" {
			t.Errorf("%q: got %v, %v; stripe-go: %v; want %v", header, verified, got, theirs, want)
		}
	}
}

func TestGitHubVerifierAgreesWithGoGitHub(t *testing.T) {
	const secret, body = "a secret", `{"action":"opened"}`
	v := verifier(outboxwebhook.GitHub("old", secret))
	good := githubSignature(secret, body)
	for header, want := range map[string]bool{
		good: true, "sha256=" + strings.ToUpper(good[7:]): true,
		githubSignature(secret, body+" "): false, githubSignature("other", body): false,
		good[7:]: false, good[:len(good)-2]: false, "sha256=": false, "": false,
	} {
		h := http.Header{}
		h.Set(github.SHA256SignatureHeader, header)
		_, got := v.Verify(h, []byte(body))
		theirs := github.ValidateSignature(header, []byte(body), []byte(secret))
		if got != want || (theirs == nil) != want {
			t.Errorf("%q: got %v; go-github: %v; want %v", header, got, theirs, want)
		}
	}
}

// senders is a consumer of Stripe's and GitHub's events. It records the last message.
type senders struct{ last string }

func (s *senders) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	s.last = fmt.Sprintf("%s %s %s", m.Topic, m.Type, m.Payload)
	return inbox.OutcomeApplied, nil
}

func (*senders) Upkeep(context.Context) error { return nil }

func (*senders) Config() inbox.Config {
	return inbox.Config{Formats: []inbox.Format{{
		Event: "charge.succeeded@1", Topic: "payments", WireType: "charge.succeeded",
		Type: []string{"body.type"}, ID: []string{"body.id"}, Payload: "body.data.object",
	}, {
		Event: "issues.opened@1", Topic: "github", WireType: "issues.opened",
		Type: []string{"header.X-GitHub-Event", "body.action"},
		ID:   []string{"header.X-GitHub-Delivery"},
	}}}
}

func TestSignatureDeterminesTheTopic(t *testing.T) {
	const opened = `{"action":"opened"}`
	const own = `{"specversion":"1.0","id":"1","type":"order.paid@1","outboxtopic":"orders",
		"data":{"type":"inner"}}`
	consumer := new(senders)
	config := outboxwebhook.ReceiverConfig{
		Senders: map[string]outboxwebhook.Verifier{
			"payments": verifier(outboxwebhook.Stripe("s")),
			"github":   verifier(outboxwebhook.GitHub("g")),
		},
		Logger: slog.New(slog.DiscardHandler),
	}
	receiver, err := outboxwebhook.NewReceiver(config, consumer)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ body, stripe, github, want string }{
		{chargeBody, "s", "", `204 payments charge.succeeded {"ref":"a"}`},
		{opened, "", "g", "204 github issues.opened " + opened},
		{chargeBody, "", "g", "204 github wire:issues"},
		{own, "s", "", "204 payments wire:inner"},
		{chargeBody, "g", "s", "401 "},
		{chargeBody, "s", "g", "503 "},
	} {
		request := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader([]byte(c.body)))
		request.Header.Set("Stripe-Signature", stripeSignature(c.stripe, c.body, 0))
		request.Header.Set(github.SHA256SignatureHeader, githubSignature(c.github, c.body))
		request.Header.Set(github.EventTypeHeader, "issues")
		request.Header.Set(github.DeliveryIDHeader, "1")
		response := httptest.NewRecorder()
		consumer.last = ""
		receiver.ServeHTTP(response, request)
		if got := fmt.Sprint(response.Code, " ", consumer.last); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	config.Senders["payment"] = config.Senders["payments"]
	if _, err := outboxwebhook.NewReceiver(config, consumer); err == nil {
		t.Error("a sender with a misspelt topic was accepted")
	}
}
