package golang

import (
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// union makes a union's sealed interface, the methods by which its variants implement the
// interface, and its registration with runtime/payload.
func union(t *catalogue.Type) []jen.Code {
	declarations := []jen.Code{unionInterface(t)}
	if t.Union.Open {
		declarations = append(declarations, unknownMember(t))
	}
	return append(declarations, memberMethods(t), registerUnion(t))
}

// memberNames returns the types in Go that implement a union's interface.
func memberNames(t *catalogue.Type) []string {
	var names []string
	for _, m := range t.Union.Members {
		names = append(names, m.Type.GoName)
	}
	if t.Union.Open {
		names = append(names, unknownName(t))
	}
	return names
}

// unknownName returns the name of the type that holds an open union's unknown variants.
func unknownName(t *catalogue.Type) string { return "Unknown" + t.GoName }

// unionInterface makes:
//
//	// Payment is one of these: Card, Cash.
//	type Payment interface {
//		isPayment()
//	}
func unionInterface(t *catalogue.Type) jen.Code {
	return deprecatedComment(t.Deprecated,
		t.GoName+" is one of these: "+strings.Join(memberNames(t), ", ")+".",
		sentence(t.Doc)).Line().
		Type().Id(t.GoName).Interface(jen.Id("is" + t.GoName).Params())
}

// unknownMember makes:
//
//	// UnknownPayment is the JSON of a Payment of an unknown type, which readers preserve.
//	type UnknownPayment json.RawMessage
func unknownMember(t *catalogue.Type) jen.Code {
	return comment(unknownName(t)+" is the JSON of a "+t.GoName+" of an unknown type, which "+
		"readers preserve.").Line().
		Type().Id(unknownName(t)).Qual("encoding/json", "RawMessage")
}

// memberMethods makes:
//
//	func (Card) isPayment() {}
//	func (Cash) isPayment() {}
func memberMethods(t *catalogue.Type) jen.Code {
	methods := &jen.Statement{}
	for i, name := range memberNames(t) {
		if i > 0 {
			methods.Line()
		}
		methods.Func().Params(jen.Id(name)).Id("is" + t.GoName).Params().Block()
	}
	return methods
}

// registerUnion makes:
//
//	var _ = payload.RegisterUnion(payload.Union[Payment]{
//		Tag:     "kind",
//		Members: map[string]Payment{"card": Card{}, "cash": Cash{}},
//	})
func registerUnion(t *catalogue.Type) jen.Code {
	members := jen.Dict{}
	for _, m := range t.Union.Members {
		members[jen.Lit(m.Value)] = zeroOf(m.Type)
	}
	lines := []jen.Code{
		pair("Members", jen.Map(jen.String()).Id(t.GoName).Values(members)),
	}
	if t.Union.Tag != "" {
		lines = append([]jen.Code{pair("Tag", jen.Lit(t.Union.Tag))}, lines...)
	}
	if t.Union.Open {
		lines = append(lines, pair("Unknown", jen.Id(unknownName(t)).Values()))
	}
	return jen.Var().Id("_").Op("=").Add(payload("RegisterUnion")).
		Call(payload("Union").Types(jen.Id(t.GoName)).Add(valueLines(lines...)))
}

// zeroOf makes an empty value of a union's variant:
//
//	Card{}
func zeroOf(t *catalogue.Type) jen.Code {
	base := t.Scalar
	if t.Enum != nil && t.Enum.Integer {
		base = catalogue.Int64
	}
	switch {
	case t.IsStruct() || base == catalogue.Bytes:
		return jen.Id(t.GoName).Values()
	case base == catalogue.Bool:
		return jen.Id(t.GoName).Call(jen.False())
	case base == catalogue.String || base == "":
		return jen.Id(t.GoName).Call(jen.Lit(""))
	default:
		return jen.Id(t.GoName).Call(jen.Lit(0))
	}
}
