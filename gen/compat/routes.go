package compat

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

// overlap reports whether some request matches two routes. If so, it returns the values that such a
// request has for those parameters of a that are fixed segments in b.
func overlap(a, b string) (fixed map[string]string, ok bool) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/") // The first segment is the method.
	if a == "" || len(x) != len(y) {
		return nil, false
	}
	fixed = map[string]string{}
	for i := range x {
		switch inA, inB := strings.HasPrefix(x[i], "{"), strings.HasPrefix(y[i], "{"); {
		case x[i] == y[i], inB && x[i] != "":
		case inA && y[i] != "":
			fixed[strings.Trim(x[i], "{}")] = y[i]
		default:
			return nil, false
		}
	}
	return fixed, true
}

// serves reports whether an endpoint of the new model receives requests for a route.
func (c *comparer) serves(route string) bool {
	for _, e := range c.next.Endpoints {
		if _, ok := overlap(route, e.Route); ok {
			return true
		}
	}
	return false
}

// reportShadowedRoutes reports the existing endpoints that lose requests to a new, more specific
// route.
func (d declaration) reportShadowedRoutes(route string) {
	c := d.c
	for _, name := range keys(c.old.Endpoints, nil) {
		old := c.old.Endpoints[name]
		fixed, _ := overlap(old.Route, route)
		if len(fixed) == 0 || c.next.Endpoints[name].Route != old.Route {
			continue
		}
		effect, wasValid := "so their retries run again in "+d.name, true
		for param, value := range fixed {
			if !mayHold(c.old, old.Request[param], value) {
				effect, wasValid = "which it rejected as invalid", false
			}
		}
		c.addViolation(diag.EndpointSameRoute, Topology, d.at("route"), d.name,
			fmt.Sprintf("%s shadows %s: %s no longer receives those requests, %s", route,
				old.Route, name, effect),
			"choose another path; or add an exception (breaking.allow) if no client sends them")
		c.last().was = []string{"endpoints", name, "route"}
		if !wasValid {
			c.last().Severity, c.last().Help = diag.Warning, ""
		}
	}
}

var (
	integerSegment = regexp.MustCompile(`^-?[0-9]+$`)
	// segmentForms holds a pattern for each scalar whose text has a fixed form. A pattern matches
	// every valid path parameter of its type, and may match some invalid ones.
	segmentForms = map[string]*regexp.Regexp{
		"uuid": regexp.MustCompile(`[[:xdigit:]-]{32}`), "date": regexp.MustCompile(`^[0-9-]{10}$`),
	}
)

// mayHold reports whether a path parameter might accept a value.
func mayHold(m lock.Model, param lock.Field, value string) bool {
	name := scalarOf(m, param.Type)
	form := segmentForms[name]
	if scalar.Named(name).IsInteger() {
		form = integerSegment
	}
	return form == nil || form.MatchString(value)
}
