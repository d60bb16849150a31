package golang

import (
	"slices"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// bodySources returns a file for each job's arguments and result, and for each endpoint's request
// and response.
func (g *generator) bodySources() []func() source {
	var sources []func() source
	for _, j := range g.catalogue.Jobs {
		sources = append(sources, func() source { return g.bodySource(j.FileName, j.TypeName()) })
	}
	for _, e := range g.catalogue.Endpoints {
		sources = append(sources, func() source {
			s := g.bodySource(e.FileName, e.Name)
			if e.Finish != nil && !slices.ContainsFunc(g.bodies[e.Name], isResponse) {
				s.declarations = append(s.declarations, responseAlias(e))
			}
			return s
		})
	}
	return sources
}

func isResponse(t *catalogue.Type) bool { return t.Role == "response" }

// personalBody returns the type with a role, such as "request" or "result", of the job or endpoint
// named owner. It returns nil unless that type holds personal data.
func (g *generator) personalBody(owner, role string) *catalogue.Type {
	for _, t := range g.bodies[owner] {
		if t.Role == role && t.Personal {
			return t
		}
	}
	return nil
}

func (g *generator) bodySource(file, owner string) source {
	s := source{name: file}
	s.declarations, s.err = g.typesOf(g.bodies[owner])
	s.declarations = append(s.declarations, g.privacyOf(g.bodies[owner])...)
	return s
}

// responseAlias makes:
//
//	// ChargeCreateResponse is the result of the job that finishes charge.create.
//	type ChargeCreateResponse = PaymentCaptureResult
func responseAlias(e *catalogue.Endpoint) jen.Code {
	name := e.GoName + "Response"
	return comment(name + " is the result of the job that finishes " + e.Name + ".").Line().
		Type().Id(name).Op("=").Id(e.Finish.Job.Stem + "Result")
}
