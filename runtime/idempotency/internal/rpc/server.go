// Package rpc holds what the gRPC and Connect interceptors share.
package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/outboxgen/outboxgen/internal/runtime/framework"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
)

// Method is an idempotent method of a server.
type Method struct {
	name     string
	schema   protoreflect.MethodDescriptor // nil if the service is not registered
	endpoint framework.Endpoint
}

// Methods returns the methods by their full names. It panics if a name is wrong.
func Methods(
	endpoints map[string]idempotency.MiddlewareFunc, opts []idempotency.Option,
) map[string]*Method {
	methods := map[string]*Method{}
	for name, middleware := range endpoints {
		endpoint := framework.EndpointOf(middleware(nil, opts...))
		methods[name] = &Method{name, findMethod(name), endpoint}
	}
	return methods
}

// findMethod returns the descriptor of a unary method. A name that matches no unary call would
// leave the method unprotected, so findMethod panics, or warns if it cannot be sure.
func findMethod(name string) protoreflect.MethodDescriptor {
	parts := strings.Split(name, "/")
	if len(parts) != 3 || parts[0] != "" {
		panic(fmt.Sprintf("idempotency: %q is not of the form /package.Service/Method", name))
	}
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(parts[1]))
	service, ok := found.(protoreflect.ServiceDescriptor)
	if !ok {
		slog.Warn("idempotency: the service has no registered protobuf descriptor; check that "+
			"the name is right and that the method is unary", "method", name)
		return nil
	}
	method := service.Methods().ByName(protoreflect.Name(parts[2]))
	if method == nil {
		panic("idempotency: the method " + name + " does not exist")
	}
	if method.IsStreamingClient() || method.IsStreamingServer() {
		panic("idempotency: " + name + " is a streaming method, and a stream cannot be stored")
	}
	return method
}

// Call is one call of a method.
type Call struct {
	Scope   string
	Keys    []string // the values of the key's header
	Request any
	Schema  any // the method's descriptor, if the framework has one
	Handle  func(context.Context) Result
}

// Result is the outcome of a call.
type Result struct {
	Response any
	Header   http.Header
	Err      error
	Code     Code // of Err; zero if Err is not one of the framework's status errors
}

// mediaType precedes the name of a stored response's type.
const mediaType = "application/protobuf; proto="

// Serve runs the handler once per key. If the endpoint answers with an error, Serve returns a
// Failure. The result's Err is set only for an error of the handler that is passed on.
func (m *Method) Serve(ctx context.Context, c Call) (Result, *Failure) {
	request, wire, err := marshal(c.Request)
	if err != nil {
		return Result{}, m.internal(ctx, err)
	}
	var handled Result
	reply, cause := m.endpoint.ServeCall(ctx, framework.Call{
		Method: m.name, Scope: c.Scope, Keys: c.Keys, Size: len(wire),
		Canonical: func(ignore []string) (form, alternative []byte) {
			return canonical(wire, request.ProtoReflect().Descriptor(), ignore)
		},
		JSON: func() []byte {
			return []byte(protojson.MarshalOptions{UseProtoNames: true}.Format(request))
		},
		Handle: func(ctx context.Context) (framework.Reply, error) {
			handled = c.Handle(ctx)
			return handled.reply()
		},
	})
	if reply.Status >= 400 {
		failure := failureOf(reply, cause)
		passes := handled.Code != 0 || reply.PassesError && handled.Err != nil
		if passes && (failure.Name == "" || failure.Name == undeclared) {
			return handled, nil
		}
		return Result{Header: metadataOf(reply)}, failure
	}
	if !reply.Replayed {
		return handled, nil
	}
	response := m.newResponse(c.Schema, reply.Header.Get("Content-Type"))
	if err := proto.Unmarshal(reply.Body, response); err != nil {
		return Result{}, m.internal(ctx, err)
	}
	return Result{Response: protoadapt.MessageV1Of(response), Header: metadataOf(reply)}, nil
}

// reply encodes a handler's result. The wire format lets other releases replay a response whose
// fields they do not all know.
func (r Result) reply() (framework.Reply, error) {
	if r.Code.blamesClient() && !errors.As(r.Err, new(*idempotency.Error)) {
		return framework.Reply{Status: http.StatusBadRequest}, nil
	}
	if r.Err != nil {
		return framework.Reply{Header: r.Header}, r.Err
	}
	response, wire, err := marshal(r.Response)
	if err != nil {
		return framework.Reply{}, err
	}
	header := http.Header{"Content-Type": {mediaType + string(proto.MessageName(response))}}
	AddHeaders(header, r.Header)
	return framework.Reply{Status: http.StatusOK, Header: header, Body: wire}, nil
}

func marshal(v any) (message proto.Message, wire []byte, err error) {
	switch v := v.(type) {
	case proto.Message:
		message = v
	case protoadapt.MessageV1:
		message = protoadapt.MessageV2Of(v)
	default:
		return nil, nil, fmt.Errorf("idempotency: %T is not a protobuf message", v)
	}
	wire, err = proto.MarshalOptions{Deterministic: true}.Marshal(message)
	return message, wire, err
}

// newResponse returns an empty response. It prefers the method's current type to the stored name,
// since a release may have renamed the message.
func (m *Method) newResponse(schema any, contentType string) proto.Message {
	if method := m.descriptor(schema); method != nil {
		return newMessage(method.Output())
	}
	name := protoreflect.FullName(strings.TrimPrefix(contentType, mediaType))
	if generated, err := protoregistry.GlobalTypes.FindMessageByName(name); err == nil {
		return generated.New().Interface()
	}
	return new(emptypb.Empty) // keeps all fields as unknown ones, and so encodes them unchanged
}

// NewRequest returns an empty request, for a framework whose interceptors decode it themselves.
// Schema is as in Call.
func (m *Method) NewRequest(ctx context.Context, schema any) (proto.Message, *Failure) {
	method := m.descriptor(schema)
	if method == nil {
		return nil, m.internal(ctx, errors.New("the method has no protobuf descriptor"))
	}
	return newMessage(method.Input()), nil
}

// descriptor returns the framework's descriptor of the method, or else the registered one, or nil.
func (m *Method) descriptor(schema any) protoreflect.MethodDescriptor {
	if method, ok := schema.(protoreflect.MethodDescriptor); ok {
		return method
	}
	return m.schema
}

func newMessage(d protoreflect.MessageDescriptor) proto.Message {
	if generated, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName()); err == nil {
		return generated.New().Interface()
	}
	return dynamicpb.NewMessage(d)
}

// metadataOf returns a reply's headers, without the one that belongs to the protocol.
func metadataOf(reply framework.Reply) http.Header {
	header := http.Header{}
	AddHeaders(header, reply.Header)
	header.Del("Content-Type")
	if reply.Replayed {
		header.Set(idempotency.ReplayedHeader, "true")
	}
	return header
}

// AddHeaders adds the values of from to those of to.
func AddHeaders(to http.Header, from map[string][]string) {
	for name, values := range from {
		for _, value := range values {
			to.Add(name, value)
		}
	}
}

// internal logs a failure outside the endpoint's transaction.
func (m *Method) internal(ctx context.Context, err error) *Failure {
	slog.ErrorContext(ctx, "idempotency: the request failed", "method", m.name, "error", err)
	return &Failure{Code: internal, Name: undeclared, Message: undeclared, cause: err}
}
