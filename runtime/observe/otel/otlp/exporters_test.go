package outboxotlp

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"go.opentelemetry.io/otel"
)

func TestBothSignalsAreExportedOverGRPC(t *testing.T) {
	var received sync.Map
	collector := httptest.NewUnstartedServer(
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			received.Store(r.URL.Path, string(body))
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
			_, _ = w.Write(make([]byte, 5)) // an empty message
		}))
	collector.Config.Protocols = new(http.Protocols)
	collector.Config.Protocols.SetUnencryptedHTTP2(true)
	collector.Start()
	defer collector.Close()
	for address, insecure := range map[string]string{
		collector.URL: "", collector.Listener.Addr().String(): "true",
	} {
		setEnvironment(t, prefix+"PROTOCOL=grpc", prefix+"ENDPOINT="+address,
			prefix+"INSECURE="+insecure)
		observer, shutdown, _ := Config{Service: "orders"}.Start(t.Context())
		observer.Observe(metric.RelayUp.With(1))
		_, span := otel.Tracer("test").Start(t.Context(), "checkout")
		span.End()
		if err := shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		for service, want := range map[string]string{
			"trace.v1.TraceService": "checkout", "metrics.v1.MetricsService": metric.RelayUp.Name,
		} {
			method := "/opentelemetry.proto.collector." + service + "/Export"
			got, _ := received.LoadAndDelete(method)
			if !strings.Contains(fmt.Sprint(got), want) {
				t.Errorf("%s: %s did not receive %s", address, service, want)
			}
		}
	}
}
