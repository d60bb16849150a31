package simulator

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"gopkg.in/yaml.v3"
)

// alert is a shipped alert's threshold for one gauge.
type alert struct {
	name, gauge string
	label       string // a value that one of the labels must have, if set
	above       float64
	lasting     time.Duration
	since       time.Time // when the gauge crossed the threshold, or zero
}

var threshold = regexp.MustCompile(
	`^\s*max by \([^)]*\) \((\w+)(?:\{\w+="(\w+)"\})?\) > (\d+)\s*$`)

// readAlerts returns the thresholds of the shipped alerts. It leaves out the rules that compare
// rates, which healthy traffic can keep silent.
func readAlerts(t *testing.T) (all []alert) {
	text, err := os.ReadFile("../../../deploy/prometheus/alerts.yaml")
	must(t, err)
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				For         time.Duration
			}
		}
	}
	must(t, yaml.Unmarshal(text, &file))
	for _, rule := range file.Groups[0].Rules {
		expr, _, _ := strings.Cut(rule.Expr, "unless") // these exempt what is paused
		for clause := range strings.SplitSeq(expr, "\nor ") {
			if match := threshold.FindStringSubmatch(clause); match != nil {
				above, _ := strconv.ParseFloat(match[3], 64)
				all = append(all, alert{
					name: rule.Alert, gauge: match[1], label: match[2], above: above,
					lasting: rule.For,
				})
			}
		}
	}
	return all
}

// firing evaluates the alerts, and returns the name of one that fires. The caller holds w.mu.
func (w *world) firing() (name string) {
	highest := map[[2]string]float64{} // by gauge and label
	for _, r := range w.replicas {
		for _, value := range r.gauges.Range {
			m := value.(metrics.Measurement)
			for _, label := range append([]string{""}, m.LabelValues[:]...) {
				series := [2]string{m.Name, label}
				highest[series] = max(highest[series], m.Value)
			}
		}
	}
	for i := range w.alerts {
		switch a := &w.alerts[i]; {
		case highest[[2]string{a.gauge, a.label}] <= a.above:
			a.since = time.Time{}
		case a.since.IsZero():
			a.since = time.Now()
		case time.Since(a.since) >= a.lasting:
			name = a.name
		}
	}
	return name
}

// activeMessages returns the backlog by which OutboxConsumerBehind judges a consumer that has
// messages of a suspended store. The caller holds w.mu.
func (w *world) activeMessages() (sum float64) {
	for _, r := range w.replicas {
		for _, value := range r.gauges.Range {
			m := value.(metrics.Measurement)
			if m.Metric == metric.StoreMessages && m.LabelValues[1] == "active" {
				sum += m.Value
			}
		}
	}
	return sum
}

// watch stalls one event in a healthy service, and checks that an operator gets to know.
func (w *world) watch(s step) {
	w.settle()
	s.Versions = w.replica(0).release.one()
	e := w.post(s, nil)
	for began := time.Now(); w.pass(4 * tick); {
		w.postHealthy()
		var ended bool
		var firing string
		w.locked(func() { ended, firing = w.ended(e), w.firing() })
		if ended || firing != "" && len(w.problems()) > 0 {
			return
		}
		if time.Since(began) >= 15*time.Minute {
			problems := w.problems()
			w.locked(func() {
				w.fail("visible", "%v has stalled for 15 minutes; alert: %q; status: %v",
					e, firing, problems)
			})
		}
	}
}

// checkQuiet checks that a service reports nothing until something has gone wrong.
func (w *world) checkQuiet() {
	problems := w.problems()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.events {
		if e.failures+e.refusals > 0 || e.missed != 0 {
			return
		}
	}
	if w.simulated && w.calm.IsZero() && w.Latency == 0 && (len(problems) > 0 || w.firing() != "") {
		w.fail("quiet", "a healthy service reports %v; alert: %q", problems, w.firing())
	}
}
