// Package pubsubenv gives tests a double of Google Cloud Pub/Sub on a loopback port, without
// authentication. It can be stopped and restarted on the same port, with its messages.
//
// The double is Google's pstest, inside the process. An interceptor refuses what the service's
// documented limits forbid, which pstest accepts.
//
// The delivery of pstest differs from the service's. It delivers one message of a key at a time,
// never repeats a key's later messages, drops messages after ten minutes, and scans its whole
// backlog every 10 ms. By default, this package therefore keeps the messages itself and delivers
// them as Google documents for Pull. StreamingPull needs [Config.PlainDelivery].
//
// [Emulator] starts Google's emulator instead, where that is installed.
package pubsubenv

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	"cloud.google.com/go/pubsub/v2"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"cloud.google.com/go/pubsub/v2/pstest"
	"google.golang.org/api/option"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// Project is the project that [Server.Env] and [Client] select.
const Project = "test"

// Config configures the server that [Start] starts. The zero value is ready to use.
type Config struct {
	// PlainDelivery leaves the messages to pstest.
	PlainDelivery bool
}

// Interceptor sees a request, such as a *pubsubpb.PublishRequest for the method Publish. If it
// returns a response or an error, the server does not carry out the request.
type Interceptor func(method string, request any) (response any, err error)

// Server is a double of Pub/Sub inside this process. Its methods may be called concurrently.
type Server struct {
	address     string
	fake        *pstest.Server
	backlogs    *backlogs // nil with PlainDelivery
	interceptor atomic.Pointer[Interceptor]
	admin       sync.Mutex // pstest returns the settings that it stores, and changes them later

	mu       sync.Mutex
	running  *grpc.Server // nil while stopped
	listener net.Listener
}

// New returns a server of the test's own, which is closed when the test ends.
func New(t testing.TB) *Server {
	t.Helper()
	s, err := Start(Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Start starts a server, and returns once it is ready for clients.
func Start(config Config) (*Server, error) {
	port, err := process.FreePort()
	if err != nil {
		return nil, fmt.Errorf("pubsubenv: %w", err)
	}
	// Clients do not use pstest's own listener, which has no interceptors and cannot restart.
	s := &Server{
		address: fmt.Sprint("127.0.0.1:", port), fake: pstest.NewServerWithAddress("127.0.0.1:0"),
	}
	if !config.PlainDelivery {
		s.backlogs = &backlogs{byName: map[string]*backlog{}}
	}
	if err := s.Restart(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Address is the HOST:PORT where clients connect. It stays the same when the server is restarted.
func (s *Server) Address() string { return s.address }

// Env returns the variables, as NAME=VALUE, that connect a service to the server.
func (s *Server) Env() []string {
	return []string{"PUBSUB_PROJECT_ID=" + Project, "PUBSUB_EMULATOR_HOST=" + s.address}
}

// Stop stops the server: its clients lose their connections and cannot connect again. Topics,
// subscriptions, messages and their deadlines are kept.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		s.running.Stop()
		_ = s.listener.Close() // Serve may not have begun
		process.AwaitRelease(s.address)
		s.running = nil
	}
}

// Restart starts a stopped server on the same port. It does nothing if the server is running.
func (s *Server) Restart() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		return nil
	}
	l, err := net.Listen("tcp", s.address)
	if err != nil {
		return fmt.Errorf("pubsubenv: %w", err)
	}
	s.running = grpc.NewServer(grpc.MaxRecvMsgSize(math.MaxInt32), grpc.WaitForHandlers(true),
		grpc.UnaryInterceptor(s.serve), grpc.StreamInterceptor(s.serveStream))
	pubsubpb.RegisterPublisherServer(s.running, &s.fake.GServer)
	pubsubpb.RegisterSubscriberServer(s.running, &s.fake.GServer)
	iampb.RegisterIAMPolicyServer(s.running, &iampb.UnimplementedIAMPolicyServer{})
	s.listener = l
	go s.running.Serve(l)
	return nil
}

// Close stops the server for good.
func (s *Server) Close() error {
	s.Stop()
	return s.fake.Close()
}

// Intercept passes later requests to f, which replaces the previous interceptor and may be nil.
func (s *Server) Intercept(f Interceptor) { s.interceptor.Store(&f) }

func (s *Server) serve(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, pstest grpc.UnaryHandler,
) (any, error) {
	if f := s.interceptor.Load(); f != nil && *f != nil {
		response, err := (*f)(path.Base(info.FullMethod), request)
		if response != nil || err != nil {
			return response, err
		}
	}
	if err := checkLimits(request); err != nil {
		return nil, err
	}
	switch request.(type) {
	case *pubsubpb.PublishRequest, *pubsubpb.PullRequest, *pubsubpb.AcknowledgeRequest,
		*pubsubpb.ModifyAckDeadlineRequest:
		if s.backlogs == nil {
			return pstest(ctx, request)
		}
		return s.deliver(ctx, request)
	}
	s.admin.Lock()
	defer s.admin.Unlock()
	response, err := pstest(ctx, request)
	if err != nil {
		return nil, err
	}
	if s.backlogs != nil {
		s.backlogs.follow(request)
	}
	return proto.Clone(response.(proto.Message)), nil
}

func (s *Server) serveStream(
	server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, pstest grpc.StreamHandler,
) error {
	if s.backlogs != nil {
		return status.Error(codes.Unimplemented, "StreamingPull needs Config.PlainDelivery")
	}
	return pstest(server, stream)
}

// Client returns a client of Project at a loopback address, which is closed when the test ends. It
// never looks for credentials.
func Client(t testing.TB, address string, options ...grpc.DialOption) *pubsub.Client {
	t.Helper()
	promptly := grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1},
		MinConnectTimeout: 3 * time.Minute,
	}
	promptly.Backoff.MaxDelay = promptly.Backoff.BaseDelay
	conn, err := grpc.NewClient(address, append(options, grpc.WithConnectParams(promptly),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	client, err := pubsub.NewClient(context.Background(), Project, option.WithGRPCConn(conn))
	if err != nil {
		t.Fatal(err)
	}
	return client
}
