//go:build servers

package endpoints_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"

	connectrpc "connectrpc.com/connect"
	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	outboxconnect "github.com/outboxgen/outboxgen/runtime/idempotency/connect"
	outboxecho "github.com/outboxgen/outboxgen/runtime/idempotency/echo"
	outboxgin "github.com/outboxgen/outboxgen/runtime/idempotency/gin"
	outboxgrpc "github.com/outboxgen/outboxgen/runtime/idempotency/grpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// framework serves and calls one method, whose request and response are strings.
type framework struct {
	serve func(application) (address string, stop func())
	send  func(address string, r request) outcome
	isRPC bool
}

var frameworks = map[string]framework{
	"gin":       {serveGin, sendHTTP, false},
	"echo":      {serveEcho, sendHTTP, false},
	"grpc":      {serveGRPC, sendGRPC, true},
	"connect":   {serveConnect, sendConnect, true},
	"echov5":    {serveEchoV5, sendHTTP, false},
	"connectv2": {serveConnectV2, sendConnectV2, true},
}

// application is what a framework serves. Each server copies the response's length to the header
// ETag, and turns errForbidden into the framework's own kind of error.
type application struct {
	endpoint idempotency.MiddlewareFunc
	handle   func(ctx context.Context, text string) (string, error)
	answered func() // called after the adapter, while the response is still in the server
}

var errForbidden = errors.New("forbidden")

type request struct{ account, key, text string }

func (r request) header() http.Header {
	h := http.Header{"Account": {r.account}}
	if r.key != "" {
		h.Set(idempotency.KeyHeader, r.key)
	}
	return h
}

type outcome struct {
	status     int    // an HTTP status, which is 0 after a network error, or a gRPC code
	code       string // of the problem
	text, etag string
	replayed   bool
}

func etagOf(text string) string { return strconv.Itoa(len(text)) }

func listen(h http.Handler) (address string, stop func()) {
	server := httptest.NewServer(h)
	return server.Listener.Addr().String(), server.Close
}

func serveGin(a application) (string, func()) {
	router := gin.New()
	router.Use(func(c *gin.Context) {
		c.Set("account", c.GetHeader("Account"))
		c.Next()
		if last := c.Errors.Last(); last != nil && last.Err == errForbidden {
			c.String(http.StatusForbidden, "forbidden")
		}
		a.answered()
	})
	scope := func(c *gin.Context) string { return c.GetString("account") }
	router.POST("/", outboxgin.Middleware(a.endpoint, scope), func(c *gin.Context) {
		body, _ := c.GetRawData()
		text, err := a.handle(c, string(body))
		if err != nil {
			_ = c.Error(err)
			return
		}
		c.Header("ETag", etagOf(text))
		c.String(http.StatusOK, "%s", text)
		switch string(body) {
		case "stream":
			c.Stream(func(io.Writer) bool { return c.Request.Context().Err() == nil })
		case "late error":
			_ = c.Error(io.EOF)
		}
	})
	return listen(router)
}

func serveEcho(a application) (string, func()) {
	router := echo.New()
	router.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			defer a.answered()
			c.Set("account", c.Request().Header.Get("Account"))
			err := next(c)
			if err == errForbidden {
				return echo.ErrForbidden
			}
			return err
		}
	})
	scope := func(c echo.Context) string { return c.Get("account").(string) }
	router.POST("/", func(c echo.Context) error {
		body, _ := io.ReadAll(c.Request().Body)
		text, err := a.handle(c.Request().Context(), string(body))
		if err != nil {
			return err
		}
		c.Response().Header().Set("ETag", etagOf(text))
		err = c.String(http.StatusOK, text)
		switch string(body) {
		case "stream":
			c.Response().Flush()
		case "late error":
			return io.EOF
		}
		return err
	}, outboxecho.Middleware(a.endpoint, scope))
	return listen(router)
}

// unpooled does not reuse connections, on which net/http would retry by itself.
var unpooled = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func sendHTTP(address string, r request) outcome {
	sent, _ := http.NewRequest(http.MethodPost, "http://"+address, strings.NewReader(r.text))
	sent.Header = r.header()
	got, err := unpooled.Do(sent)
	if err != nil {
		return outcome{text: err.Error()}
	}
	defer func() { _ = got.Body.Close() }()
	body, _ := io.ReadAll(got.Body)
	var p idempotency.Problem
	_ = json.Unmarshal(body, &p)
	o := outcomeOf(got.StatusCode, string(body), got.Header)
	o.code = p.Code
	return o
}

func outcomeOf(status int, text string, h http.Header) outcome {
	return outcome{
		status: status, code: h.Get("Idempotency-Error"), text: text, etag: h.Get("ETag"),
		replayed: h.Get(idempotency.ReplayedHeader) == "true",
	}
}

const procedure = "/test.Charges/Create"

type message = wrapperspb.StringValue

func serveGRPC(a application) (string, func()) {
	scope := func(ctx context.Context) string {
		return strings.Join(metadata.ValueFromIncomingContext(ctx, "account"), "")
	}
	once := outboxgrpc.UnaryServerInterceptor(outboxgrpc.Methods{procedure: a.endpoint}, scope)
	create := func(ctx context.Context, in any) (any, error) {
		text, err := a.handle(ctx, in.(*message).Value)
		if err == errForbidden {
			return nil, status.Error(codes.PermissionDenied, "forbidden")
		} else if err != nil {
			return nil, err
		}
		return wrapperspb.String(text), grpc.SendHeader(ctx, metadata.Pairs("etag", etagOf(text)))
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(once))
	methods := []grpc.MethodDesc{{
		MethodName: "Create",
		Handler: func(
			_ any, ctx context.Context, decode func(any) error, chain grpc.UnaryServerInterceptor,
		) (any, error) {
			defer a.answered()
			in := new(message)
			if err := decode(in); err != nil {
				return nil, err
			}
			return chain(ctx, in, &grpc.UnaryServerInfo{FullMethod: procedure}, create)
		},
	}}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "test.Charges", Methods: methods}, nil)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go func() { _ = server.Serve(listener) }()
	return listener.Addr().String(), server.Stop
}

func sendGRPC(address string, r request) outcome {
	o, _ := callGRPC(address, r)
	return o
}

func callGRPC(address string, r request, opts ...grpc.DialOption) (outcome, error) {
	conn, err := grpc.NewClient(address,
		append(opts, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		panic(err)
	}
	defer func() { _ = conn.Close() }()
	ctx := context.Background()
	for name, values := range r.header() {
		ctx = metadata.AppendToOutgoingContext(ctx, name, values[0])
	}
	var header, trailer metadata.MD
	var out message
	err = conn.Invoke(ctx, procedure, wrapperspb.String(r.text), &out,
		grpc.Header(&header), grpc.Trailer(&trailer))
	all, s := http.Header{}, status.Convert(err)
	for name, values := range metadata.Join(header, trailer) {
		all.Set(name, strings.Join(values, ","))
	}
	return outcomeOf(int(s.Code()), out.Value+s.Message(), all), err
}

func serveConnect(a application) (string, func()) { return listen(connectHandler(a)) }

func connectHandler(a application) http.Handler {
	scope := func(_ context.Context, r connectrpc.AnyRequest) string {
		return r.Header().Get("Account")
	}
	once := outboxconnect.ServerInterceptor(outboxconnect.Methods{procedure: a.endpoint}, scope)
	after := connectrpc.UnaryInterceptorFunc(func(next connectrpc.UnaryFunc) connectrpc.UnaryFunc {
		return func(ctx context.Context, r connectrpc.AnyRequest) (connectrpc.AnyResponse, error) {
			defer a.answered()
			return next(ctx, r)
		}
	})
	create := func(ctx context.Context, in *message) (*message, error) {
		text, err := a.handle(ctx, in.Value)
		if err == errForbidden {
			return nil, connectrpc.NewError(connectrpc.CodePermissionDenied, err)
		} else if err != nil {
			return nil, err
		}
		info, _ := connectrpc.CallInfoForHandlerContext(ctx)
		info.ResponseHeader().Set("ETag", etagOf(text))
		return wrapperspb.String(text), nil
	}
	return connectrpc.NewUnaryHandlerSimple(procedure, create,
		connectrpc.WithInterceptors(after, once))
}

func sendConnect(address string, r request) outcome {
	o, _ := callConnect(address, r)
	return o
}

func callConnect(address string, r request, opts ...connectrpc.ClientOption) (outcome, error) {
	client := connectrpc.NewClient[message, message](unpooled, "http://"+address+procedure, opts...)
	sent := connectrpc.NewRequest(wrapperspb.String(r.text))
	maps.Copy(sent.Header(), r.header())
	got, err := client.CallUnary(context.Background(), sent)
	if sent.Header().Get(idempotency.KeyHeader) != r.key {
		panic("the key stayed in the request, so another call would be taken for a retry")
	}
	if failure, ok := errors.AsType[*connectrpc.Error](err); ok {
		return outcomeOf(int(failure.Code()), failure.Message(), failure.Meta()), err
	}
	return outcomeOf(0, got.Msg.Value, got.Header()), nil
}
