package simulator

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// reached is the set of features that have taken effect in some plans. It is not enough that a seed
// has chosen a feature: a fault counts once a handler has met it, a command once it has changed a
// row, another step once it has run, and a setting once a service has started with it.
type reached struct{ features sync.Map }

func (r *reached) add(features ...string) {
	for _, name := range features {
		r.features.Store(name, true)
	}
}

// addWhere adds the features whose conditions hold.
func (r *reached) addWhere(conditions map[string]bool) {
	for name, holds := range conditions {
		if holds {
			r.add(name)
		}
	}
}

func (r *reached) has(feature string) bool {
	_, isReached := r.features.Load(feature)
	return isReached
}

// reportUnreached returns an empty set for the plans of a test. After the test, it prints those of
// the family's features that are not in the set. They are no failure, because the order of
// goroutines can decide whether a handler meets a fault.
func reportUnreached(t *testing.T, f family) *reached {
	r := &reached{}
	t.Cleanup(func() { fmt.Printf("%s %s\n", t.Name(), r.describe(f.featureNames())) })
	return r
}

func (r *reached) describe(features []string) string {
	missing := slices.DeleteFunc(slices.Clone(features), r.has)
	if len(missing) == 0 {
		return fmt.Sprintf("reached all %d features", len(features))
	}
	return fmt.Sprintf("never reached %d of %d features: %s",
		len(missing), len(features), strings.Join(missing, ","))
}

// addSettings adds the features with which a plan's service starts.
func (r *reached) addSettings(p plan) {
	r.addWhere(map[string]bool{
		"replicas": p.Replicas > 1, "stores": p.Stores > 1,
		"local": p.Local, "independent": p.Independent,
		"store-middleware": p.StoreMiddleware, "hiding": p.HidesErrors,
	})

	if j := p.jobs; j != nil {
		r.addWhere(map[string]bool{
			"workers": j.Workers != usualWorkers, "attempts": j.Attempts != usualAttempts,
			"limit": j.Limit > 0, "rate": j.Rate > 0, "latency": j.Work > 0,
			"retention": j.DeadRetention > 0, "ttl": j.TTL != usualTTL, "schedule": j.Missed != "",
			"atomically": j.Atomically, "wakeups": j.Wakeups,
		})
		return
	}
	r.addWhere(map[string]bool{
		"strict": p.Strict, "versions": p.Release > v1, "batch": p.Batch > 0,
		"attempts": p.MaxAttempts > 0, "block": p.OnFailure != "park",
		"unknown": p.Unknown != "wait", "retention": p.Retention > 0,
		"timeout": p.HandleTimeout > 0, "cancel": p.CancelSlowAfter > 0, "wrapped": p.Wrapped,
		"patient": p.MaxRetryDelay > 0, "room": p.MaxWaiting != 0, "latency": p.Latency > 0,
		"emits": p.Emits,
	})
}

// addStep adds the features of a step that has run.
func (r *reached) addStep(s step) {
	switch s.Do {
	case "post", "enqueue":
		r.add(s.Kind)
		r.addWhere(map[string]bool{
			"access": s.Kind == "grant" || s.Kind == "revoke", "twins": s.Versions == both,
			"keyless": s.Key == "", "wave": strings.HasPrefix(s.Key, "wave"),
			"bursts": s.N > 3, "delays": s.Do == "enqueue" && s.For > 0,
		})
	case "request":
		r.add(s.Kind)
	case "delay", "amend":
		r.add("delays")
	case "abort":
		r.add("aborts")
	case "crowd", "watch", "move", "cancel", "replace", "reschedule":
		// These steps can have no effect, so they add their features themselves.
	default:
		r.add(s.Do)
	}
}

// addCommand adds the features of an operator's command that has changed some rows.
func (r *reached) addCommand(command string, rows int) {
	if rows == 0 {
		return
	}
	command, hasRate := strings.CutSuffix(command, " --rate 2")
	r.addWhere(map[string]bool{"rate": hasRate, strings.Replace(command, " ", "-", 1): true})
	for feature, lines := range commands {
		r.addWhere(map[string]bool{feature: slices.Contains(lines, command)})
	}
}

// The plan has more features than take effect: no handler meets the panic of a rolled-back event,
// and the discard finds nothing.
func TestOnlyFeaturesThatTakeEffectAreReached(t *testing.T) {
	r := mustPass(t, settings{Local: true, Release: v1},
		step{Do: "abort", Key: "a", N: 1, Versions: v1, Fault: "panic"},
		step{Do: "inbox discard", Key: "a"},
		step{Do: "post", Key: "b", N: 1, Versions: v1, Fault: "permanent", Then: 10 * time.Second},
		step{Do: "inbox replay", Key: "b"})

	for features, want := range map[string]string{
		"aborts local permanent replay":     "reached all 4 features",
		"discard local panic replay strict": "never reached 3 of 5 features: discard,panic,strict",
	} {
		if got := r.describe(strings.Fields(features)); got != want {
			t.Errorf("of %s, the plan %s, want that it %s", features, got, want)
		}
	}
}
