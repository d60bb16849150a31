package survey

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/internal/delivery"
	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/presence"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// These bound the lists in a report.
const maxFailures, maxBrokerProblems = 100, 10

// Reporter is a metrics.Observer that writes this process's report.
type Reporter struct {
	store  storage.ProcessStore
	id     uuid.UUID
	swept  time.Time
	stores func() StoresReport // nil with a single store

	mu      sync.Mutex
	process Process
	running *delivery.Running // may be nil
	counts  Rates             // totals since counted
	counted time.Time
}

// NewReporter returns a reporter for a process with the given roles.
func NewReporter(store storage.ProcessStore, roles []string) *Reporter {
	host, _ := os.Hostname()
	return &Reporter{
		store: store, id: uuid.Must(uuid.NewV7()), counted: time.Now(),
		process: Process{
			Name: fmt.Sprint(host, "/", os.Getpid()), Started: time.Now().UTC(), Roles: roles,
			Consumers: map[string]*Subscription{}, Pruning: map[string]bool{},
			Missing: map[string]int{},
		},
	}
}

// SetQueues lists the queues that the process runs. Their own records show that only for stores
// that are not idle.
func (r *Reporter) SetQueues(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process.Queues = names
}

// SetAttempts makes each report list the slow attempts in running.
func (r *Reporter) SetAttempts(running *delivery.Running) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = running
}

// Observe implements metrics.Observer.
func (r *Reporter) Observe(m metrics.Measurement) {
	if m.Kind == metrics.Histogram || len(m.LabelValues) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch p, name := &r.process, m.LabelValues[0]; m.Metric {
	case metrics.Published:
		r.counts.Events += m.Value
	case metrics.JobAttempts:
		if m.LabelValues[2] == "done" {
			r.counts.Jobs += m.Value
		}
	case metrics.Handled:
		r.handled(p.Consumers[name], m.LabelValues[2])
	case metrics.ConsumerConnected:
		r.subscription(name).Connected = m.Value == 1
	case metrics.Lag:
		if s := p.Consumers[name]; s != nil {
			s.setLag(int(m.Value))
		}
	case metrics.OldestFailing:
		if s := p.Consumers[name]; s != nil {
			s.Unstored = time.Duration(m.Value * float64(time.Second))
		}
	case metrics.PruningUp:
		p.Pruning[name] = m.Value == 1
	case metrics.MissingEvents:
		p.Missing[name] = int(m.Value)
	case metrics.ReconcileErrors:
		p.Missing[name] = -1
	}
}

// subscription returns a consumer's entry in the report. The caller holds mu.
func (r *Reporter) subscription(consumer string) *Subscription {
	all := r.process.Consumers
	all[consumer] = cmp.Or(all[consumer], new(Subscription))
	return all[consumer]
}

// Update changes a consumer's entry in the report. It does nothing if r is nil.
func (r *Reporter) Update(consumer string, change func(*Subscription)) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		change(r.subscription(consumer))
	}
}

func (r *Reporter) handled(s *Subscription, outcome string) {
	if outcome == "applied" {
		r.counts.Messages++
	}
	if s == nil || outcome == "in flight" {
		return
	}
	if s.Failing = outcome == "failed" || outcome == "unknown version"; !s.Failing {
		s.progressed = time.Now()
	}
}

func (s *Subscription) setLag(lag int) {
	if s.Lag == nil || *s.Lag == 0 || lag < *s.Lag {
		s.progressed = time.Now()
	}
	s.Lag, s.Stalled = &lag, time.Since(s.progressed)
}

// Failed adds an attempt to the history.
func (r *Reporter) Failed(f env.Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := append(r.process.Failures, f)
	r.process.Failures = all[max(0, len(all)-maxFailures):]
}

// SetBrokerProblems replaces the findings that fail verify.
func (r *Reporter) SetBrokerProblems(problems []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process.Broker = problems[:min(len(problems), maxBrokerProblems)]
}

// SetRejected replaces the list of servers that reject the process's credentials.
func (r *Reporter) SetRejected(servers []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process.Rejected = servers
}

// Save stores the report, and occasionally deletes old ones. Calls must not overlap.
func (r *Reporter) Save(ctx context.Context, stopped bool) error {
	err := r.store.SaveProcess(ctx, storage.Process{ID: r.id, Report: r.report(stopped)})
	if err != nil || time.Since(r.swept) < presence.Keep/4 {
		return err
	}
	r.swept = time.Now()
	return presence.Sweep(ctx, r.store)
}

func (r *Reporter) report(stopped bool) string {
	var stores StoresReport
	if r.stores != nil {
		stores = r.stores() // without mu, because the stores call Observe under their own lock
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process.Stores = stores
	n, seconds := r.counts, max(1, time.Since(r.counted).Seconds())
	r.counts, r.counted, r.process.Stopped = Rates{}, time.Now(), stopped
	r.process.Rates = Rates{n.Events / seconds, n.Messages / seconds, n.Jobs / seconds}
	for _, s := range r.process.Consumers {
		s.CommitBound, s.spent = s.spent.isCommitBound(seconds), singleTimes{}
	}
	if r.running != nil {
		r.process.Running, r.process.SlowFailures = r.running.Slow(), r.running.Failed()
	}
	for _, s := range r.process.Consumers {
		if !s.caughtUp.IsZero() {
			age := time.Since(s.caughtUp)
			s.CaughtUp = &age
		}
	}
	text, _ := json.Marshal(r.process) // cannot fail on these values
	return string(text)
}
