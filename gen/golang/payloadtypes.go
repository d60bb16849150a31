package golang

import (
	"slices"
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// payloadTypesSource returns payloadtypes.gen.go, whose list lets operators' tools decode payloads.
// Each event's own file appends to the list, so this file is the same for all catalogues:
//
//	var payloadTypes []outbox.PayloadType
//
//	// PayloadTypes describes the events of this catalogue to tools such as package operate.
//	func PayloadTypes() []outbox.PayloadType { return slices.Clone(payloadTypes) }
func (g *generator) payloadTypesSource() source {
	list := jen.Index().Add(outbox("PayloadType"))
	variable := jen.Var().Id("payloadTypes").Add(list.Clone())
	function := comment("PayloadTypes describes the events of this catalogue to tools such as " +
		"package operate.").Line().
		Func().Id("PayloadTypes").Params().Add(list.Clone()).
		Add(shortBody(jen.Return(jen.Qual("slices", "Clone").Call(jen.Id("payloadTypes")))))
	return source{name: "payloadtypes.gen.go", declarations: []jen.Code{variable, function}}
}

// addPayloadType makes the init function that adds an event to payloadTypes. Its arguments are the
// JSON members that hold no personal data, one on each line so that additions from two branches
// merge:
//
//	func init() {
//		payloadTypes = append(payloadTypes, outbox.PayloadTypeOf[OrderPlacedV1](
//			"order_id",
//		))
//	}
func (g *generator) addPayloadType(e *catalogue.Event) jen.Code {
	var members []jen.Code
	budget := maxExpanded
	for _, path := range publicMembers(e.Fields, "", nil, &budget) {
		members = append(members, jen.Lit(path))
	}
	description := outbox("PayloadTypeOf").Types(g.payloadType(e)).Add(argumentLines(members...))
	return jen.Func().Id("init").Params().Block(
		jen.Id("payloadTypes").Op("=").Append(jen.Id("payloadTypes"), description))
}

// maxExpanded limits how many structs with personal data are searched for public members.
// Types that refer to each other have exponentially many paths. Further members are masked.
const maxExpanded = 1000

// publicMembers returns the paths of the JSON members that hold no personal data. A struct without
// personal data gets one path, which covers all its members. A struct with personal data is
// searched for public members, unless it is in a map, whose keys could be mistaken for members, or
// in within, which lists the enclosing types and so ends recursion.
func publicMembers(
	fields []*catalogue.Field, prefix string, within []*catalogue.Type, budget *int,
) (paths []string) {
	for _, f := range fields {
		if f.PII || f.Rest {
			continue
		}
		path := prefix + step.Replace(f.JSONName)
		t, inMap := namedType(f.Type)
		switch {
		case f.Whole:
			if t != nil && t.Union != nil && f.Type.Elem == nil {
				paths = publicVariantMembers(t, budget)
			}
		case t == nil || !t.Personal:
			paths = append(paths, path)
		case t.Union != nil: // Only the tag: a member may be personal in just some variants.
			if t.Union.Tag != "" && !inMap {
				paths = append(paths, path+"/"+step.Replace(t.Union.Tag))
			}
		case !inMap && !slices.Contains(within, t) && *budget > 0:
			*budget--
			within := append(slices.Clip(within), t)
			paths = append(paths, publicMembers(t.Fields, path+"/", within, budget)...)
		}
	}
	return paths
}

// publicVariantMembers returns the public members of a union that is a whole payload. If it has
// personal data, that is only the tag, as for a union in a field.
func publicVariantMembers(t *catalogue.Type, budget *int) (paths []string) {
	if t.Union.Tag != "" {
		paths = append(paths, step.Replace(t.Union.Tag))
	}
	if t.Personal {
		return paths
	}
	for _, m := range t.Union.Members {
		paths = append(paths, publicMembers(m.Type.Fields, "", nil, budget)...)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// step escapes a member's name for use in a path, in the same way as runtime/outbox.
var step = strings.NewReplacer("~", "~0", "/", "~1")

// namedType returns the named type of a reference, or of what a list or map contains, or nil.
func namedType(r catalogue.Ref) (t *catalogue.Type, inMap bool) {
	for r.Elem != nil {
		inMap = inMap || r.Kind == catalogue.KindMap
		r = *r.Elem
	}
	return r.Named, inMap
}
