package outboxprom_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	outboxprom "github.com/outboxgen/outboxgen/runtime/observe/prometheus"
)

func wantOnce(t *testing.T, o *outboxprom.Observer, prefixes ...string) {
	t.Helper()
	w := httptest.NewRecorder()
	o.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, prefix := range prefixes {
		if n := strings.Count(w.Body.String(), "\n"+prefix); n != 1 {
			t.Errorf("%d lines start with %q:\n%s", n, prefix, w.Body)
		}
	}
}

func TestObserverServesEachKindOfMetric(t *testing.T) {
	o := outboxprom.New()
	for _, v := range []float64{2, 3} {
		o.Observe(metric.Published.With(v, "orders", "order.placed@1"))
		o.Observe(metric.Lag.With(v, `a"b`))
		o.Observe(metric.PublishTime.With(v, "orders"))
	}
	wantOnce(t, o, `outboxgen_published_total{topic="orders",type="order.placed@1"} 5`,
		`outboxgen_consumer_lag{consumer="a\"b"} 3`, "outboxgen_leases_lost_total 0",
		`outboxgen_publish_seconds_bucket{topic="orders",le="2.5"} 1`, "go_goroutines ")
}

func TestObserverIgnoresInvalidMeasurements(t *testing.T) {
	o := outboxprom.New()
	o.Observe(metric.Pending.With(1, "\xff"))
	o.Observe(metric.Pending.With(1))
	o.Observe(metric.Pending.With(1, "orders"))
	o.Observe(metric.LeasesLost.With(-1))
	o.Observe((&metrics.Metric{Name: "unknown"}).With(1))
	wantOnce(t, o, "outboxgen_pending", "outboxgen_leases_lost_total 0")
}

func TestObserverInTheDefaultRegistryIsServedOnce(t *testing.T) {
	o := outboxprom.New()
	prometheus.MustRegister(o)
	defer prometheus.Unregister(o)
	wantOnce(t, o, "outboxgen_leases_lost_total 0")
}
