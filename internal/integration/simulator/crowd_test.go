package simulator

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// crowdFeatures is like features, for slow handlers in plans with events or stores.
var crowdFeatures = map[string]int{
	"crowd": 15, "cancel": 60, "deaf": 35, "wave": 20,
	"wrapped": 30, "pool": 60, "share": 50,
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
		crowd := step{Do: "crowd", N: pick(c, 4, 8, 16)}
		if p.OnFailure == "park" {
			crowd.With = pick(c, "", "replays")
		}
		if c.has["pool"] && (p.Local || crowd.N == 16 && crowd.With == "") {
			crowd.With = "pool"
		}
		if c.has["share"] && c.has["cancel"] && p.OnFailure == "park" {
			crowd.With = "share"
		} else if c.has["share"] && crowd.With == "replays" {
			crowd.With = "failures"
		} else if c.has["pool"] && c.has["cancel"] && crowd.With == "" && p.MaxAttempts == 0 {
			crowd.With = "retries"
		}
		p.steps = append(p.steps, crowd)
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

const (
	// crowdLimit bounds the wait behind a crowd of hanging keys.
	crowdLimit = 20 * time.Minute
	// trialInterval is how often a relay starts a further key while its calls hang.
	trialInterval = 2 * time.Second
	// replayShare is how many keys a replica with default settings can always replay at a time.
	replayShare = 12
	// storeConnections is a consumer's part of the pool of 10 that each of several stores gets. No
	// adapter lets handlers take a whole pool, which would make the store seem to be down.
	storeConnections = 8
)

// crowd restarts the replicas with s.N handlers, and fills those with the deliveries or replays of
// hanging keys. With cancel_slow_after, a healthy key must then move well before the hanging
// handlers time out. Without it, the key must move once they have. With "pool", the consumer has
// only a quarter as many connections as handlers, and at least two. With "share" or "failures", it
// has three.
func (w *world) crowd(s step) {
	if !w.simulated {
		return
	}
	w.reached.add("crowd", s.With)
	w.settle()
	w.locked(func() {
		w.concurrency, w.HandleTimeout = s.N, 2*time.Minute
		if w.CancelSlowAfter > 0 {
			w.HandleTimeout = time.Hour
		}
	})
	switch s.With {
	case "pool":
		w.connections.Store(int32(max(2, s.N/4)))
	case "share", "failures":
		w.connections.Store(3)
	default:
		if w.Stores > 1 {
			w.connections.Store(storeConnections)
		}
	}
	for place := range w.replicas {
		w.do(step{Do: "deploy", N: place, Versions: both})
	}
	var calm time.Time
	w.locked(func() { calm = w.calm })
	w.pass(time.Until(calm))

	w.upset(crowdLimit) // the periodic checks expect a free handler
	var keys []string
	for n := range (s.N + 2) * w.Replicas {
		keys = append(keys, fmt.Sprint("crowd", n, "y")) // in the store of the key "healthy"
	}
	switch s.With {
	case "replays":
		w.crowdReplays(keys)
	case "share":
		w.crowdStored(keys[:s.N+2])
	case "retries":
		w.crowdRetries(keys)
	case "failures":
		w.crowdFailures(keys[:s.N+2])
	default:
		w.crowdDeliveries(keys)
	}
	if w.CancelSlowAfter > 0 && !w.Local && s.With != "failures" {
		w.repairBehindHandlers(keys)
	}
	for _, key := range keys {
		w.repair(key)
	}
	w.locked(func() { w.calm = time.Now().Add(recovery) })
}

func (w *world) crowdDeliveries(keys []string) {
	healthy, outages := step{Key: "healthy", Versions: v1}, w.reportedOutages.Load()
	for _, key := range keys {
		w.post(step{Key: key, Versions: v1, Fault: "hang"}, nil)
	}
	w.pass(tick)
	w.awaitApplied(w.post(healthy, nil), crowdLimit)
	switch {
	case w.Local: // its timeout is short, so healthy events meet the retries of the hanging ones
		round := promptly + time.Duration(len(keys))*trialInterval
		for range 10 {
			w.awaitApplied(w.post(healthy, nil), 2*round) // a batch may cost one delivery
		}
		if w.reportedOutages.Load() > outages {
			w.locked(func() { w.fail("progress", "a relay took hanging keys for an outage") })
		}
	case w.CancelSlowAfter > 0:
		w.pass(crowdLimit / 2) // until each hanging key has been seen
		w.awaitApplied(w.post(healthy, nil), promptly)
	}
}

// crowdReplays parks a message of each key, and replays them all. Only the last replay succeeds.
func (w *world) crowdReplays(keys []string) {
	var last *event
	for _, key := range keys {
		last = w.post(step{Key: key, Versions: v1, Fault: "permanent"}, nil)
		w.pass(time.Second) // so that they are parked in this order
	}
	w.pass(promptly)
	for _, key := range keys {
		w.do(step{Do: "break", Key: key, Fault: "hang"})
	}
	w.repair(last.key)
	w.command(step{Do: "inbox replay"})
	w.awaitApplied(last, crowdLimit)
}

// crowdStored makes a message of each key wait, or parks it. The last two keys recover once the
// retries and replays of the others hang.
func (w *world) crowdStored(keys []string) {
	var all []*event
	for n, key := range keys {
		fault := "permanent"
		if n%2 == 1 && !w.Local { // the local transport retries from the outbox
			fault = "fail"
		}
		all = append(all, w.post(step{Key: key, Versions: v1, Fault: fault}, nil))
	}
	w.pass(promptly)
	restart := func() {
		w.command(step{Do: "inbox retry-now"})
		w.command(step{Do: "inbox replay"})
	}
	hanging, recovering := all[:len(all)-2], all[len(all)-2:]
	for _, e := range hanging {
		w.do(step{Do: "break", Key: e.key, Fault: "hang"})
	}
	restart()
	w.pass(5 * time.Minute)
	for _, e := range recovering {
		w.repair(e.key)
	}
	restart()
	for _, e := range recovering {
		w.awaitApplied(e, crowdLimit/2)
	}
}

// crowdRetries makes a message of each key fail slowly, and then hang in its retry.
func (w *world) crowdRetries(keys []string) {
	for _, key := range keys {
		w.post(step{Key: key, Versions: v1, Fault: "late"}, nil)
	}
	w.pass(promptly)
	for _, key := range keys {
		w.do(step{Do: "break", Key: key, Fault: "hang"})
	}
	w.command(step{Do: "inbox retry-now"})
	w.pass(promptly)
}

// repairBehindHandlers repairs the keys, while their running handlers continue to hang, as on a
// dead connection. The other keys must not wait for the timeout of those handlers.
func (w *world) repairBehindHandlers(keys []string) {
	w.upset(crowdLimit)
	var waiting []*event
	w.locked(func() {
		for _, key := range keys {
			w.repairLaterCalls(key)
		}
		for _, e := range w.events {
			if e.running == 0 && slices.Contains(keys, e.key) {
				waiting = append(waiting, e)
			}
		}
	})
	w.command(step{Do: "inbox retry-now"})
	for began := time.Now(); len(waiting) > 0 && w.pass(tick); {
		w.locked(func() {
			w.readEffects(waiting[0].lane.database)
			waiting = slices.DeleteFunc(waiting, (*event).applied)
			if len(waiting) > 0 && time.Since(began) > crowdLimit/4 {
				w.fail("progress", "%v is repaired, but waits behind hanging handlers", waiting[0])
			}
		})
	}
}

// crowdFailures parks a message of each key, and replays them all. The replays fail slowly, and so
// wait for each other's connection. Each must run, and then stay parked.
func (w *world) crowdFailures(keys []string) {
	before := map[*event]int{}
	for _, key := range keys {
		before[w.post(step{Key: key, Versions: v1, Fault: "permanent"}, nil)] = 0
	}
	w.pass(promptly)
	w.locked(func() {
		for e := range before {
			before[e], e.fault = e.failures, "late"
		}
	})
	w.command(step{Do: "inbox replay"})
	w.pass(crowdLimit / 2)
	w.locked(func() {
		for e, failures := range before {
			if e.failures == failures || time.Since(e.ranAt) < promptly {
				w.fail("command", "one request replayed %v %d times, most recently %v ago",
					e, e.failures-failures, time.Since(e.ranAt))
			}
		}
	})
}

// awaitApplied checks that an event is applied in time.
func (w *world) awaitApplied(e *event, allowed time.Duration) {
	began := time.Now()
	for applied := false; !applied && w.pass(tick); {
		w.locked(func() {
			w.readEffects(e.lane.database)
			applied = e.applied()
			if !applied && time.Since(began) > allowed {
				w.fail("progress", "%v has waited for %v behind hanging keys", e, allowed)
			}
		})
	}
	w.log.Debug("applied behind a crowd", "event", e.n, "after", time.Since(began))
}

// awaitsSlowReplays reports whether the replay of e may wait for the handlers that are running. It
// may if its own last call was slow. Without cancel_slow_after, it also may once those handlers
// have all the places that retries and replays can use. The caller holds w.mu.
func (w *world) awaitsSlowReplays(e *event) bool {
	running := 0
	for _, other := range w.events {
		running += other.running
	}
	return e.wasSlow && running > 0 || w.CancelSlowAfter == 0 && running >= replayShare
}

// mustPass runs a fixed plan.
func mustPass(t *testing.T, s settings, steps ...step) *reached {
	requireSynctests(t)
	t.Parallel()
	s.Replicas, s.Stores = max(1, s.Replicas), max(1, s.Stores)
	s.OnFailure, s.Unknown = "park", "wait"
	r := &reached{}
	withWatchdog(t, func(t *testing.T) {
		if f := run(t, onSQLite, plan{settings: s, steps: steps}, r); f != nil {
			t.Errorf("the check %q fails: %s", f.check, f.reason)
		}
	})
	return r
}
