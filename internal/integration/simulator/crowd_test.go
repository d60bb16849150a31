package simulator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// crowdFeatures is like features, for slow handlers in plans with events or stores.
var crowdFeatures = map[string]int{
	"crowd": 15, "cancel": 60, "deaf": 35, "wave": 20,
	"wrapped": 30,
}

// addCrowd may set cancel_slow_after, start with a wave, and append a step in which more keys hang
// than a replica has handlers.
func (c chooser) addCrowd(p plan) plan {
	p.CancelSlowAfter = option(c, "cancel", time.Second, 10*time.Second, 10*time.Second)
	p.Deaf = c.has["deaf"] && c.has["cancel"]
	p.Wrapped = c.has["wrapped"]
	if c.has["wave"] {
		p.steps = append(c.wave(), p.steps...)
	}
	if c.has["crowd"] {
		p.steps = append(p.steps, step{Do: "crowd", N: pick(c, 4, 8, 16)})
	}
	return p
}

// wave returns a failure of many keys with one message each, as after an outage of another system.
// Further messages, commands and a crash meet the keys while they recover.
func (c chooser) wave() (steps []step) {
	var keys []string
	for n := range 30 {
		keys = append(keys, fmt.Sprint("wave", n))
		steps = append(steps, step{Do: "post", Key: keys[n], N: 1, Versions: v1, Fault: "fail"})
	}
	steps[len(steps)-1].Then = 10 * time.Second
	if c.IntN(2) == 0 {
		steps = append(steps, step{Do: "inbox park"})
	}
	for _, key := range keys {
		steps = append(steps, step{Do: "repair", Key: key})
	}
	steps = append(steps, step{Do: "inbox retry-now"}, step{Do: "inbox replay"})
	for range 8 {
		steps = append(steps, step{
			Do:  pick(c, "post", "post", "post", "inbox park", "inbox discard --waiting", "crash"),
			Key: pick(c, keys...), N: 1, Versions: v1, For: 2 * time.Second,
			Then: pick(c, 0, 100*time.Millisecond, time.Second),
		})
	}
	return steps
}

// crowd restarts the replicas with s.N handlers, and fills those with hanging keys. With
// cancel_slow_after, a healthy key must then move well before the hanging handlers time out.
// Without it, the key must move once they have.
func (w *world) crowd(s step) {
	if !w.simulated || w.Local { // the simulated local transport has no limit that keys could fill
		return
	}
	w.settle()
	cancels := w.CancelSlowAfter > 0
	w.locked(func() {
		w.concurrency, w.HandleTimeout = s.N, 2*time.Minute
		if cancels {
			w.HandleTimeout = time.Hour
		}
	})
	for place := range w.replicas {
		w.do(step{Do: "deploy", N: place, Versions: both})
	}
	var calm time.Time
	w.locked(func() { calm = w.calm })
	w.pass(time.Until(calm))

	const allowed = 20 * time.Minute
	w.upset(allowed) // the periodic checks expect a free handler
	var keys []string
	for n := range (s.N + 2) * w.Replicas {
		keys = append(keys, fmt.Sprint("crowd", n, "y")) // in the store of the key "healthy"
		w.post(step{Key: keys[n], Versions: v1, Fault: "hang"}, nil)
	}
	w.pass(tick)
	w.awaitHealthy(allowed)
	if cancels {
		w.pass(allowed / 2) // until each hanging key has been seen
		w.awaitHealthy(promptly)
	}
	for _, key := range keys {
		w.repair(key)
	}
	w.locked(func() { w.calm = time.Now().Add(recovery) })
}

// awaitHealthy enqueues a healthy event, and checks that it is applied in time.
func (w *world) awaitHealthy(allowed time.Duration) {
	e := w.post(step{Key: "healthy", Versions: v1}, nil)
	for applied := false; !applied && w.pass(tick); {
		w.locked(func() {
			w.readEffects(e.lane.database)
			if applied = e.applied(); !applied && time.Since(e.due) > allowed {
				w.fail("progress", "%v has waited for %v behind hanging keys", e, allowed)
			}
		})
	}
}

func TestKeyThatRecoversDoesNotWaitForOtherSlowRetries(t *testing.T) {
	requireSynctests(t)
	p := plan{
		settings: settings{Replicas: 1, Stores: 1, Release: v1, OnFailure: "park", Unknown: "wait"},
		steps: []step{
			{Do: "post", Key: "b", N: 3, Versions: v1, Fault: "hang", Then: 2 * tick},
		},
	}
	for range 5 { // more than the slow retries of a replica with default settings
		p.steps = append(p.steps, step{Do: "post", N: 1, Versions: v1, Fault: "hang"})
	}
	p.steps = append(p.steps,
		step{Do: "status", Then: 6 * time.Minute}, step{Do: "repair", Key: "b", Then: 2 * promptly})
	synctest.Test(t, func(t *testing.T) {
		if f := run(t, onSQLite, p); f != nil {
			t.Errorf("the check %q fails: %s", f.check, f.reason)
		}
	})
}
