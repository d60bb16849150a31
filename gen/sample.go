package gen

import (
	"reflect"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// The event in the starter catalogue.
const (
	sampleName  = "order.placed"
	sampleEvent = sampleName + "@1"
)

// forgetSample keeps the starter catalogue's event out of the lock's history, if this run removes
// the event and nobody had changed it. The team can then use the name for an event of its own.
func (g *generator) forgetSample() {
	removed := g.next.Model.Removed
	event, wasDeclared := g.old.Model.Events[sampleEvent]
	if _, isRemoved := removed[sampleEvent]; !wasDeclared || !isRemoved ||
		!slices.Contains(g.next.FormerEvents, sampleName) {
		return
	}
	for name := range removed {
		if name != sampleEvent && strings.HasPrefix(name, sampleName+"@") {
			return
		}
	}
	sample := sampleModel(g.old.Model.Service)
	if !reflect.DeepEqual(event, sample.Events[sampleEvent]) ||
		!reflect.DeepEqual(removed[sampleEvent].Types, sample.TypesOf(sampleEvent)) {
		return
	}
	delete(removed, sampleEvent)
	g.next.FormerEvents = slices.DeleteFunc(g.next.FormerEvents,
		func(name string) bool { return name == sampleName })
	g.catalogue.FormerEvents = g.next.FormerEvents
}

// sampleModel returns the model of a service's starter catalogue, or an empty model if the
// service's name is invalid.
func sampleModel(service string) lock.Model {
	s := Scaffold{Service: service, Package: "events", Dir: ".", Engine: "sqlite", Format: "plain"}
	data, err := s.Catalogue()
	if err != nil {
		return lock.Model{}
	}
	c, _ := catalogue.Parse("outbox.yaml", data) // Catalogue has checked it.
	return lock.Normalise(c)
}
