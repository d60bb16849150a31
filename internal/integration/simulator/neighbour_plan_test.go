package simulator

import (
	"cmp"
	"fmt"
	"strings"
)

// side is one of the two parties of a plan with a neighbour.
type side string

const (
	observed  side = "observed" // its results are compared
	neighbour side = "neighbour"
)

// boundary is what separates the two sides.
type boundary string

const (
	byTenant boundary = "tenants"
	byTopic  boundary = "topics" // and the jobs have different queues
)

// leak is a way to switch the separation off, for a control.
type leak string

const (
	noLeak     leak = ""
	sharedKeys leak = "shared keys" // by SharedKey, or by one topic and queue for both sides
	noScope    leak = "no scope"
	eraseAll   leak = "erasure of all tenants"
)

// action is a step of one side. neighbourWorld.act describes the actions.
type action struct {
	Side    side
	Do      string
	Key     string
	Person  string // defaults to ann
	N       int    // a number of events or jobs; defaults to 1
	Healthy int    // the number of those before the one that has the fault
	Fault   string
	Lasts   bool // no repair or command resolves the work
	Delayed bool // the job is due tomorrow
}

// neighbourSettings add to settings what only plans with a neighbour vary.
type neighbourSettings struct {
	Boundary boundary
	Leak     leak
	Unique   string // as in jobs.Type; the unique fields are the key and the person
	Keyless  bool   // the jobs have no order
	JobsPark bool   // a dead job does not hold its key
}

type neighbourPlan struct {
	settings
	neighbourSettings
	actions []action
}

func (p neighbourPlan) String() string {
	lines := []string{describeFields(p.settings) + " " + describeFields(p.neighbourSettings)}
	for n, a := range p.actions {
		lines = append(lines, fmt.Sprintf("%d: %s", n, describeFields(a)))
	}
	return strings.Join(lines, "\n\t")
}

// neighbourFeatures is like features, for plans with a neighbour.
var neighbourFeatures = map[string]int{
	"replicas": 20, "independent": 30, "batch": 35, "set": 35, "strict": 50, "attempts": 50,
	"block": 70, "unique": 70, "keyless": 20, "parks": 25, "bursts": 40, "restart": 40,
}

// neighbourPlan returns a plan in which the neighbour enqueues whatever the observed side does, but
// with other faults, repairs and commands.
func (c chooser) neighbourPlan(b boundary, isLocal bool) neighbourPlan {
	p := neighbourPlan{
		Local: isLocal, Independent: isLocal && c.has["independent"],
		Replicas: 1 + option(c, "replicas", 1), Strict: c.has["strict"],
		Batch: option(c, "batch", 10), Set: option(c, "set", 10),
		MaxAttempts: option(c, "attempts", 1, 3),
		OnFailure:   cmp.Or(option(c, "block", "hold", "hold", "block"), "park"),

		Boundary: b, Unique: option(c, "unique", "pending", "unfinished", "period"),
		Keyless: c.has["keyless"], JobsPark: c.has["parks"],
	}
	add := func(actions ...action) { p.actions = append(p.actions, actions...) }

	// A snooze holds its key under every policy, so each plan's control must differ. The lasting
	// work is about bob, whom no later action names.
	for _, do := range []string{"post", "submit"} {
		fault := pick(c, "snooze", "long snooze")
		add(action{Side: neighbour, Do: do, Key: "a", Person: "bob", Fault: fault, Lasts: true},
			action{Side: observed, Do: do, Key: "a", Person: "bob"})
	}

	for range 12 {
		key := pick(c, "a", "b", "b")
		for range c.IntN(3) {
			add(c.resolution(p, neighbour, pick(c, "a", "b", "b")))
		}
		switch n := c.IntN(10); {
		case n < 5:
			add(c.enqueues(p, key)...)
		case n < 6 && c.has["restart"]:
			add(action{Side: observed, Do: "restart"})
		case n == 6 && b == byTenant:
			add(c.request(neighbour, key), c.request(observed, key), c.request(observed, key))
		default:
			add(c.resolution(p, observed, key))
		}
	}
	add(action{Side: observed, Do: "repair", Key: "a"},
		action{Side: observed, Do: "repair", Key: "b"})
	return p
}

// enqueues returns equal events or jobs of both sides, which have different faults.
func (c chooser) enqueues(p neighbourPlan, key string) []action {
	a := action{
		Do: pick(c, "post", "post", "submit"), Key: key, Person: pick(c, "ann", "ann", "cy"),
		N: cmp.Or(option(c, "bursts", 0, 12), 1+c.IntN(3)),
	}
	a.Delayed = a.Do == "submit" && c.IntN(4) == 0

	var both []action
	for _, a.Side = range []side{neighbour, observed} {
		faults := []string{"", "", "fail", "permanent", "snooze", "long snooze"}
		if a.Do == "post" && !p.Local {
			faults = append(faults, "refuse", "reject")
		}
		if a.Do == "post" && !p.Local && p.Boundary == byTopic && a.Side == neighbour {
			faults = append(faults, "outage")
		}
		a.Fault, a.Healthy = pick(c, faults...), c.IntN(a.N)
		both = append(both, a)
	}
	return both
}

// request returns a request, whose body depends on the person.
func (c chooser) request(s side, key string) action {
	return action{
		Side: s, Do: "request", Key: key, Person: pick(c, "ann", "ann", "cy"),
		Fault: pick(c, "", "", "fail", "decline"),
	}
}

// resolution returns a repair, an operator's command or a change of jobs.
func (c chooser) resolution(p neighbourPlan, s side, key string) action {
	all := []string{"repair", "repair", "repair", "replay", "replay", "retry", "park", "discard"}
	if p.Unique != "" {
		all = append(all, "cancel", "replace", "reschedule")
	}
	// The observed side does not erase, because an erasure races with the work that it releases.
	if p.Boundary == byTenant && s == neighbour {
		all = append(all, "erase")
	}
	return action{Side: s, Do: pick(c, all...), Key: key}
}
