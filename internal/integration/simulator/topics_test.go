package simulator

import (
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Each key also has healthy events on a second topic, the strays, which have a lane of their own.
// The check progress therefore requires that they pass the failures of the main topic.

// checkOrderAcrossTopics checks an event that is leaving the relay. While nothing has failed, the
// earlier events of its key in the other topic must have left. The caller holds w.mu.
func (w *world) checkOrderAcrossTopics(e *event) {
	// Independent consumers get their copies later, and a crowd makes deliveries fail for room.
	isUndisturbed := w.simulated && w.calm.IsZero() && w.reportedOutages.Load() == 0 &&
		w.concurrency == 0 && !w.Independent
	if !isUndisturbed || e.key == "" || e.isDelayed {
		return
	}

	var passed *event
	for _, earlier := range w.events[:e.n] {
		if earlier.key != e.key || earlier.aborted || earlier.isDelayed {
			continue
		}
		if earlier.failures+earlier.refusals > 0 || earlier.missed != 0 {
			return
		}
		if earlier.isStray != e.isStray && !earlier.hasLeftRelay {
			passed = earlier
		}
	}
	if passed != nil {
		w.fail("order", "%v left the relay before %v of another topic, which has not failed",
			e, passed)
	}
}

// notePublishing checks the messages that are passed to the broker, and returns a function that
// notes the broker's answer to one of them.
func (w *world) notePublishing(messages ...*outbox.Message) (noteAnswer func(n int, err error)) {
	if w.workload != workload(w) {
		return func(int, error) {}
	}

	events := make([]*event, len(messages))
	w.locked(func() {
		for n, m := range messages {
			events[n] = w.eventOf(m.Payload)
			w.checkOrderAcrossTopics(events[n])
		}
	})
	return func(n int, err error) {
		w.locked(func() { events[n].hasLeftRelay = events[n].hasLeftRelay || err == nil })
	}
}

// followsRunningHandler reports whether e is a stray that waits for a handler of its key. Without a
// broker, an event leaves the relay only when its handler ends, and a slow call is no failure yet.
func (w *world) followsRunningHandler(e *event) bool {
	return w.Local && e.isStray && slices.ContainsFunc(w.events[:e.n],
		func(earlier *event) bool { return earlier.key == e.key && earlier.running > 0 })
}

func TestSecondTopicFollowsABacklogButPassesAFailure(t *testing.T) {
	for name, s := range map[string]settings{"local": {Local: true}, "kafka": {}} {
		t.Run(name, func(t *testing.T) {
			s.Release, s.Refusals, s.Strict, s.Latency = v1, true, true, 250*time.Millisecond
			mustPass(t, s,
				step{Do: "post", Key: "a", N: 12, Versions: v1, Then: promptly},
				step{Do: "post", Key: "a", N: 2, Versions: v1, With: "fail", Then: 2 * promptly})
		})
	}
}
