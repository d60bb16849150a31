package golang

import (
	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// serviceSource returns service.gen.go, the main file of a package without a store:
//
//	// Package payments holds events of shop/payments that consumers of this service handle.
//	package payments
//
//	// Service is the CloudEvents source of the events.
//	const Service = "shop/payments"
func (g *generator) serviceSource() source {
	c := g.catalogue
	s := source{name: "service.gen.go", declarations: []jen.Code{
		comment("Service is the CloudEvents source of the events.").Line().
			Const().Id("Service").Op("=").Lit(c.Service),
	}}
	contents := "events of " + oneLine(c.Service) + " that consumers of this service handle."
	switch {
	case c.Go.Dir == c.Go.Payloads:
		contents = "the events and types of " + oneLine(c.Service) + ", without their store."
		s.declarations = append(s.declarations,
			comment("Event is an event of this catalogue. Only this package's payload types "+
				"implement it.").Line().
				Type().Id("Event").Interface(outbox("Event"), jen.Id("event").Params()))
	case len(c.Events) == 0:
		contents = "types of " + oneLine(c.Service) + "."
	}
	s.doc = commentText("", "Package "+c.Go.Package+" holds "+contents)
	return s
}

// importedTypesSource returns importedtypes.gen.go. It registers the imported payload types, so
// that operators' tools can decode the imported messages that consumers failed to handle. A type is
// not registered if two services have an event of its name, because the lookup is by name alone.
func (g *generator) importedTypesSource() source {
	count := map[string]int{}
	for _, e := range g.catalogue.Events {
		count[e.TypeName()]++
	}
	var imported []*catalogue.Event
	for _, i := range g.catalogue.Imports {
		if i.Contract != nil {
			imported = append(imported, i.Contract.Events...)
		}
	}
	for _, e := range imported {
		count[e.TypeName()]++
	}
	s := source{name: "importedtypes.gen.go"}
	for _, e := range imported {
		if count[e.TypeName()] == 1 {
			s.declarations = append(s.declarations, g.addPayloadType(e))
		}
		s.declarations = append(s.declarations, g.erasableEvent(e)...)
	}
	return s
}
