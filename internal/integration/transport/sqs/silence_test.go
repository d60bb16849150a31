//go:build servers

package sqs_test

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/silenthttp"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	outboxsqs "github.com/outboxgen/outboxgen/runtime/publish/sqs"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func TestRequestAfterATimeoutUsesANewConnection(t *testing.T) {
	clients := map[string]func(*testing.T, transport.Transport) (send func(context.Context)){
		"SNS": ensuringATopic, "SQS": measuringLag,
	}
	for service, client := range clients {
		for name, hasBundle := range map[string]bool{"plain": false, "bundle": true} {
			t.Run(service+"/"+name, func(t *testing.T) {
				var handler silenthttp.Handler
				serveAsAWS(t, httptest.NewUnstartedServer(&handler), hasBundle)
				handler.Check(t, client(t, outboxsqs.TransportFromEnv(outboxsqs.TransportConfig{})))
			})
		}
	}
}

func testSilentSQS(w *world) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	defer silent.Close()
	account := w.account
	account.SQS = w.at(silent.Listener.Addr().String()).SQS
	over := outboxsqs.NewTransport(account, outboxsqs.TransportConfig{})
	defer over.Close()

	findings, err := over.Check(w.Context(), transport.Topology{Topics: []string{topic}})
	if err != nil || len(findings) != 1 || findings[0].Severity != transport.Warning {
		w.Errorf("got %v, %v, want a warning about the queue", findings, err)
	}
}

func ensuringATopic(_ *testing.T, over transport.Transport) func(context.Context) {
	return func(ctx context.Context) {
		_ = over.Ensure(ctx, transport.Topology{Service: "shop", Topics: []string{"orders"}})
	}
}

func measuringLag(t *testing.T, over transport.Transport) func(context.Context) {
	var unused struct{ inbox.Handler }
	consumer := transport.Consumer{Name: "stock", Topics: []string{"orders"}, Handler: unused}
	s, err := over.Subscriber(t.Context(), transport.Topology{Service: "shop"}, consumer,
		subscribe.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context) { _, _ = s.Lag(ctx) }
}

// serveAsAWS starts a server, and replaces the machine's AWS settings so that they lead to it.
func serveAsAWS(t *testing.T, server *httptest.Server, hasBundle bool) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	if hasBundle {
		server.StartTLS()
		certificate := &pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}
		t.Setenv("AWS_CA_BUNDLE", certs.Write(t, pem.EncodeToMemory(certificate)))
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)

	missing := filepath.Join(t.TempDir(), "missing")
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy",
		"AWS_SHARED_CREDENTIALS_FILE": missing, "AWS_CONFIG_FILE": missing,
		"SNS_TOPIC_PREFIX": "arn:aws:sns:eu-west-1:123456789012:", "SQS_EMULATOR_URL": "",
	} {
		t.Setenv(name, value)
	}
}
