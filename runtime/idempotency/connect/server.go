// Package outboxconnect makes unary Connect methods idempotent, in the Connect, gRPC and gRPC-Web
// protocols. It is for connect-go v1; the module connectv2 is for v2. docs/guides/endpoints.md is
// the guide.
package outboxconnect

import (
	"context"
	"errors"
	"maps"
	"net/http"

	"connectrpc.com/connect"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/internal/rpc"
)

// Methods maps procedures, such as /shop.v1.Charges/Create, to the middleware methods of a
// generated store, such as store.ChargeCreateMiddleware.
type Methods map[string]idempotency.MiddlewareFunc

// ServerInterceptor runs the listed methods once per key, and passes other calls through. The key
// is the header Idempotency-Key. scope returns a stable id of the caller; with "scope: none" it may
// be nil. List the interceptor after authentication.
//
// A method writes through the generated TxFrom function or Store.Atomically, and any error rolls
// the writes back. Trailers are not replayed. Earlier interceptors must read a response through its
// Any method, because a replay is not a *connect.Response.
//
// ServerInterceptor panics if a listed method streams, or is missing from its service.
func ServerInterceptor(
	methods Methods, scope func(context.Context, connect.AnyRequest) string,
	opts ...idempotency.Option,
) connect.Interceptor {
	return &server{rpc.Methods(methods, opts), scope}
}

type server struct {
	methods map[string]*rpc.Method
	scope   func(context.Context, connect.AnyRequest) string
}

func (s *server) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		method := s.methods[r.Spec().Procedure]
		if method == nil || r.Spec().IsClient {
			return next(ctx, r)
		}
		var response connect.AnyResponse
		call := rpc.Call{
			Keys: r.Header().Values(idempotency.KeyHeader), Request: r.Any(),
			Schema: r.Spec().Schema,
			Handle: func(ctx context.Context) (result rpc.Result) {
				response, result = handle(ctx, r, next)
				return result
			},
		}
		if s.scope != nil {
			call.Scope = s.scope(ctx, r)
		}
		result, failure := method.Serve(ctx, call)
		switch {
		case failure != nil:
			err := connect.NewError(connect.Code(failure.Code), errors.New(failure.Message))
			rpc.AddHeaders(err.Meta(), result.Header)
			err.Meta().Set(rpc.ErrorTrailer, failure.Name)
			return nil, failure.WithStatus(err)
		case result.Err != nil:
			rpc.AddHeaders(contextHeader(ctx), result.Header)
			return nil, result.Err
		case response == nil || response.Any() != result.Response:
			response = &replay{connect.NewResponse(new(struct{})), result.Response}
		}
		maps.Copy(response.Header(), result.Header)
		return response, nil
	}
}

// handle calls the method. Headers that the method sets through its context are moved to the
// result, so that they can be stored, and are not sent if the commit fails.
func handle(
	ctx context.Context, r connect.AnyRequest, next connect.UnaryFunc,
) (connect.AnyResponse, rpc.Result) {
	header := contextHeader(ctx)
	earlier := header.Clone()
	clear(header)
	defer func() {
		clear(header)
		maps.Copy(header, earlier)
	}()
	response, err := next(ctx, r)
	result := rpc.Result{Header: header.Clone(), Err: err}
	if err == nil {
		result.Response = response.Any()
		rpc.AddHeaders(result.Header, response.Header())
	} else if errors.As(err, new(*connect.Error)) {
		result.Code = rpc.Code(connect.CodeOf(err))
	}
	return response, result
}

func contextHeader(ctx context.Context) http.Header {
	if info, ok := connect.CallInfoForHandlerContext(ctx); ok {
		return info.ResponseHeader()
	}
	return http.Header{}
}

// replay is a response whose type is known only at run time, which connect.NewResponse cannot make.
type replay struct {
	connect.AnyResponse
	message any
}

func (r *replay) Any() any { return r.message }

func (s *server) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler refuses a listed stream that had no descriptor to check at the start.
func (s *server) WrapStreamingHandler(
	next connect.StreamingHandlerFunc,
) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if s.methods[conn.Spec().Procedure] != nil {
			return connect.NewError(connect.CodeInternal,
				errors.New("idempotency: a stream cannot be stored"))
		}
		return next(ctx, conn)
	}
}
