package simulator

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// checkStored checks that a success which has just been answered was also stored.
func (w *trial) checkStored(answerer, label string) {
	if n := w.timesApplied(label); n != 1 {
		w.Errorf("%s has succeeded, but %q is stored %d times, want once", answerer, label, n)
	}
}

// checkOutcome makes the checks that follow every story.
func (w *trial) checkOutcome() {
	for _, from := range []string{
		"outbox", "outbox_delayed", "outbox_dead", "inbox_dead", "inbox_hold",
		"job WHERE state <> 'done'",
	} {
		w.awaitRows(0, from)
	}
	// After two failures, a backoff can outlast its message until the consumer next has a hold.
	if w.simulated && len(w.injector.targets) <= 1 {
		w.awaitRows(0, "inbox_backoff")
	}
	// A begun attempt makes a message look as if it had crashed the process. With a limit on
	// attempts, one remains if the handler fails and that failure cannot be recorded.
	if w.simulated && w.inbox.MaxAttempts == 0 {
		w.awaitRows(0, "inbox_attempt WHERE begun AND consumer = '"+consumer+"'")
	}
	eventually.Equal(w, "unacknowledged messages", w.queue.length, 0)
	if w.simulated { // the gauges and the processes' reports follow only every ten seconds
		w.checkGauges()
		eventually.Succeeds(w, w.checkStatus)
		w.checkReported()
	}
	w.replica.stop()
	w.checkEffects()
}

// checkEffects checks that each expected effect has happened once and in the order of its key, and
// that no other has.
func (w *trial) checkEffects() {
	rows, err := w.outside.Query("SELECT label FROM applied ORDER BY seq")
	must(w.T, err)
	got, want := map[string][]string{}, map[string][]string{}
	for rows.Next() {
		var label string
		must(w.T, rows.Scan(&label))
		got[label[:1]] = append(got[label[:1]], label)
	}
	must(w.T, rows.Err())
	for key, labels := range got {
		if i := slices.Index(labels, w.optional); i >= 0 {
			got[key] = slices.Delete(labels, i, i+1)
		}
	}
	for _, label := range w.expected {
		want[label[:1]] = append(want[label[:1]], label)
	}
	if !reflect.DeepEqual(got, want) {
		w.Errorf("the effects by key:\n got %q\nwant %q", got, want)
	}
}

// checkGauges adds work for tomorrow, which a gauge that has stopped would not show. It then waits
// until the gauges show that work and nothing else, and cross no threshold of a shipped alert.
func (w *trial) checkGauges() {
	w.publish("z1", outbox.After(24*time.Hour))
	w.submit("plain", "z2", jobs.After(24*time.Hour))
	w.awaitGauge(metric.Delayed, 1, noteTopic)
	w.awaitGauge(metric.Jobs, 1, queues[0], "delayed")
	w.awaitGauge(metric.RelayUp, 1)
	w.awaitGauge(metric.MonitorUp, 1)
	backlogs := []*metrics.Metric{
		metric.Pending, metric.Retrying, metric.InFlight, metric.HeldKeys, metric.Unreachable,
		metric.DeadLetters, metric.DeadMessages, metric.BlockingMessages,
		metric.WaitingMessages, metric.OldestFailing, metric.RetryingJobs,
	}
	eventually.Succeeds(w, func() error {
		for _, value := range w.replica.gauges.Range {
			m := value.(metrics.Measurement)
			if m.Value != 0 && slices.Contains(backlogs, m.Metric) || crossesAlert(m) {
				return fmt.Errorf("the gauge %s%v is still %v", m.Name, m.LabelValues, m.Value)
			}
		}
		return nil
	})
}

var shippedAlerts []alert // set before any story runs

func crossesAlert(m metrics.Measurement) bool {
	return slices.ContainsFunc(shippedAlerts, func(a alert) bool {
		return a.gauge == m.Name && m.Value > a.above &&
			(a.label == "" || slices.Contains(m.LabelValues[:], a.label))
	})
}

// awaitGauge does nothing in real time, where the wait would be too long.
func (w *trial) awaitGauge(m *metrics.Metric, want float64, labels ...string) {
	w.Helper()
	key := fmt.Sprint(m.Name, m.With(0, labels...).LabelValues)
	eventually.Succeeds(w, func() error {
		found, ok := w.replica.gauges.Load(key)
		if got, _ := found.(metrics.Measurement); w.simulated && (!ok || got.Value != want) {
			return fmt.Errorf("the gauge %s: got %v (set: %v), want %v", key, got.Value, ok, want)
		}
		return nil
	})
}

// checkStatus returns the first problem that the status command reports.
func (w *trial) checkStatus() error {
	text, err := w.operate("status --json")
	for line := range strings.Lines(text) {
		if o := (output{}); json.Unmarshal([]byte(line), &o) == nil && o.Subject != "" {
			time.Sleep(tick) // the command is slow to simulate
			return fmt.Errorf("status reports %s", line)
		}
	}
	return err
}
