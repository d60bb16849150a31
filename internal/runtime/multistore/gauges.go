package multistore

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// gauges combines the stores' gauges, so that the number of series does not grow with theirs.
type gauges struct {
	observer metrics.Observer

	mu     sync.Mutex
	series map[string]*series
	named  map[string]bool // the values of the label "store" so far
}

type series struct {
	metrics.Measurement
	samples map[*Store]sample
}

type sample struct {
	value float64
	at    time.Time
}

var (
	// summed has the gauges that count. For all others, the worst store counts.
	summed = []*metrics.Metric{
		metric.Pending, metric.Retrying, metric.DeadLetters, metric.Delayed, metric.InFlight,
		metric.HeldKeys, metric.Shards, metric.DeadMessages, metric.BlockingMessages,
		metric.WaitingMessages, metric.Jobs, metric.RetryingJobs, metric.MissingEvents,
	}
	// healthyIfOne has the gauges whose worst value is the lowest.
	healthyIfOne = []*metrics.Metric{metric.PruningUp, metric.Listening}
	// lasting has the gauges that visits set, rather than measurements.
	lasting = []*metrics.Metric{metric.PruningUp, metric.MissingEvents}
	// ofProcess has the gauges that describe the process, whichever stores are awake.
	ofProcess = []*metrics.Metric{metric.RelayUp, metric.MonitorUp}
)

// storeObserver receives the measurements of one store.
type storeObserver struct {
	*survey.Monitored
	st *Store
}

func (o storeObserver) Observe(m metrics.Measurement) {
	if m.Metric == metric.PruningUp && m.Value == 0 {
		o.st.revisitRunning()
	}
	g := &o.st.set.gauges
	if m.Kind != metrics.Gauge || m.Metric == metric.Lag { // which is the broker's
		g.observer.Observe(m)
		return
	}
	if slices.Contains(ofProcess, m.Metric) {
		return
	}
	key := m.Name + "\x00" + strings.Join(m.LabelValues, "\x00")
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.series[key]
	if s == nil {
		s = &series{m, map[*Store]sample{}}
		g.series[key] = s
	}
	old, known := s.samples[o.st]
	if s.samples[o.st] = (sample{m.Value, time.Now()}); !known || old.value != m.Value {
		g.report(s)
	}
}

func (g *gauges) report(s *series) {
	sums, lowest := slices.Contains(summed, s.Metric), slices.Contains(healthyIfOne, s.Metric)
	if s.Value = 0; lowest {
		s.Value = 1
	}
	for _, sample := range s.samples {
		switch {
		case sums:
			s.Value += sample.value
		case lowest:
			s.Value = min(s.Value, sample.value)
		default:
			s.Value = max(s.Value, sample.value)
		}
	}
	g.observer.Observe(s.Measurement)
}

// forget drops the values that a store set before a time, except for lasting ones. For the zero
// time it drops them all.
func (g *gauges) forget(st *Store, before time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.series {
		if old, known := s.samples[st]; known &&
			(before.IsZero() || old.at.Before(before) && !slices.Contains(lasting, s.Metric)) {
			delete(s.samples, st)
			g.report(s)
		}
	}
}

// notPruning returns the names of the stores whose pruning is failing.
func (g *gauges) notPruning() (names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range g.series {
		for st, sample := range s.samples {
			if s.Metric == metric.PruningUp && sample.value == 0 {
				names = append(names, st.Name)
			}
		}
	}
	return names
}

// maxNamed limits the stores that get a series of their own.
const maxNamed = 20

// reportStates counts the stores in each state, and names those that are in trouble, together with
// the faults that concern no single store.
func (g *gauges) reportStates(
	all []*Store, troubles map[string]survey.Trouble, faults map[survey.Trouble]bool,
) {
	const idle = "idle" // a Ready store on which no role is running
	counts := map[State]float64{
		Starting: 0, Ready: 0, idle: 0, Slow: 0, Down: 0, Unmigrated: 0, Refused: 0, Suspended: 0,
	}
	troubled := map[string]float64{"(others)": 0}
	for fault, present := range faults {
		troubled[string(fault)] = 0
		if present {
			troubled[string(fault)] = 1
		}
	}
	for name := range g.named {
		troubled[name] = 0
	}
	for _, name := range slices.Sorted(maps.Keys(troubles)) {
		if g.named[name] || len(g.named) < maxNamed {
			g.named[name], troubled[name] = true, 1
		} else {
			troubled["(others)"]++
		}
	}
	for _, st := range all {
		state := st.State()
		if state == Ready && !st.awake() {
			state = idle
		}
		counts[state]++
	}
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		g.observer.Observe(metric.Stores.With(counts[state], string(state)))
	}
	for name, n := range troubled {
		g.observer.Observe(metric.StoreFailing.With(n, name))
	}
}
