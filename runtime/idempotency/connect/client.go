package outboxconnect

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/idempotency/internal/rpc"
)

// ClientConfig configures a client interceptor.
type ClientConfig = idempotency.InterceptorConfig

// ClientInterceptor gives each call of the listed methods a random key, unless the request has the
// header Idempotency-Key. It retries with that key while the server is unavailable, an attempt
// times out or the request is still running. List any other interceptor that retries after this
// one, so that those retries have the same key.
//
// An error wraps the last attempt's *connect.Error and an *idempotency.CallError, which holds the
// key. errors.Is matches it with declared errors and those of package idempotency.
//
// ClientInterceptor panics if c.Methods is empty, or names a streaming or missing method.
func ClientInterceptor(c ClientConfig) connect.Interceptor {
	listed := rpc.MethodSet(c.Methods)
	retry := rpc.Retry(c)
	return connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			if !r.Spec().IsClient || !listed[r.Spec().Procedure] {
				return next(ctx, r)
			}
			header := r.Header().Clone()
			if len(header.Values(idempotency.KeyHeader)) == 0 {
				header.Set(idempotency.KeyHeader, uuid.NewString())
			}
			var response connect.AnyResponse
			send := func(ctx context.Context) rpc.Attempt {
				var err error
				response, err = next(ctx, &keyedRequest{r, header.Clone()})
				return attemptOf(err)
			}
			if failure := retry.Call(ctx, header.Get(idempotency.KeyHeader), send); failure != nil {
				return nil, failure
			}
			return response, nil
		}
	})
}

// keyedRequest has headers of its own. If the key stayed in the caller's request, a second call
// with that request would be taken for a retry.
type keyedRequest struct {
	connect.AnyRequest
	header http.Header
}

func (r *keyedRequest) Header() http.Header { return r.header }

func attemptOf(err error) rpc.Attempt {
	coded, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return rpc.Attempt{Err: err}
	}
	code := coded.Code()
	if !connect.IsWireError(err) &&
		rpc.IsCutShort(coded, rpc.Code(code), coded.Message()) {
		code = connect.CodeUnavailable
	}
	name := coded.Meta().Get(rpc.ErrorTrailer)
	return rpc.Attempt{Err: err, Code: rpc.Code(code), Name: name}
}
