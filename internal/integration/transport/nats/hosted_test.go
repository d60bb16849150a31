//go:build servers

package servertest

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestRunningServiceUsesRotatedSecretsAndCertificates(t *testing.T) {
	for _, name := range []string{"OUTBOXGEN_NATS_PASSWORD", "OUTBOXGEN_NATS_TOKEN", "NATS_URL"} {
		t.Run(name, func(t *testing.T) { testRotation(t, name) })
	}
}

func testRotation(t *testing.T, variable string) {
	files, next := certs.New(t), certs.New(t)
	secure, secret := files.Server, "first"
	node := hosted(t, func(o *server.Options) {
		o.TLSConfig = secure
		if variable == "OUTBOXGEN_NATS_TOKEN" {
			o.Authorization = secret
		} else {
			o.Username, o.Password = "shop", secret
		}
	})
	value := func() string {
		if variable == "NATS_URL" {
			return strings.Replace(node.URL(), "//", "//shop:"+secret+"@", 1)
		}
		return secret
	}
	if variable == "OUTBOXGEN_NATS_PASSWORD" {
		t.Setenv("OUTBOXGEN_NATS_USERNAME", "shop")
	}
	files.Setenv(t, "OUTBOXGEN_NATS_TLS")
	rotate := certs.SetSecret(t, variable, value())
	var rejections atomic.Int64
	s := transporttest.New(t, outboxnats.TransportFromEnv(outboxnats.TransportConfig{},
		nats.Timeout(eventually.Patience), nats.ReconnectWait(50*time.Millisecond),
		nats.ReconnectJitter(0, 0),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) { rejections.Add(1) }),
	), "orders")
	consumer := s.Start()
	eventually.Receive(t, "the subscriber to join", consumer.Joined())
	p, err := s.Transport.Publisher(t.Context(), s.Topology)
	check(t, err)

	node.Stop()
	secure, secret = next.Server, "second"
	files.Rotate(t, next)
	check(t, node.Restart())
	eventually.True(t, "the client keeps trying", func() bool { return rejections.Load() > 2 })
	m := event("k", "{}")
	m.Topic = "orders"
	transporttest.AwaitRejection(t, p, m)
	transporttest.AwaitRejectedSubscriber(t, consumer)
	rotate(value())
	eventually.Succeeds(t, func() error { return p.Publish(t.Context(), m) })
	eventually.Receive(t, "the event", s.Handled)
}

func TestStreamsGetASizeIfTheAccountRequiresOne(t *testing.T) {
	file := certs.Write(t, []byte(`accounts { shop {
		users: [{user: admin, password: hunter2}]
		jetstream {max_file: 8MB, max_streams: 4, max_bytes_required: true}
	}}`))
	js := administer(t, hosted(t, func(o *server.Options) { check(t, o.ProcessConfigFile(file)) }))
	t.Setenv("OUTBOXGEN_NATS_USERNAME", "admin")
	t.Setenv("OUTBOXGEN_NATS_PASSWORD", "hunter2")
	t.Setenv("OUTBOXGEN_NATS_MAX_AGE", "1d")
	s := transporttest.New(t, fromEnv(), "orders")
	check(t, s.Ensure())
	s.ExpectProblems()
	stream, err := js.Stream(t.Context(), "orders")
	check(t, err)
	if c := stream.CachedInfo().Config; c.MaxBytes != 2<<20 || c.MaxAge != 24*time.Hour {
		t.Errorf("got %d bytes for %v, want 2 MiB for a day", c.MaxBytes, c.MaxAge)
	}

	t.Setenv("OUTBOXGEN_NATS_MAX_STREAM_BYTES", "100")
	s = transporttest.New(t, fromEnv(), "tiny")
	check(t, s.Ensure())
	s.ExpectProblems("is full")
}

func TestServiceLoggerLearnsOfAStreamWithoutALimit(t *testing.T) {
	hosted(t, func(*server.Options) {})
	var log strings.Builder
	s := transporttest.New(t, fromEnv(), "orders")
	s.Topology.Logger = slog.New(slog.NewTextHandler(&log, nil))
	check(t, s.Ensure())
	if want := "keeps every message"; !strings.Contains(log.String(), want) {
		t.Errorf("got the log %q, want %q in it", log.String(), want)
	}
}

func TestCheckWarnsOfStorageThatIsNearlyFull(t *testing.T) {
	for name, variable := range map[string]string{"account": "", "stream": "1000000"} {
		t.Run(name, func(t *testing.T) {
			file := certs.Write(t, []byte(`accounts { shop {
				users: [{user: admin, password: hunter2}], jetstream {max_file: 1000000}
			}}`))
			js := administer(t,
				hosted(t, func(o *server.Options) { check(t, o.ProcessConfigFile(file)) }))
			t.Setenv("OUTBOXGEN_NATS_USERNAME", "admin")
			t.Setenv("OUTBOXGEN_NATS_PASSWORD", "hunter2")
			t.Setenv("OUTBOXGEN_NATS_MAX_AGE", "24h")
			t.Setenv("OUTBOXGEN_NATS_MAX_STREAM_BYTES", variable)
			s := transporttest.New(t, fromEnv(), "orders")
			check(t, s.Ensure())

			for events := 1; events <= 17; events++ { // each fills 5%
				_, err := js.Publish(t.Context(), "orders", make([]byte, 50_000))
				check(t, err)
				if events != 15 && events != 17 {
					continue
				}
				found, err := s.Transport.Check(t.Context(), s.Topology)
				check(t, err)
				text := fmt.Sprint(found)
				warns := strings.Contains(text, "over 80% full") && strings.Contains(text, name)
				if warns != (events == 17) {
					t.Errorf("after %d events, got the findings %s", events, text)
				}
			}
		})
	}
}
