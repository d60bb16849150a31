package simulator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/stores"
)

var storeFaults = []string{"unlisted", "suspended", "unreachable", "read-only"}

func (c chooser) storePlan() plan {
	c.has["stores"] = true
	p := plan{settings: c.settings()}
	for range 2 {
		steps := slices.DeleteFunc(c.episode(p.settings),
			func(s step) bool { return s.Do == "load" })
		p.steps = append(p.steps, slices.Insert(steps, c.IntN(len(steps)), step{
			Do: "store", N: c.IntN(p.Stores), Fault: pick(c, storeFaults...),
			For: pick(c, 12*time.Second, time.Minute),
		})...)
	}
	p.steps = append(p.steps, step{
		Do: "watch store", N: c.IntN(p.Stores), Fault: pick(c, storeFaults...),
		For: 4 * time.Minute,
	})
	return p
}

// listFor returns the list of stores as a replica sees it now. The operator's list never changes,
// so status can learn of a change only from the replicas.
func (w *world) listFor(r *replica, whole []stores.Location) (list []stores.Location) {
	for i, l := range whole {
		d := w.databases[i]
		if r != nil && d.suspended.active() {
			l.SuspendedUntil = time.Unix(0, d.suspended.end.Load()).Add(time.Minute)
		}
		if r == nil || !d.unlisted.active() {
			list = append(list, l)
		}
	}
	return list
}

// failStore takes one store out of service for the step's duration.
func (w *world) failStore(s step) {
	d := w.databases[s.N]
	w.upset(s.For)
	w.locked(func() { w.databaseCalm = w.calm })
	map[string]*period{
		"unlisted": &d.unlisted, "suspended": &d.suspended,
		"unreachable": &d.outage, "read-only": &d.readOnly,
	}[s.Fault].start(s.For)
}

// watchStore fails one store of a healthy service. It checks that the other stores continue, and
// that status and the alerts report that store alone, or nothing if the store is suspended.
func (w *world) watchStore(s step) {
	w.settle()
	var calm time.Time
	w.locked(func() { calm = w.calm })
	w.pass(max(tick, time.Until(calm)))
	for place := range w.replicas { // so that each replica handles the events below
		if w.replica(place).release&v1 == 0 {
			w.do(step{Do: "deploy", N: place, Versions: both})
		}
	}
	w.pass(time.Minute)
	w.failStore(s)
	w.pass(30 * time.Second)
	var events []*event
	for n := range w.Stores { // consecutive keys belong to different stores
		events = append(events, w.post(step{Key: fmt.Sprint("watched", n), Versions: v1}, nil))
	}
	w.pass(s.For - time.Minute)
	problems, failed := w.problems(), w.databases[s.N]
	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeAll()
	for _, e := range events {
		if e.applied() == (e.lane.database == failed) {
			w.fail("isolated", "%s is %s, but %v of %s is applied: %v",
				failed.name, s.Fault, e, e.lane.name, e.applied())
		}
	}
	reported := false
	for _, p := range problems {
		reported = reported || p.Store == failed.name && strings.HasPrefix(p.Subject, "process ")
		if p.Store != failed.name {
			w.fail("isolated", "%s is %s, but status reports %v", failed.name, s.Fault, p)
		}
	}
	if want := s.Fault != "suspended"; reported != want || (w.firing() != "") != want {
		w.fail("visible", "%s is %s; alert: %q; status: %v",
			failed.name, s.Fault, w.firing(), problems)
	}
	if active := w.activeMessages(); s.Fault == "suspended" && active > 0 {
		w.fail("quiet", "%s is suspended, but %v messages count towards OutboxConsumerBehind",
			failed.name, active)
	}
}
