// Package outboxconnect makes the unary methods of connect-go v2 idempotent, on any of its
// transports. docs/guides/endpoints.md is the guide.
package outboxconnect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/internal/rpc"
)

// Methods maps procedures, such as /shop.v1.Charges/Create, to the middleware methods of a
// generated store, such as store.ChargeCreateMiddleware.
type Methods map[string]idempotency.MiddlewareFunc

// ServerInterceptor runs the listed methods once per key, and passes other calls through. The key
// is the header Idempotency-Key. scope returns a stable id of the caller; with "scope: none" it may
// be nil. Pass the interceptor to connect.NewServer, after authentication.
//
// A method writes through the generated TxFrom function or Store.Atomically, and any error rolls
// the writes back. Trailers are not replayed. The interceptor decodes the request itself, so a
// method needs a protobuf descriptor, which generated code provides.
//
// ServerInterceptor panics if a listed method streams, or is missing from its service.
func ServerInterceptor(
	methods Methods, scope func(context.Context) string, opts ...idempotency.Option,
) connect.ServerInterceptor {
	listed := rpc.Methods(methods, opts)
	return func(next connect.ServerFunc) connect.ServerFunc {
		return server{listed, scope, next}.serve
	}
}

type server struct {
	methods map[string]*rpc.Method
	scope   func(context.Context) string
	next    connect.ServerFunc
}

func (s server) serve(ctx context.Context, spec connect.Spec, stream connect.ServerStream) error {
	method := s.methods[spec.Procedure]
	if method == nil {
		return s.next(ctx, spec, stream)
	}
	if spec.StreamType != connect.StreamTypeUnary {
		return errStream
	}
	info, _ := connect.CallInfoForServerContext(ctx)
	request, failure := method.NewRequest(ctx, spec.Schema)
	if failure != nil {
		return refuse(info, failure)
	}
	if err := stream.Receive(request); err != nil {
		return err
	}
	call := rpc.Call{
		Keys: info.RequestHeader().Values(idempotency.KeyHeader), Request: request,
		Schema: spec.Schema,
		Handle: func(ctx context.Context) rpc.Result {
			return s.handle(ctx, spec, request, info.ResponseHeader())
		},
	}
	if s.scope != nil {
		call.Scope = s.scope(ctx)
	}
	result, failure := method.Serve(ctx, call)
	addHeaders(info.ResponseHeader(), maps.All(result.Header))
	switch {
	case failure != nil:
		return refuse(info, failure)
	case result.Err != nil:
		return result.Err
	}
	return stream.Send(result.Response)
}

var errStream = connect.NewError(connect.CodeInternal, "idempotency: a stream cannot be stored")

// handle calls the method. Its response and headers are moved to the result, so that they can be
// stored, and are not sent if the commit fails.
func (s server) handle(
	ctx context.Context, spec connect.Spec, request proto.Message, header *connect.Header,
) rpc.Result {
	earlier := *header
	*header = connect.Header{}
	defer func() { *header = earlier }()
	held := &heldStream{request: request}
	err := s.next(ctx, spec, held)
	result := rpc.Result{
		Response: held.response, Header: http.Header(maps.Collect(header.All())), Err: err,
	}
	// Connect does not forward the status of another service either.
	if coded, ok := errors.AsType[*connect.Error](err); ok && !coded.IsRemote() {
		result.Code = rpc.Code(coded.Code())
	}
	return result
}

// heldStream gives a method the decoded request, and keeps its response until the commit.
type heldStream struct {
	request  proto.Message // nil once the method has received it
	response any
}

// Receive copies the request through its encoding, because the method may use another Go type.
func (s *heldStream) Receive(into any) error {
	if s.request == nil {
		return io.EOF
	}
	message, ok := into.(proto.Message)
	if !ok {
		return fmt.Errorf("idempotency: %T is not a protobuf message", into)
	}
	wire, err := proto.Marshal(s.request)
	if err != nil {
		return err
	}
	s.request = nil
	return proto.Unmarshal(wire, message)
}

func (s *heldStream) SendHeaders() error { return nil }

func (s *heldStream) Send(response any) error {
	s.response = response
	return nil
}

func addHeaders(to *connect.Header, from iter.Seq2[string, []string]) {
	for name, values := range from {
		for _, value := range values {
			to.Add(name, value)
		}
	}
}

// refuse names a failure in the trailer, and returns it as Connect's error.
func refuse(info *connect.CallInfo, f *rpc.Failure) error {
	info.ResponseTrailer().Set(rpc.ErrorTrailer, f.Name)
	return f.WithStatus(connect.NewError(connect.Code(f.Code), f.Message))
}
