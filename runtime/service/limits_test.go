package service_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

var errSmallTopic = errors.New("the topic is too small")

// capturedStore adds the methods of a catalogue with relay.mode: debezium.
type capturedStore struct {
	service.Store
	captureMethods
}

type captureMethods struct{ eventstore.CaptureStore }

func (s capturedStore) Parts() storage.Parts {
	p := *parts.Of(s.Store)
	p.Capture = s
	return &p
}

func (capturedStore) HeartbeatTopic() string { return "beats" }

// limitedBroker calls check for the transport's CheckLimits.
type limitedBroker struct {
	*broker
	check func(context.Context) error
}

func (b limitedBroker) CheckLimits(ctx context.Context, _ transport.Topology) ([]string, error) {
	return nil, b.check(ctx)
}

// sweeper reads nothing, and its topic is too small while small is set.
type sweeper struct {
	outbox.Publisher
	small atomic.Bool
}

func (*sweeper) WatchBroker(ctx context.Context, _ eventstore.WatchParams) error {
	<-ctx.Done()
	return nil
}

func (s *sweeper) CheckLimits(context.Context, []outbox.PayloadType) ([]string, error) {
	if s.small.Load() {
		return nil, errSmallTopic
	}
	return nil, nil
}

// sweeping is a transport whose Check reports nothing.
type sweeping struct {
	*broker
	sweeper *sweeper
}

func (s sweeping) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return s.sweeper, nil
}

func newCapturedConfig(role string) (service.Config, *broker) {
	c, b := newConfig()
	c.Store, c.Roles = capturedStore{Store: memstore.New(1)}, []string{role}
	c.Handlers.Types = []outbox.PayloadType{{Captured: true}}
	c.Handlers.Endpoints = endpoints(nil)
	c.Handlers.Endpoints.Handler = func(*slog.Logger, metrics.Observer) http.Handler {
		_ = b.record("serving")
		return http.NotFoundHandler()
	}
	return c, b
}

func TestEndpointsStartUnlessATopicIsKnownToBeTooSmall(t *testing.T) {
	for want, check := range map[error]func(context.Context) error{
		errSmallTopic: func(context.Context) error { return errSmallTopic },
		nil:           func(context.Context) error { time.Sleep(time.Hour); return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			c, b := newCapturedConfig("serve")
			c.Transport = limitedBroker{b, check}
			s, err := service.New(c)
			if err != nil {
				t.Fatal(err)
			}
			s.Endpoints()
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- s.Run(ctx) }()
			time.Sleep(3 * time.Second)
			b.expect(t, map[error]int{nil: 1}[want], "serving")
			stop()
			if err := <-ended; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

func TestLoweredLimitRaisesTheGaugeOfARunningSweeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newCapturedConfig("relay")
		s := new(sweeper)
		c.Transport, c.Metrics = sweeping{b, s}, b
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- service.Run(ctx, c) }()
		time.Sleep(30 * time.Second)
		s.small.Store(true)
		time.Sleep(12 * time.Minute)
		b.expect(t, 12, "problems: 1")
		b.expect(t, 1, "problems: 0")
		s.small.Store(false)
		time.Sleep(3 * time.Minute)
		b.expect(t, 2, "problems: 0")
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// healthyCodec reports no findings, after the broker has reported its own.
type healthyCodec struct{ transport.Codec }

func (healthyCodec) Variables() []string { return nil }

func (healthyCodec) Check(context.Context) ([]transport.Finding, error) {
	time.Sleep(time.Second)
	return nil, nil
}

func TestHealthySchemasDoNotClearTheBrokersProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, b := newConfig()
		b.findings = []transport.Finding{sizeLimit}
		c.Roles, c.Codec, c.Metrics = []string{"relay"}, healthyCodec{}, b
		start(t, c)("/readyz", "200")
		b.expect(t, 2, "problems: 1")
		b.expect(t, 0, "problems: 0")
	})
}
