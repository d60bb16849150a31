package service

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/durability"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// flushTimeout limits how long an unreachable collector delays the exit.
const flushTimeout = 5 * time.Second

// startTelemetry adds the observers of Config.Metrics and Config.Telemetry to every role. It
// returns a context with the env.Env of the service.
func (s *Service) startTelemetry(ctx context.Context) (_ context.Context, flush func(), _ error) {
	var exporter metrics.Observer
	flush = func() {}
	if s.config.Telemetry != nil {
		observer, shutdown, err := s.config.Telemetry(ctx)
		if err != nil {
			return nil, nil, err
		}
		exporter, flush = observer, func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
			defer cancel()
			if err := shutdown(ctx); err != nil {
				s.log().WarnContext(ctx, "the last telemetry was not exported", "error", err)
			}
		}
	}
	if s.progress != nil {
		exporter = joinObservers(exporter, s.progress)
	}
	runnerHasObserver := s.config.Jobs.Observer != nil
	ofRoles := []metrics.Observer{
		s.config.Relay.Observer, s.config.Jobs.Observer, s.config.Metrics, exporter,
	}
	s.config.Relay.Observer = joinObservers(s.config.Relay.Observer, s.config.Metrics, exporter)
	s.config.Jobs.Observer = joinObservers(s.config.Jobs.Observer, s.config.Metrics, exporter)
	s.exporter = joinObservers(s.config.Metrics, exporter)
	if s.observer = s.exporter; s.exporter != nil {
		s.zeroCounters(s.exporter)
	}

	var reports eventstore.ProcessStore = s.stores
	if s.stores == nil {
		reports = parts.Of(s.config.RelayStore).Processes // which is nil for a store in memory
	}
	e := env.From(ctx)
	if reports != nil {
		s.reporter = survey.NewReporter(reports, s.config.Roles)
		s.reporter.Attempts = &s.attempts
		if s.stores != nil {
			s.reporter.Stores = s.stores.Describe
		}
		s.ofStores = joinObservers(append(ofRoles, s.reporter)...)
		s.observer = joinObservers(s.exporter, s.reporter)
		s.config.Jobs.Observer = joinObservers(s.config.Jobs.Observer, s.reporter)
		s.reporter.OnLoss = s.recheckBroker
		e.Reporter = s.reporter
	}
	e.Observer, e.Attempts, e.Readiness = s.observer, &s.attempts, s.config.Health
	if s.exporter != nil {
		e.Observer = monitoredObserver{e.Observer, &s.monitored}
		if !runnerHasObserver { // the monitor does not report to that observer
			s.config.Jobs.Observer = monitoredObserver{s.config.Jobs.Observer, &s.monitored}
		}
	}
	e.Isolation, e.KeepSlowSets = make(chan struct{}, 1), s.config.KeepSlowSets
	e.Recheck, e.Durability = s.recheckBroker, &durability.Gate{OnChange: s.recheckBroker}
	e.OnRelayLoss = func(l env.RelayLoss) {
		s.reporter.AddLoss(survey.Loss{
			Topic: l.Topic, Cause: l.Cause, Remedy: l.Remedy,
			At: time.Now(), Since: l.Since, Until: l.Until,
		})
	}
	e.OnUnreachable = func(store string, err error) {
		s.noteLogin(login{byBroker, "relay " + store}, err)
	}
	return env.With(ctx, e), flush, nil
}

// zeroCounters creates the series that alerts use. Prometheus sees no increase in a series whose
// first sample is 1.
func (s *Service) zeroCounters(o metrics.Observer) {
	for _, t := range s.config.Handlers.Types {
		for _, m := range []*metrics.Metric{metric.Published, metric.Retried, metric.Dead} {
			o.Observe(m.With(0, t.Topic, eventstore.TypeName(t.Name, t.Version)))
		}
	}
	for _, q := range s.config.Handlers.Queues {
		o.Observe(metric.JobsExpired.With(0, q.Name))
	}
	o.Observe(metric.LeasesLost.With(0))
	o.Observe(metric.MonitorUp.With(0)) // until the migrations are applied
}

// monitoredObserver tells inboxes and job runners which backlogs the monitor counts for them.
type monitoredObserver struct {
	metrics.Observer
	*survey.Monitored
}

type observers []metrics.Observer

func (all observers) Observe(m metrics.Measurement) {
	for _, o := range all {
		o.Observe(m)
	}
}

// joinObservers drops nil and repeated observers, and returns nil if none is left.
func joinObservers(given ...metrics.Observer) metrics.Observer {
	var all observers
	for _, o := range given {
		if o != nil && (!reflect.ValueOf(o).Comparable() || !slices.Contains(all, o)) {
			all = append(all, o)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}
