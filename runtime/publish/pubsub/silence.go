package outboxpubsub

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cloud.google.com/go/pubsub/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// probeInterval is how long a call waits for its answer before each probe of its connection.
	probeInterval = 20 * time.Second
	// probeTimeout is how long a connection has to answer a probe.
	probeTimeout = 10 * time.Second
	// probeMethod is gRPC's standard health check. The server need not implement or permit it,
	// because a refusal also shows that the connection works.
	probeMethod = "/grpc.health.v1.Health/Check"
)

// renewingClient holds a client, and replaces it when one of its connections is silent. gRPC keeps
// a connection however many calls go unanswered, and Google's servers may refuse frequent pings.
//
// An unanswered call does not prove silence, since a pull on an idle subscription gets no answer
// either. It only causes a probe on the same connection.
type renewingClient struct {
	open    func(watch grpc.DialOption) (*pubsub.Client, error)
	current atomic.Pointer[watchedClient]

	mu       sync.Mutex // orders replacements and close
	isClosed bool
}

func newRenewingClient(
	open func(watch grpc.DialOption) (*pubsub.Client, error),
) (*renewingClient, error) {
	c := &renewingClient{open: open}
	return c, c.connect()
}

func (c *renewingClient) get() *pubsub.Client { return c.current.Load().client }

func (c *renewingClient) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isClosed = true
	_ = c.get().Close()
}

// connect makes a new client the current one.
func (c *renewingClient) connect() (err error) {
	w := &watchedClient{owner: c}
	if w.client, err = c.open(grpc.WithChainUnaryInterceptor(w.intercept)); err != nil {
		return err
	}
	c.current.Store(w)
	return nil
}

// replace ends the calls of a silent client. It replaces all of the client's connections, because
// they usually share the cause.
func (c *renewingClient) replace(silent *watchedClient) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed || c.current.Load() != silent {
		return
	}
	if err := c.connect(); err != nil {
		return // the calls still fail as an outage, and the next probe tries again
	}
	_ = silent.client.Close()
}

// watchedClient is a client whose unanswered calls cause probes.
type watchedClient struct {
	owner   *renewingClient
	client  *pubsub.Client
	probing sync.Map // has each *grpc.ClientConn with a running probe
}

var errReplaced = status.Error(codes.Unavailable, "a silent connection was replaced")

// intercept implements grpc.UnaryClientInterceptor.
func (w *watchedClient) intercept(
	ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	waiting, stopWaiting := context.WithCancel(context.Background())
	defer stopWaiting()
	overdue := time.AfterFunc(probeInterval, func() {
		for again := true; again; again = waits.Sleep(waiting, probeInterval) {
			w.probe(conn, invoke)
		}
	})
	defer overdue.Stop()

	err := invoke(ctx, method, request, reply, conn, options...)
	switch code := status.Code(err); {
	case code == codes.DeadlineExceeded:
		go w.probe(conn, invoke)
	case code == codes.Canceled && w.owner.current.Load() != w:
		return errReplaced
	}
	return err
}

// probe replaces the client if an established connection does not answer. gRPC limits the time to
// connect by itself.
func (w *watchedClient) probe(conn *grpc.ClientConn, invoke grpc.UnaryInvoker) {
	if conn.GetState() != connectivity.Ready {
		return
	}
	if _, isRunning := w.probing.LoadOrStore(conn, true); isRunning {
		return
	}
	defer w.probing.Delete(conn)

	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	err := invoke(ctx, probeMethod, new(emptypb.Empty), new(emptypb.Empty), conn)
	if status.Code(err) == codes.DeadlineExceeded {
		w.owner.replace(w)
	}
}
