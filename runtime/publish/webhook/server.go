package outboxwebhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// sharedServer is the HTTP server that a transport's subscribers share.
type sharedServer struct {
	mu    sync.Mutex
	users int
	stop  context.CancelFunc
	ended chan struct{}
	err   error // valid once ended is closed

	// running maps the names of the running receiver's consumers to their subscribers.
	running atomic.Pointer[map[string]*subscribe.Pushed]
}

// serverUser keeps the server running.
type serverUser struct {
	*sharedServer
	consumer string // empty unless it can be paused
	address  string
	open     func() (*Receiver, error)
	joined   broker.Signal
}

func (s *serverUser) Joined() <-chan struct{}            { return s.joined.Done() }
func (s *serverUser) Lag(context.Context) (int64, error) { return 0, errors.ErrUnsupported }

// Pushed implements broker.Pushed.
func (*serverUser) Pushed() {}

// CanPause implements broker.SelfPausing.
func (s *serverUser) CanPause() bool { return s.consumer != "" }

// Stopped implements broker.SelfPausing.
func (s *serverUser) Stopped() bool {
	running := s.running.Load()
	if running == nil {
		return false
	}
	c := (*running)[s.consumer]
	return c != nil && c.Paused()
}

func (s *serverUser) Run(ctx context.Context) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	s.joined.Fire()
	select {
	case <-ctx.Done():
		return s.leave()
	case <-s.ended:
		err := s.err
		return cmp.Or(s.leave(), err)
	}
}

// enter starts the server for its first user.
func (s *serverUser) enter(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		receiver, err := s.open()
		if err != nil {
			return err
		}
		listener, err := net.Listen("tcp", s.address)
		if err != nil {
			return fmt.Errorf("outboxwebhook: %w", err)
		}
		receiver.roster.DelayReadiness(ctx)
		s.running.Store(&receiver.byName)
		ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
		s.ended = make(chan struct{})
		go func() {
			defer close(s.ended)
			s.err = serveReceiver(ctx, listener, receiver)
		}()
	}
	s.users++
	return nil
}

// leave drains the server after its last user.
func (s *sharedServer) leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users--; s.users > 0 {
		return nil
	}
	s.stop()
	<-s.ended
	return s.err
}

func serveReceiver(ctx context.Context, listener net.Listener, receiver *Receiver) error {
	s := &http.Server{
		Handler: receiver, ReadTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute,
	}
	defer s.Close()
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		defer stop()
		served <- s.Serve(listener)
	}()
	err := receiver.Run(ctx)
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_ = s.Shutdown(closing) // senders retry any request that gets no answer
	if failed := <-served; !errors.Is(failed, http.ErrServerClosed) {
		return errors.Join(err, failed)
	}
	return err
}
