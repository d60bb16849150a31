// Package outboxgrpc makes unary gRPC methods idempotent. docs/guides/endpoints.md is the guide.
package outboxgrpc

import (
	"context"
	"net/http"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/internal/rpc"
)

// Methods maps full method names, such as /shop.v1.Charges/Create, to the middleware methods of a
// generated store, such as store.ChargeCreateMiddleware.
type Methods map[string]idempotency.MiddlewareFunc

// UnaryServerInterceptor runs the listed methods once per key, and passes other calls through. The
// key is the metadata "idempotency-key". scope returns a stable id of the caller; with
// "scope: none" it may be nil. Chain the interceptor after authentication.
//
// A method writes through the generated TxFrom function or Store.Atomically, and any error rolls
// the writes back. Headers are held back until the commit, even those of grpc.SendHeader. For that
// reason, grpc.SetSendCompressor works only in an earlier interceptor. Trailers are not replayed.
//
// New servers should pass [idempotency.RetryInTrailers] and [idempotency.PassFailures].
//
// UnaryServerInterceptor panics if a listed method streams, or is missing from its service.
func UnaryServerInterceptor(
	methods Methods, scope func(context.Context) string, opts ...idempotency.Option,
) grpc.UnaryServerInterceptor {
	listed := rpc.Methods(methods, opts)
	return func(
		ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
	) (any, error) {
		method := listed[info.FullMethod]
		if method == nil {
			return next(ctx, request)
		}
		call := rpc.Call{
			Keys:    metadata.ValueFromIncomingContext(ctx, keyName),
			Request: request,
			Handle: func(ctx context.Context) rpc.Result {
				return handle(ctx, request, next)
			},
		}
		if scope != nil {
			call.Scope = scope(ctx)
		}
		result, failure := method.Serve(ctx, call)
		header := metadata.MD{}
		for name, values := range result.Header {
			header.Append(name, values...)
		}
		send := grpc.SetHeader
		if failure != nil && failure.TrailersOnly {
			send = grpc.SetTrailer
		}
		_ = send(ctx, header) // a client that has gone retries
		if failure != nil {
			_ = grpc.SetTrailer(ctx, metadata.Pairs(rpc.ErrorTrailer, failure.Name))
			return nil, &statusError{failure, status.New(codes.Code(failure.Code), failure.Message)}
		}
		return result.Response, result.Err
	}
}

const keyName = "idempotency-key"

func handle(ctx context.Context, request any, next grpc.UnaryHandler) (r rpc.Result) {
	held := &heldStream{
		ServerTransportStream: grpc.ServerTransportStreamFromContext(ctx), header: http.Header{},
	}
	if held.ServerTransportStream != nil {
		ctx = grpc.NewContextWithServerTransportStream(ctx, held)
	}
	r.Response, r.Err = next(ctx, request)
	if s, ok := status.FromError(r.Err); ok {
		r.Code = rpc.Code(s.Code())
	}
	held.mu.Lock()
	defer held.mu.Unlock()
	r.Header = held.header.Clone()
	return r
}

// heldStream collects a method's headers instead of sending them.
type heldStream struct {
	grpc.ServerTransportStream
	mu     sync.Mutex
	header http.Header
}

func (s *heldStream) SetHeader(md metadata.MD) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	rpc.AddHeaders(s.header, md)
	return nil
}

func (s *heldStream) SendHeader(md metadata.MD) error { return s.SetHeader(md) }

// statusError gives an error a status, without hiding the error from errors.Is and errors.As.
type statusError struct {
	error
	status *status.Status
}

func (e *statusError) GRPCStatus() *status.Status { return e.status }
func (e *statusError) Unwrap() error              { return e.error }
