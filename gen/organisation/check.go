package organisation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
)

type checker struct {
	services map[string]*service
	hasOwn   bool
	list     diag.List

	// These hold the first declaration under each key. Every other declaration is compared only
	// with that one, so that the time grows with the number of services and not with its square.
	byTopic    map[string]declaration
	byName     map[scoped]declaration // within a topic
	byWireType map[scoped]declaration // within a topic, and under the scope "" within all topics
}

// Check returns Unread and the contradictions between the services. After AddOwn, a contradiction
// between two other services is only a warning, because the change under review cannot resolve it.
// Lesser findings about other services are then left out.
func (o *Organisation) Check() diag.List {
	x := o.index()
	k := &checker{
		services: o.services, list: slices.Clone(o.Unread),
		hasOwn:  slices.ContainsFunc(x.services, func(s *service) bool { return s.isOwn }),
		byTopic: map[string]declaration{}, byName: map[scoped]declaration{},
		byWireType: map[scoped]declaration{},
	}
	for _, d := range x.published {
		k.published(d)
	}
	for _, s := range x.services {
		for _, i := range s.Imports {
			k.imported(s, i)
		}
		for _, e := range s.Events {
			if e.External {
				k.external(declaration{e, s})
			}
		}
	}
	for _, s := range x.subscriptions {
		k.subscription(s)
		k.deprecation(s)
	}
	for _, s := range x.services {
		k.scope(s, x)
	}
	k.applications(o.applications, x)
	k.list.Sort()
	return k.list
}

// report adds a contradiction between two services.
func (k *checker) report(d diag.Diagnostic, a, b *service) {
	if d.Severity != diag.Error {
		k.advise(d, a, b)
		return
	}
	if !k.concerns(a, b) {
		d.Severity = diag.Warning
	}
	k.list.Add(d)
}

// advise adds a warning about some services, unless only other teams can act on it.
func (k *checker) advise(d diag.Diagnostic, about ...*service) {
	if k.concerns(about...) {
		d.Severity = diag.Warning
		k.list.Add(d)
	}
}

// concerns reports whether the command was run on any of the services, which may be nil. If the
// command has no catalogue of its own, every service counts.
func (k *checker) concerns(all ...*service) bool {
	return !k.hasOwn || slices.ContainsFunc(all, func(s *service) bool {
		return s != nil && s.isOwn
	})
}

// deprecation warns of a consumer that handles an imported event which its producer has deprecated.
// The producer cannot remove the event until the consumer stops handling it.
func (k *checker) deprecation(s subscription) {
	if s.Import == nil {
		return
	}
	producer := k.services[s.Import.Contract.Service]
	if producer != nil && producer.model.Events[s.TypeName()].Deprecated != "" {
		k.advise(diag.New(diag.ServiceEventDeprecated, s.consumer.Pos,
			"%s handles %s, which %s has deprecated", s.name(), s.TypeName(), producer.Service).
			WithHelp("stop handling it once no such messages remain"), s.service, producer)
	}
}

// scope reports each consumer that handles a producer's events in a service that does not propagate
// the producer's scope. Its handlers, and the work that they enqueue, would have no tenant.
func (k *checker) scope(producer *service, x *index) {
	if producer.Scope == "" {
		return
	}
	reported := map[compat.Consumer]bool{}
	for _, e := range producer.Events {
		for _, s := range x.subscribers(producer.model, e.TypeName()) {
			// An external event passes on no header, and an AsyncAPI document lists none.
			canPropagate := !e.External && !s.External && s.service.text != nil
			if !canPropagate || reported[s.name()] ||
				slices.Contains(s.service.Propagate, producer.Scope) {
				continue
			}
			reported[s.name()] = true
			k.report(diag.New(diag.ServiceScopeDropped, s.consumer.Pos,
				"%s handles %s, but drops the header %q, which names the tenant in %s",
				s.name(), e.TypeName(), producer.Scope, producer.Service).
				WithHelp("in %s, add %s to propagate", s.service.Service, producer.Scope),
				s.service, producer)
		}
	}
}

// subscription checks that an event still exists in a service that the consumer expects it from.
func (k *checker) subscription(s subscription) {
	sources := s.consumer.Sources
	if s.Import != nil {
		sources = []string{s.Import.Contract.Service}
	} else if s.External || s.consumer.DerivedSources {
		return
	}
	for _, name := range sources {
		source := k.services[name]
		if source == nil { // An unlisted service may publish the event.
			return
		}
		// An imported event's topic is not checked here, because checker.imported compares it.
		if e, ok := source.model.Events[s.TypeName()]; ok &&
			(s.Import != nil || s.reads(e.Topic)) {
			return
		}
	}
	for _, name := range sources {
		source := k.services[name]
		help := "restore the event, or remove it from the consumer"
		if renamed := source.text.Renamed()[s.TypeName()]; renamed != "" {
			help = "the event is now called " + renamed
		}
		k.report(diag.New(diag.ServiceEventMissing, s.consumer.Pos,
			"%s handles %s, which %s does not declare on %s", s.name(), s.TypeName(), name,
			s.Topic).WithHelp("%s", help), s.service, source)
	}
}

// summary describes the first few changes.
func summary(changes []compat.Change) string {
	const most = 3
	var texts []string
	for _, c := range changes[:min(len(changes), most)] {
		texts = append(texts, c.Text)
	}
	if len(changes) > most {
		texts = append(texts, fmt.Sprintf("and %d more", len(changes)-most))
	}
	return strings.Join(texts, "; ")
}
