package outboxwebhook

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	outboxtransport "github.com/outboxgen/outboxgen/runtime/transport"
)

// setFile sets the variable name_FILE, and returns a function that replaces the file's contents.
func setFile(t *testing.T, name, contents string) (write func(string)) {
	path := filepath.Join(t.TempDir(), name)
	t.Setenv(name+"_FILE", path)
	write = func(contents string) { must(t, os.WriteFile(path, []byte(contents), 0o600)) }
	write(contents)
	return write
}

func TestBothSidesUseRotatedSecrets(t *testing.T) {
	rotateReceiver := setFile(t, "WEBHOOK_SECRETS", secret)
	topology := outboxtransport.Topology{
		Topics:    []string{"things"},
		Consumers: []outboxtransport.Consumer{{Name: "stock", Handler: returning(nil)}},
	}
	r, err := TransportFromEnv(TransportConfig{}).newReceiver(topology, subscribe.Config{})
	must(t, err)
	servicetest.Go(t, r.Run)
	server := httptest.NewTestServer(t, r)
	server.Start()
	rotateSender := setFile(t, "WEBHOOK_SECRETS", secret)
	t.Setenv("WEBHOOK_URL", server.URL)
	p, err := TransportFromEnv(TransportConfig{}).newPublisher(topology)
	must(t, err)
	defer p.Close()

	next := "whsec_" + strings.Repeat("next", 8)
	rotateReceiver(next)
	err = p.Publish(t.Context(), &outbox.Message{Topic: "things", Payload: []byte("{}")})
	if !errors.Is(err, outboxtransport.ErrCredentials) || !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got %v, want an outage with rejected credentials", err)
	}
	for _, contents := range []string{next, "incomplete"} {
		rotateSender(contents)
		must(t, p.CheckTopic(t.Context(), "things"))
	}
}

func TestOnlyGitHubsOwnRequestsMayExceedTheDefaultLimit(t *testing.T) {
	t.Setenv("WEBHOOK_REPOS_SECRETS", secret)
	body := make([]byte, 3<<20)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(body)
	signed := fmt.Sprintf("sha256=%x", mac.Sum(nil))
	for _, c := range []struct {
		sender, limit, signature string
		want                     int
	}{
		{"github", "", signed, http.StatusNoContent},
		{"github", "", "", http.StatusRequestEntityTooLarge},
		{"github", "", "sha256=00", http.StatusRequestEntityTooLarge},
		{"github", "2097152", signed, http.StatusRequestEntityTooLarge},
		{"stripe", "", signed, http.StatusRequestEntityTooLarge},
	} {
		t.Setenv("WEBHOOK_SENDERS", "repos="+c.sender)
		t.Setenv("WEBHOOK_MAX_BYTES", c.limit)
		r, err := TransportFromEnv(TransportConfig{}).newReceiver(outboxtransport.Topology{
			Consumers: []outboxtransport.Consumer{{Name: "stock", Handler: returning(nil)}},
		}, subscribe.Config{})
		must(t, err)
		for _, length := range []int64{int64(len(body)), -1} {
			request := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body))
			request.ContentLength = length
			request.Header.Set(headerGitHubSignature, c.signature)
			if _, got := r.read(httptest.NewRecorder(), request); got != c.want {
				t.Errorf("%+v with the length %d: got status %d", c, length, got)
			}
		}
	}
}
