package scenario

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/internal/testenv/apachekafka"
)

// kafka measures with kfake, in this process.
func kafka(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return measureKafka(ctx, l, "kfake", rival.Kafka{})
}

// apacheKafka measures with a real broker, after warming up its JVM.
func apacheKafka(ctx context.Context, l *lab.Lab) (_ report.Result, err error) {
	cluster, err := apachekafka.Start(ctx, apachekafka.Config{Optimise: true})
	if err != nil {
		return report.Result{}, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	on := rival.Kafka{Apache: cluster}
	if _, err := produceAsync(ctx, on, rival.Uniform(lab.Pick(l, 500_000, 50_000))); err != nil {
		return report.Result{}, err
	}
	return measureKafka(ctx, l, "Apache Kafka", on)
}

// measureKafka times the relay publishing a backlog, and then the delay from commit to handler.
func measureKafka(
	ctx context.Context, l *lab.Lab, name string, on rival.Kafka,
) (report.Result, error) {
	toKafka := rival.ToKafka{Relay: relay, On: on}
	w := rival.Uniform(50_000)
	rates, err := interleave(lab.Pick(l, 5, 2),
		func() (float64, error) { return produceAsync(ctx, on, w) },
		func() (float64, error) { return drainOnce(ctx, l, relay, w) },
		func() (float64, error) { return drainOnce(ctx, l, toKafka, w) })
	if err != nil {
		return report.Result{}, err
	}
	client, alone, published := rates[0], rates[1], rates[2]
	bound := client.Serial(alone)
	claims := []report.Claim{{
		What: fmt.Sprintf("drain %s pending events to %s, against the bound of client and "+
			"drain, each by itself", report.Number(float64(w.Events)), name),
		Values: published.Over(bound), Unit: "×", Bound: report.AtLeast(0.75),
		Detail: fmt.Sprintf("%s against %s, of the client's %s and the drain's %s",
			perSecond(published), perSecond(bound), perSecond(client), perSecond(alone)),
	}}
	var handled delays
	service := rival.ThroughKafka{Relay: relay, On: on}
	for range lab.Pick(l, 3, 1) {
		trips, err := follow(ctx, l, service, lab.Pick(l, 10, 4)*arrivalRate)
		if err != nil {
			return report.Result{Claims: claims}, err
		}
		handled.add(trips)
	}
	what := fmt.Sprintf("COMMIT returned to the commit of a handler behind %s at %d events/s",
		name, arrivalRate)
	return report.Result{Claims: append(claims,
		report.Claim{
			What: what + ", p50", Values: handled.p50, Unit: "ms", Bound: report.AtMost(10),
			Detail: handled.String(),
		},
		report.Claim{
			What: what + ", p99", Values: handled.p99, Unit: "ms", Bound: report.AtMost(50),
			Detail: handled.String(),
		})}, nil
}

// produceAsync measures how fast the client alone publishes a workload: as fast as it can, whether
// it lingers or not.
func produceAsync(ctx context.Context, on rival.Kafka, w rival.Workload) (rate float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, drainLimit)
	defer cancel()
	orders := w.Orders()
	for _, linger := range []time.Duration{0, 10 * time.Millisecond} {
		runtime.GC() // frees what the last measurement has left
		took, err := on.ProduceAsync(ctx, orders, linger)
		if err != nil {
			return 0, fmt.Errorf("the client alone: %w", err)
		}
		rate = max(rate, measure.Rate(w.Events, took))
	}
	return rate, nil
}
