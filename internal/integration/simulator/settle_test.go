package simulator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// settle repairs every fault, and follows the advice of status until nothing is left to do.
func (w *world) settle() {
	w.producing.Wait()
	if !w.simulated {
		eventually.Succeeds(w.t, w.healthyKeyHasMoved)
	}
	for _, key := range []string{"", "a", "b", "c"} {
		w.repair(key)
	}
	var upgraded bool
	var left []string // the events that still need work
	round := func() error {
		var unknown bool
		left = nil
		w.locked(func() {
			w.observeAll()
			for _, e := range w.events {
				for _, r := range w.replicas { // an applied event may have been republished
					unknown = unknown || e.lane.unsure && e.versions&r.release == 0
					for _, row := range e.rows { // or parked, if its handler committed
						unknown = unknown || e.applied() && row.Replaying && row.Replays > 0 &&
							versions(row.Version)&r.release == 0
					}
				}
				if !w.ended(e) || len(e.rows) > 0 || e.inOutbox || e.awaitsBystander() {
					left = append(left, fmt.Sprint(e, " listed as ", e.rows))
					unknown = unknown ||
						e.unknown() && (w.Unknown != "ignore" || e.left || e.failures > 0) ||
						e.missed != 0 && (e.discarded || e.lane.unsure)
				}
			}
		})
		problems := w.problems()
		for _, p := range problems {
			unknown = unknown || strings.Contains(p.Reason, "deploy a release")
		}
		if unknown && !upgraded { // only a release that handles these events can resolve them
			upgraded = true
			for place := range w.replicas {
				w.do(step{Do: "deploy", N: place, Versions: both})
			}
		}
		for _, p := range problems {
			w.follow(p)
		}
		// Status can report a fault for minutes after its repair, which is too long in real time.
		if len(left) == 0 && (len(problems) == 0 || !w.simulated) || w.ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("status reports %v, and %d events are left: %v",
			problems, len(left), left[:min(len(left), 3)])
	}
	if !w.simulated {
		eventually.Succeeds(w.t, func() error { w.pass(tick); return round() })
		return
	}
	began := time.Now()
	// The operator leaves a backlog time to drain. A command aborts the suspended transactions that
	// have read its rows, so commands in step with the consumer's searches could stop all replays.
	interval := func() time.Duration { return 2*tick + time.Duration(len(left)/4)*w.Latency }
	for err := round(); err != nil && w.pass(interval()); err = round() {
		w.locked(func() {
			allowed := 6*time.Minute + time.Duration(2*len(w.events))*w.Latency
			if waited := time.Since(latest(began, w.calm)); waited > allowed {
				w.fail("resolved", "%v after the repairs, %v", waited, err)
			}
		})
	}
}

// healthyKeyHasMoved is the check of progress in real time, where no wait has a firm limit. The
// events of the healthy key must be applied before the faults of other keys are repaired.
func (w *world) healthyKeyHasMoved() (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.MaxWaiting != 0 || w.ctx.Err() != nil {
		return nil
	}
	for _, e := range w.events {
		if e.crashes > 0 { // each crash stops all keys for a lease
			return nil
		}
		excused := e.lane.unsure || slices.ContainsFunc(e.lane.events, w.holdsKey)
		if e.key == "healthy" && w.outstanding(e) && !excused {
			err = fmt.Errorf("%v waits behind no faulty event; it is listed as %v", e, e.rows)
		}
	}
	return err
}
