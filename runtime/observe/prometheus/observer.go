// Package outboxprom exports outboxgen's metrics to Prometheus.
package outboxprom

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// Observer is a metrics.Observer, an http.Handler for /metrics and a prometheus.Collector. Use one
// per process, and either serve it or register it with a registry that you already serve.
type Observer struct {
	vectors map[string]prometheus.Collector
	handler http.Handler
}

// buckets span a fast publish to a backlog of an hour, in seconds.
var buckets = []float64{
	.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3600,
}

// New returns an observer for metrics.All. It does not change the default registry.
func New() *Observer {
	o := &Observer{vectors: map[string]prometheus.Collector{}}
	for _, m := range metrics.All() {
		switch opts := (prometheus.Opts{Name: m.Name, Help: m.Help}); m.Kind {
		case metrics.Counter:
			o.vectors[m.Name] = prometheus.NewCounterVec(prometheus.CounterOpts(opts), m.Labels)
		case metrics.Gauge:
			o.vectors[m.Name] = prometheus.NewGaugeVec(prometheus.GaugeOpts(opts), m.Labels)
		case metrics.Histogram:
			o.vectors[m.Name] = prometheus.NewHistogramVec(
				prometheus.HistogramOpts{Name: m.Name, Help: m.Help, Buckets: buckets}, m.Labels)
		}
	}
	o.Observe(metric.LeasesLost.With(0)) // so that the first loss shows as an increase
	o.Observe(metric.FencedOff.With(0))
	own := prometheus.NewRegistry()
	own.MustRegister(o)
	// If o is in the default registry too, its second copy is skipped.
	o.handler = promhttp.HandlerFor(prometheus.Gatherers{own, prometheus.DefaultGatherer},
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
	return o
}

// Observe implements metrics.Observer. It ignores unknown metrics, and measurements that Prometheus
// rejects, such as those of a topic that is not valid UTF-8.
func (o *Observer) Observe(m metrics.Measurement) {
	switch vector := o.vectors[m.Name].(type) {
	case *prometheus.CounterVec:
		if c, err := vector.GetMetricWithLabelValues(m.LabelValues...); err == nil && m.Value > 0 {
			c.Add(m.Value)
		}
	case *prometheus.GaugeVec:
		if g, err := vector.GetMetricWithLabelValues(m.LabelValues...); err == nil {
			g.Set(m.Value)
		}
	case *prometheus.HistogramVec:
		if h, err := vector.GetMetricWithLabelValues(m.LabelValues...); err == nil {
			h.Observe(m.Value)
		}
	}
}

// ServeHTTP serves the observer's metrics and those of the default registry, which include the Go
// runtime's and the process's.
func (o *Observer) ServeHTTP(w http.ResponseWriter, r *http.Request) { o.handler.ServeHTTP(w, r) }

// Describe implements prometheus.Collector.
func (o *Observer) Describe(descriptions chan<- *prometheus.Desc) {
	for _, vector := range o.vectors {
		vector.Describe(descriptions)
	}
}

// Collect implements prometheus.Collector.
func (o *Observer) Collect(values chan<- prometheus.Metric) {
	for _, vector := range o.vectors {
		vector.Collect(values)
	}
}
