package simulator

import "time"

// snoozeFeatures is like features, for consumers that ask for their message again later.
var snoozeFeatures = map[string]int{"snooze": 35}

// addSnoozes may replace some of the faults of events with a snooze, which lasts until the repair.
func (c chooser) addSnoozes(p plan) plan {
	for n, s := range p.steps {
		hasFault := s.Fault != "" && (s.Do == "post" || s.Do == "break")
		if c.has["snooze"] && hasFault && c.IntN(2) == 0 {
			p.steps[n].Fault = "snooze"
		}
	}
	return p
}

// chargeable returns the number of the event's failures that may have used an attempt.
func (e *event) chargeable() int { return e.failures - e.snoozes }

// checkSnoozeHasEnded checks that a call for e does not start before the time that its last call
// asked for. The caller holds w.mu.
func (w *world) checkSnoozeHasEnded(e *event) {
	// A failed batch or set is repeated in parts, and each version is a message of its own.
	isAlone := w.Batch == 0 && w.Set == 0 && e.versions != both && !e.corrected && !e.repeats
	// A command can hasten a retry, and an upset can lose the record of the delay.
	isUndisturbed := w.commands == 0 && w.calm.IsZero()

	if left := time.Until(e.snoozedUntil); w.simulated && isAlone && isUndisturbed && left > 0 {
		w.fail("deadline", "%v was delivered %v before the end of its snooze", e, left)
	}
}
