//go:build servers

package simulator

import (
	"testing"
)

// TestEachInterferenceOfANeighbour has a short plan for each way in which a neighbour could change
// a result, so that each way has a control of its own. The plans are too slow for make test.
func TestEachInterferenceOfANeighbour(t *testing.T) {
	requireSynctests(t)
	t.Parallel()
	forEachSeparation(t, func(t *testing.T, b boundary, isLocal bool) {
		for _, c := range interferences {
			if c.onlyBy != "" && c.onlyBy != b || c.needsBroker && isLocal ||
				c.ignoresTransport && !isLocal {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				p := c.plan
				p.Boundary, p.Local = b, isLocal
				checkSeparation(t, p, control{c.leak, c.controlActions})
			})
		}
	})
}

// interference is a plan whose neighbour changes a result if the separation has the leak.
type interference struct {
	name           string
	plan           neighbourPlan
	leak           leak
	controlActions int

	onlyBy           boundary // empty for both
	needsBroker      bool
	ignoresTransport bool // it has no events, so it runs only without a broker
}

var interferences = []interference{
	{name: "retry", leak: sharedKeys, plan: neighbourPlan{
		OnFailure: "block", actions: behindFailure("post", "fail"),
	}},
	{name: "snooze", leak: sharedKeys, plan: neighbourPlan{
		actions: behindFailure("post", "long snooze"),
	}},
	{name: "held message", leak: sharedKeys, plan: neighbourPlan{
		actions: behindFailure("post", "permanent"),
	}},
	{name: "held message in batches", leak: sharedKeys, plan: neighbourPlan{
		Batch: 10, actions: behindFailure("post", "permanent"),
	}},
	{name: "held message in sets", leak: sharedKeys, plan: neighbourPlan{
		Set: 10, actions: behindFailure("post", "permanent"),
	}},
	{name: "dead letter", leak: sharedKeys, needsBroker: true, plan: neighbourPlan{
		Strict: true, actions: behindFailure("post", "reject"),
	}},
	{name: "last attempt", leak: sharedKeys, plan: neighbourPlan{
		Strict: true, actions: behindFailure("post", "fail"),
	}},
	{name: "outage", leak: sharedKeys, onlyBy: byTopic, needsBroker: true, plan: neighbourPlan{
		actions: behindFailure("post", "outage"),
	}},
	{name: "equal ids, parked", leak: noScope, onlyBy: byTenant, plan: neighbourPlan{
		OnFailure: "park", actions: []action{
			{Side: neighbour, Do: "post", Key: "a", N: 2, Healthy: 1, Fault: "permanent"},
			{Side: observed, Do: "post", Key: "a", N: 2, Healthy: 1, Fault: "permanent"},
			{Side: observed, Do: "repair", Key: "a"},
			{Side: observed, Do: "replay", Key: "a"},
		},
	}},

	{name: "snoozed job", leak: sharedKeys, ignoresTransport: true, plan: neighbourPlan{
		actions: behindFailure("submit", "long snooze"),
	}},
	{name: "dead job", leak: sharedKeys, ignoresTransport: true, plan: neighbourPlan{
		actions: behindFailure("submit", "fail"),
	}},
	withTwin("pending", "submit"), withTwin("unfinished", "submit"), withTwin("period", "submit"),
	withTwin("unfinished", "cancel"), withTwin("unfinished", "replace"),
	withTwin("unfinished", "reschedule"),

	afterRequest("stored response", action{}),
	afterRequest("stored error", action{Fault: "decline"}),
	afterRequest("other request body", action{Person: "cy"}),

	{name: "erasure", leak: eraseAll, controlActions: 6, onlyBy: byTenant, plan: neighbourPlan{
		actions: []action{
			{Side: neighbour, Do: "post", Key: "a", N: 3, Healthy: 1, Fault: "permanent"},
			{Side: observed, Do: "post", Key: "a", N: 3, Healthy: 1, Fault: "permanent"},
			{Side: neighbour, Do: "submit", Key: "a", N: 3, Healthy: 1, Fault: "permanent"},
			{Side: observed, Do: "submit", Key: "a", N: 3, Healthy: 1, Fault: "permanent"},
			{Side: neighbour, Do: "erase"},
			{Side: observed, Do: "repair", Key: "a"},
			{Side: observed, Do: "replay", Key: "a"},
			{Side: observed, Do: "replay", Key: "a"},
		},
	}},
}

// behindFailure returns actions in which the neighbour's key stays held. The observed side has the
// same fault in that key, and resolves it. A restart makes the service read the holds again.
func behindFailure(do, fault string) []action {
	own := fault
	if fault == "outage" { // it would stop the observed side's topic for a random time
		own = "reject"
	}
	return []action{
		{Side: neighbour, Do: do, Key: "a", N: 3, Healthy: 1, Fault: fault, Lasts: true},
		{Side: observed, Do: do, Key: "a", N: 3, Healthy: 1, Fault: own},
		{Side: observed, Do: "repair", Key: "a"},
		{Side: observed, Do: "retry", Key: "a"},
		{Side: observed, Do: "replay", Key: "a"},
		{Side: observed, Do: "restart"},
		{Side: observed, Do: do, Key: "a", N: 3},
	}
}

// withTwin has the neighbour act on the unique fields of a job that the observed side has waiting.
func withTwin(unique, do string) interference {
	return interference{
		name: do + " of a twin while " + unique, leak: noScope, controlActions: 3,
		onlyBy: byTenant, ignoresTransport: true,
		plan: neighbourPlan{Unique: unique, Keyless: true, actions: []action{
			{Side: observed, Do: "submit", Key: "a", Delayed: true},
			{Side: neighbour, Do: do, Key: "a", Fault: "long snooze"},
			{Side: observed, Do: "wait"},
			{Side: observed, Do: "submit", Key: "a"},
		}},
	}
}

// afterRequest has the observed side use an idempotency key after the neighbour's request.
func afterRequest(name string, first action) interference {
	first.Side, first.Do, first.Key = neighbour, "request", "a"
	own := action{Side: observed, Do: "request", Key: "a"}
	return interference{
		name: name, leak: noScope, onlyBy: byTenant, ignoresTransport: true,
		plan: neighbourPlan{actions: []action{first, own, first, own}},
	}
}
