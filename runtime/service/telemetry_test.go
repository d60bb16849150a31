package service

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

type countingObserver int

func (n *countingObserver) Observe(metrics.Measurement) { *n++ }

func TestObserverGivenTwiceCountsOnce(t *testing.T) {
	var n countingObserver
	joinObservers(&n, nil, observers{}, observers{}, &n).Observe(metric.Shards.With(1))
	if n != 1 {
		t.Errorf("got %d measurements", n)
	}
}
