//go:build unix && servers

package rabbitmq_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testenv/certs"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// interceptedSocket calls a function before the client declares a queue with its arguments.
type interceptedSocket struct {
	net.Conn
	beforeDeclaration func()
}

func (s interceptedSocket) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("x-single-active-consumer")) {
		s.beforeDeclaration()
	}
	return s.Conn.Write(p)
}

func testQueueDeletedDuringItsCheck(w *world) {
	admin := w.channel()
	remove := sync.OnceFunc(func() {
		if _, err := admin.QueueDelete(w.queue.Name, false, false, false); err != nil {
			w.Error(err)
		}
	})
	w.server.Configure = func(c *amqp.Config) {
		c.Dial = func(network, address string) (net.Conn, error) {
			socket, err := net.Dial(network, address)
			return interceptedSocket{socket, remove}, err
		}
	}
	w.expectError(w.consume().wait(), subscribe.ErrConsumerGone, "no queue")
	_, err := w.channel().QueueDeclarePassive(w.queue.Name, true, false, false, false, nil)
	w.expectError(err, nil, "no queue")
}

// The argument that keeps the check from creating a queue must not hide another difference.
func testEachArgumentIsCompared(w *world) {
	w.server.ManagementURL = ""
	for name, value := range (amqp.Table{
		"x-single-active-consumer": false, "x-overflow": "drop-head", "x-delivery-limit": 5,
		"x-message-ttl": 1000, "x-expires": 3_600_000,
	}) {
		arguments := amqp.Table{
			"x-queue-type": "quorum", "x-single-active-consumer": true,
			"x-overflow": "reject-publish", "x-delivery-limit": math.MaxInt32,
		}
		arguments[name] = value
		_, err := w.channel().QueueDeclare(name, true, false, false, false, arguments)
		w.must(err)
		w.queue.Name = name
		s, err := w.queue.subscriber(w.server, handler(nil), subscription{})
		w.must(err)
		want := w.ensureQueue(w.queue)
		if got := s.CheckOrder(w.Context()); want != nil && fmt.Sprint(got) != want.Error() {
			w.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

// terminateTLS returns the address of a proxy that adds TLS to the node.
func (w *world) terminateTLS(config *tls.Config) string {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	w.must(err)
	w.Cleanup(func() { _ = listener.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", w.proxy.Address()); err == nil {
				go forward(server, client)
				go forward(client, server)
			}
		}
	}()
	return listener.Addr().String()
}

// secretFiles are the files that the variables name. Parallel tests cannot set variables, so each
// server's transport is created before its tests start.
type secretFiles struct {
	transport.Transport
	certificates certs.Files
	setURL       func(string)
}

func newSecretFiles(t *testing.T) secretFiles {
	f := secretFiles{certificates: certs.New(t)}
	f.certificates.Setenv(t, "OUTBOXGEN_RABBITMQ_TLS")
	f.setURL = certs.SetSecret(t, "RABBITMQ_URL", "amqps://127.0.0.1:0") // replaced before use
	f.Transport = outboxrabbitmq.TransportFromEnv(outboxrabbitmq.TransportConfig{})
	return f
}

func testRotation(w *world, files secretFiles) {
	defer files.Close()
	p, err := files.Publisher(w.Context(), transport.Topology{})
	w.must(err)
	next := certs.New(w)
	files.certificates.Rotate(w, next)
	valid := strings.Replace(w.at(w.terminateTLS(next.Server)).URLs[0], "amqp:", "amqps:", 1)
	files.setURL(strings.Replace(valid, "@", "-expired@", 1))
	transporttest.AwaitRejection(w.T, p, event("k", "{}"))
	files.setURL(valid)
	eventually.Succeeds(w, func() error { return p.Publish(w.Context(), event("k", "{}")) })
}
