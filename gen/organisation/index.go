package organisation

import (
	"cmp"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// declaration is an event as one service declares or imports it.
type declaration struct {
	*catalogue.Event
	service *service
}

// subscription is an event that a consumer handles or lifts.
type subscription struct {
	declaration
	consumer *catalogue.Consumer
}

func (s subscription) name() compat.Consumer {
	return compat.Consumer{Service: s.service.Service, Name: s.consumer.Name}
}

// accepts reports whether the consumer takes the event from a service.
func (s subscription) accepts(source string) bool {
	c := s.consumer
	return len(c.Sources) == 0 || slices.Contains(c.Sources, source) ||
		c.DerivedSources && s.External
}

// scoped is an event's name or wire type within a service or topic.
type scoped struct{ scope, name string }

// index finds subscriptions without comparing every pair of services. Slices are in the order of
// the services' names.
type index struct {
	services      []*service
	published     []declaration
	subscriptions []subscription

	imported   map[scoped][]subscription // by the imported service and event
	redeclared map[scoped][]subscription // to a catalogue's own events, by topic and event
	external   map[scoped][]subscription // by topic and wire type, which is "" for type: none
	described  []description             // of AsyncAPI documents
	unmatched  []subscription            // those among them that name no published event
}

func (o *Organisation) index() *index {
	if o.indexed != nil {
		return o.indexed
	}
	x := &index{
		imported: map[scoped][]subscription{}, redeclared: map[scoped][]subscription{},
		external: map[scoped][]subscription{},
	}
	for _, name := range slices.Sorted(maps.Keys(o.services)) {
		s := o.services[name]
		x.services = append(x.services, s)
		for _, e := range s.Events {
			if !e.External {
				x.published = append(x.published, declaration{e, s})
			}
		}
		for _, consumer := range s.Consumers {
			for _, e := range consumer.Received() {
				x.subscribe(subscription{declaration{e, s}, consumer})
			}
		}
	}
	x.addApplications(o.applications)
	o.indexed = x
	return x
}

func (x *index) subscribe(s subscription) {
	add := func(to map[scoped][]subscription, key scoped) { to[key] = append(to[key], s) }
	x.subscriptions = append(x.subscriptions, s)
	if s.Import != nil {
		add(x.imported, scoped{s.Import.Contract.Service, s.TypeName()})
	}
	switch {
	case s.External && len(s.Places.Type) == 0:
		add(x.external, scoped{s.Topic, ""})
	case s.External:
		add(x.external, scoped{s.Topic, s.WireType})
	case s.Import != nil && !s.consumer.DerivedSources: // A source may be the producer's new name.
		for _, source := range s.consumer.Sources {
			if source != s.Import.Contract.Service && source != s.service.Service {
				add(x.imported, scoped{source, s.TypeName()})
			}
		}
	case s.Import == nil:
		add(x.redeclared, scoped{s.Topic, s.TypeName()})
		for _, former := range s.PreviousNames {
			add(x.redeclared, scoped{s.Topic, former.Name})
		}
	}
}

// subscribers returns the subscriptions to an event of a model.
func (x *index) subscribers(m lock.Model, event string) []subscription {
	e := m.Events[event]
	var all []subscription
	for _, name := range append([]string{event}, e.PreviousNames...) {
		all = append(all, x.imported[scoped{m.Service, name}]...)
	}
	if e.External != nil { // Only imports depend on an event that the service does not send.
		return all
	}
	for _, s := range slices.Concat(x.redeclared[scoped{e.Topic, event}],
		x.external[scoped{e.Topic, cmp.Or(e.WireType, event)}], x.external[scoped{e.Topic, ""}]) {
		if s.accepts(m.Service) {
			all = append(all, s)
		}
	}
	return append(all, x.describedSubscribers(event, e)...)
}

// Consumers returns the consumers that other services have for each event of a model. current is
// the service's present name, which differs from the model's if the service has been renamed.
func (o *Organisation) Consumers(m lock.Model, current string) map[string][]compat.Consumer {
	all := map[string][]compat.Consumer{}
	for event := range m.Events {
		seen := map[compat.Consumer]bool{}
		for _, s := range o.index().subscribers(m, event) {
			if c := s.name(); !seen[c] && c.Service != m.Service && c.Service != current {
				seen[c] = true
				all[event] = append(all[event], c)
			}
		}
	}
	return all
}
