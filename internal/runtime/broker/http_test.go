package broker_test

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/testutil/silenthttp"
)

func TestRequestAfterATimeoutUsesANewConnection(t *testing.T) {
	for name, usesHTTP2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var handler silenthttp.Handler
			server := httptest.NewTestServer(t, &handler)
			server.EnableHTTP2 = usesHTTP2
			server.StartTLS()

			base := server.Client().Transport.(*http.Transport)
			base.MaxIdleConnsPerHost = 100
			client := http.Client{
				Transport: broker.NewRotatingHTTP(base, func() *tls.Config { return nil }),
			}
			defer client.CloseIdleConnections()
			handler.Check(t, func(ctx context.Context) {
				request, _ := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, nil)
				if response, err := client.Do(request); err == nil {
					_ = response.Body.Close()
				}
			})
		})
	}
}
