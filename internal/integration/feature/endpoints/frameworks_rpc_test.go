//go:build servers

package endpoints_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	connectrpc "connectrpc.com/connect"
	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	outboxconnect "github.com/outboxgen/outboxgen/runtime/idempotency/connect"
	outboxgrpc "github.com/outboxgen/outboxgen/runtime/idempotency/grpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
)

func retryingConnect(method string) connectrpc.ClientOption {
	return connectrpc.WithInterceptors(
		outboxconnect.ClientInterceptor(outboxconnect.ClientConfig{Methods: []string{method}}))
}

func TestFrameworkClientsKeepOneKeyAcrossRetries(t *testing.T) {
	t.Parallel()
	url, db := createSQLite(t)
	for name, call := range map[string]func(listed, address string, r request) (outcome, error){
		"grpc": func(listed, address string, r request) (outcome, error) {
			config := outboxgrpc.ClientConfig{Methods: []string{listed}}
			return callGRPC(address, r,
				grpc.WithUnaryInterceptor(outboxgrpc.UnaryClientInterceptor(config)))
		},
		"connectv2": callConnectV2,
		"connect": func(listed, address string, r request) (outcome, error) {
			return callConnect(address, r, retryingConnect(listed))
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newTrial(t, name, "sqlite", url, db)
			address := tr.startLossy()
			for i := range 2 {
				got, err := call(procedure, address, request{"a", "", "pay"})
				must(t, err)
				equal(t, "replayed", got.replayed, i == 0)
				tr.expectCharges(i + 1)
			}

			got, err := call(procedure, address, tr.with("decline"))
			tr.expect(got, 402, codes.FailedPrecondition)
			equal(t, "text without the detail", err.Error(), "idempotency: declined (attempt 1)")
			var failed *idempotency.CallError
			if !errors.Is(err, events.ErrChargeCreateDeclined) || !errors.As(err, &failed) ||
				failed.Key != tr.request.key || failed.Attempts != 1 {
				t.Errorf("got %v, want the declared error and the given key after one attempt", err)
			}

			unlisted, _ := call("/test.Charges/Other", tr.startLossy(), tr.request)
			tr.expect(unlisted, 0, codes.Unavailable)
		})
	}
}

func TestConnectClientRetriesATruncatedResponse(t *testing.T) {
	t.Parallel()
	url, db := createSQLite(t)
	for name, protocol := range map[string]connectrpc.ClientOption{
		"JSON": connectrpc.WithProtoJSON(), "gRPC": connectrpc.WithGRPC(),
		"gRPC-Web": connectrpc.WithGRPCWeb(),
	} {
		t.Run(name, func(t *testing.T) {
			tr := newTrial(t, "connect", "sqlite", url, db)
			handler := connectHandler(tr.application())
			var truncated atomic.Bool
			address, stop := listen(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if truncated.Swap(true) {
					handler.ServeHTTP(w, r)
					return
				}
				whole := httptest.NewRecorder()
				handler.ServeHTTP(whole, r)
				maps.Copy(w.Header(), whole.Result().Header)
				_, _ = w.Write(whole.Body.Next(10))
				w.(http.Flusher).Flush()
				panic(http.ErrAbortHandler)
			}))
			defer stop()
			got, err := callConnect(address, tr.request, protocol, retryingConnect(procedure))
			must(t, err)
			equal(t, "replayed and length", [2]any{got.replayed, len(got.text)}, [2]any{true, 38})
			tr.expectCharges(1)
		})
	}
}

func TestInterceptorsRefuseStreamsAndWrongNames(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	endpoint := events.NewStore(db).ChargeCreateMiddleware
	panics := func(name string) (panicked bool) {
		defer func() { panicked = recover() != nil }()
		outboxgrpc.UnaryServerInterceptor(outboxgrpc.Methods{name: endpoint}, nil)
		return false
	}
	const unary = grpc_health_v1.Health_Check_FullMethodName
	streaming := grpc_health_v1.Health_Watch_FullMethodName
	for _, name := range []string{unary, unary[1:], unary + "s", streaming} {
		equal(t, name+" panics", panics(name), name != unary)
	}

	once := outboxconnect.ServerInterceptor(outboxconnect.Methods{procedure: endpoint}, nil)
	address, stop := listen(connectrpc.NewServerStreamHandlerSimple(procedure,
		func(_ context.Context, in *message, out *connectrpc.ServerStream[message]) error {
			return out.Send(in)
		}, connectrpc.WithInterceptors(once)))
	defer stop()
	got, _ := callConnect(address, request{"a", uuid.NewString(), "pay"}, connectrpc.WithGRPCWeb())
	equal(t, "a stream without a descriptor", got.text, "idempotency: a stream cannot be stored")
}

// intercept calls a handler through the gRPC interceptor, so that the messages can be of any type.
func intercept(
	endpoint idempotency.MiddlewareFunc, key string, in any, handle grpc.UnaryHandler,
	opts ...idempotency.Option,
) (any, error) {
	once := outboxgrpc.UnaryServerInterceptor(outboxgrpc.Methods{procedure: endpoint},
		func(context.Context) string { return "a" }, opts...)
	ctx := metadata.NewIncomingContext(context.Background(), metadata.Pairs("idempotency-key", key))
	return once(ctx, in, &grpc.UnaryServerInfo{FullMethod: procedure}, handle)
}

// Empty stands for a message before a release added a map to it, and Struct for the message after.
func TestInterceptorReplaysAcrossAReleaseThatAddsAField(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	endpoint := events.NewStore(db).ChargeCreateMiddleware
	convert := func(to proto.Message, parts ...proto.Message) proto.Message {
		for _, part := range parts {
			wire, err := proto.Marshal(part)
			must(t, errors.Join(err, proto.UnmarshalOptions{Merge: true}.Unmarshal(wire, to)))
		}
		return to
	}
	a, _ := structpb.NewStruct(map[string]any{"a": 1})
	b, _ := structpb.NewStruct(map[string]any{"b": 2})
	older, newer := convert(new(emptypb.Empty), b, a), convert(new(structpb.Struct), b, a)
	for _, releases := range [][]proto.Message{{older, newer}, {newer, older}} {
		key, calls := uuid.NewString(), 0
		mirror := func(_ context.Context, in any) (any, error) {
			calls++
			return in, nil
		}
		for _, in := range releases {
			out, err := intercept(endpoint, key, in, mirror)
			must(t, err)
			received := convert(new(structpb.Struct), out.(proto.Message))
			equal(t, "the response is whole", proto.Equal(received, newer), true)
		}
		_, err := intercept(endpoint, key, convert(new(emptypb.Empty), a), mirror)
		equal(t, "another value is refused", errors.Is(err, idempotency.ErrMismatch), true)
		equal(t, "calls", calls, 1)
	}
}

type personalRequest struct {
	Email string `json:"email"`
}

func (personalRequest) LogValue() slog.Value { return slog.Value{} }

func TestInterceptorKeepsPersonalDataOutOfTheLog(t *testing.T) {
	t.Parallel()
	_, db := createSQLite(t)
	endpoint := func(
		scope func(*http.Request) string, opts ...idempotency.Option,
	) func(http.Handler) http.Handler {
		e := &idempotency.Endpoint{Name: "receipt.send", Request: personalRequest{}}
		return idempotency.Middleware(events.NewStore(db), e, scope, opts...)
	}
	const address = "customer@shop.example"
	var log strings.Builder
	cause := errors.New("no mailbox " + address)
	in, _ := structpb.NewStruct(map[string]any{"email": address})
	_, err := intercept(endpoint, uuid.NewString(), in,
		func(context.Context, any) (any, error) { return nil, cause },
		idempotency.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	equal(t, "earlier interceptors can find the cause", errors.Is(err, cause), true)
	all := log.String() + err.Error()
	if strings.Contains(all, address) || !strings.Contains(all, "no mailbox") {
		t.Errorf("got %s, want the cause without the address", all)
	}
}
