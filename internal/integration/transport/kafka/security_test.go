//go:build servers

package servertest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// TestTLSAndSASL also has a message refused, for which the publisher connects a second time.
func TestTLSAndSASL(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer certified.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(certified.Certificate())
	w := newWorld(t, kfake.EnableSASL(),
		kfake.TLS(&tls.Config{Certificates: certified.TLS.Certificates}))
	secure := func(password string) []kgo.Opt {
		return []kgo.Opt{
			kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}),
			kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha256Mechanism()),
		}
	}
	batch := batchOf(3)
	batch[1].Payload = []byte(strings.Repeat("x", maxBytes))
	options := append(secure("admin"), kgo.ProducerBatchMaxBytes(maxBytes))
	errs := w.publisher(t, options...).PublishBatch(t.Context(), batch)
	if errs[0] != nil || !errors.Is(errs[1], outbox.ErrPermanent) || errs[2] != nil {
		t.Errorf("got %v, want only the second message refused", errs)
	}
	got := make(chan outbox.ID, 10)
	w.start(t, subscribe.Config{}, handing(got), secure("admin")...)
	eventually.Receive(t, "a delivery", got)
	eventually.Receive(t, "a delivery", got)

	err := w.publisher(t, secure("wrong")...).Publish(t.Context(), batch[0])
	if !errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("with a wrong password: got %v, want ErrUnreachable", err)
	}
}
