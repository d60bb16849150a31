package golang

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// typesSource returns types.gen.go, which declares the catalogue's named types.
func (g *generator) typesSource() source {
	s := source{name: "types.gen.go"}
	s.declarations, s.err = g.typesOf(g.types[nil])
	switch {
	case g.payloadsPath == "":
		s.declarations = append(s.declarations, g.ownTypes()...)
	case g.hasStore():
		s.declarations = append(s.declarations, alias("Event", g.payloadsPath, "Event", "", ""))
	}
	return s
}

// ownTypes makes the declarations that register the team's custom types with runtime/payload. For
// numbers and booleans, it also makes the compiler check the underlying type:
//
//	var _ = payload.Register[decimal.Decimal, payload.Decimal]()
//
//	func declaredAs[T1 ~int64 | ~int]() {}
//
//	var _ = declaredAs[shop.Cents]
func (g *generator) ownTypes() []jen.Code {
	var all, params, own []jen.Code
	for _, name := range slices.Sorted(maps.Keys(g.catalogue.Go.Types)) {
		t := g.catalogue.Go.Types[name]
		if strings.Contains(name, ".") || t.IsEnum {
			continue // The import's package registers it, or customEnum does.
		}
		all = append(all, jen.Var().Id("_").Op("=").Add(payload("Register")).
			Types(scalarType("", t), scalarType(t.Scalar, nil)).Call())
		if t.IsText {
			continue
		}
		own = append(own, scalarType("", t))
		underlying := jen.Op("~").Add(scalarType(t.Scalar, nil))
		if t.Scalar.IsInteger() {
			underlying.Op("|").Op("~").Id(strings.TrimRight(string(t.Scalar), "2346"))
		}
		params = append(params, jen.Id("T"+strconv.Itoa(len(own))).Add(underlying))
	}
	if len(own) == 0 {
		return all
	}
	return append(all,
		comment("declaredAs checks at compile time that custom types have the right underlying "+
			"types.").Line().Func().Id("declaredAs").Types(params...).Params().Block(),
		jen.Var().Id("_").Op("=").Id("declaredAs").Types(own...))
}

// ownType makes:
//
//	// Email is the custom type for string.
//	type Email = mail.Address
func ownType(t *catalogue.Type, standsFor string) jen.Code {
	return deprecatedComment(t.Deprecated,
		t.GoName+" is the custom type for "+standsFor+".", sentence(t.Doc)).Line().
		Type().Id(t.GoName).Op("=").Add(scalarType(t.Scalar, t.Go))
}

// typesOf makes types with their methods and former names.
func (g *generator) typesOf(types []*catalogue.Type) ([]jen.Code, error) {
	var all []jen.Code
	for _, t := range types {
		declarations, err := g.namedType(t)
		if err != nil {
			return nil, err
		}
		all = append(append(all, declarations...), formerTypes(t)...)
		if t.Enum != nil {
			all = append(all, g.enumLists(t)...)
		}
		// A custom type has no generated Validate method, so the structs that hold it check it.
		if t.Go != nil && t.Constraints.Pattern != "" {
			all = append(all, patternVariable(g.patterns[&t.Constraints], t.Constraints.Pattern))
		}
	}
	return all, nil
}

// namedType makes a type and its methods.
func (g *generator) namedType(t *catalogue.Type) ([]jen.Code, error) {
	var declaration jen.Code
	checked := fieldValues("v", t.Fields)
	switch other, prefix := g.declaringPackage(t); {
	case other != "":
		return typeAliases(t, other, prefix), nil
	case t.Enum != nil && t.Go != nil:
		return g.customEnum(t), nil
	case t.Enum != nil:
		return enum(t), nil
	case t.Union != nil:
		return union(t), nil
	case t.Go != nil && g.isDeclaredBeside(t):
		return nil, nil
	case t.Go != nil:
		return []jen.Code{ownType(t, string(t.Scalar))}, nil
	case t.Scalar == "":
		declaration = namedStruct(t)
	case scalars[t.Scalar].hasMethods:
		return []jen.Code{scalarAlias(t)}, nil
	default:
		declaration, checked = namedScalar(t), []value{scalarValue("v", t)}
	}
	validation, err := g.validation(t.GoName, "v", checked)
	return append([]jen.Code{declaration}, validation...), err
}

// isDeclaredBeside reports whether the team declares a custom type in the generated package, under
// the name that the generated type would have.
func (g *generator) isDeclaredBeside(t *catalogue.Type) bool {
	return t.Go.Path == g.importPath && t.Go.Name == t.GoName
}

// namedScalar makes:
//
//	// SKU has the catalogue type string.
//	//
//	// The number of an article.
//	type SKU string
func namedScalar(t *catalogue.Type) jen.Code {
	return deprecatedComment(t.Deprecated,
		t.GoName+" has the catalogue type "+string(t.Scalar)+".", sentence(t.Doc)).Line().
		Type().Id(t.GoName).Add(scalars[t.Scalar].goType())
}

// scalarAlias makes:
//
//	// CustomerID is an alias for uuid.
//	type CustomerID = uuid.UUID
func scalarAlias(t *catalogue.Type) jen.Code {
	return deprecatedComment(t.Deprecated, t.GoName+" is an alias for "+string(t.Scalar)+".",
		sentence(t.Doc)).Line().
		Type().Id(t.GoName).Op("=").Add(scalars[t.Scalar].goType())
}

// namedStruct makes:
//
//	// Money is used in payloads.
//	//
//	// An amount in the currency's smallest unit.
//	type Money struct {
//		…
//	}
func namedStruct(t *catalogue.Type) jen.Code {
	summary := " is used in payloads."
	switch {
	case t.Wrapped() != nil:
		summary = " is a union variant. In JSON it is just its Value."
	case t.Role == "args":
		summary = " holds the arguments of " + t.Owner + "."
	case t.Role != "":
		summary = " is the " + t.Role + " of " + t.Owner + "."
	case t.Owner != "":
		summary = " is part of " + t.Owner + "."
	case t.Event != nil:
		summary = " is part of " + t.Event.GoName + "."
	}
	return deprecatedComment(t.Deprecated, t.GoName+summary, sentence(t.Doc)).Line().
		Add(structType(t.GoName, t.Fields, nil))
}

// enum makes the type of an enum, its constants and its methods.
func enum(t *catalogue.Type) []jen.Code {
	declarations := []jen.Code{enumType(t)}
	if len(t.Enum.Values) > 0 {
		declarations = append(declarations, enumConstants(t, t.Enum.Values))
	}
	declarations = append(declarations, enumValid(t))
	if t.Enum.Open {
		declarations = append(declarations, enumOpen(t))
	}
	return declarations
}

// customEnum makes the following, and the constants that the team has not declared beside it:
//
//	// Channel is the custom type for an enum.
//	type Channel = shop.Channel
//
//	var _ = payload.RegisterEnum[Channel](false, "web", "app")
func (g *generator) customEnum(t *catalogue.Type) (all []jen.Code) {
	if !g.isDeclaredBeside(t) {
		all = append(all, ownType(t, "an enum"))
	}
	arguments, undeclared := []jen.Code{jen.Lit(t.Enum.Open)}, t.Enum.Values[:0:0]
	for _, v := range t.Enum.Values {
		arguments = append(arguments, enumLiteral(t, v.Value))
		if !slices.Contains(g.declared, v.GoName) {
			undeclared = append(undeclared, v)
		}
	}
	if len(undeclared) > 0 {
		all = append(all, enumConstants(t, undeclared))
	}
	return append(all, jen.Var().Id("_").Op("=").Add(payload("RegisterEnum")).
		Types(jen.Id(t.GoName)).Add(argumentLines(arguments...)))
}

func enumLiteral(t *catalogue.Type, value string) jen.Code {
	if t.Enum.Integer {
		return jen.Id(value)
	}
	return jen.Lit(value)
}

// enumType makes:
//
//	// Channel is one of the constants below, or a value added later, …
//	type Channel string
func enumType(t *catalogue.Type) jen.Code {
	basic := jen.String()
	if t.Enum.Integer {
		basic = jen.Int64()
	}
	values := "is one of the constants below. Readers reject any other value."
	if t.Enum.Open {
		values = "is one of the constants below, or a value added later, which readers preserve."
	}
	return deprecatedComment(t.Deprecated, t.GoName+" "+values, sentence(t.Doc)).Line().
		Type().Id(t.GoName).Add(basic)
}

// enumConstants makes:
//
//	// The values of Channel.
//	const (
//		ChannelWeb Channel = "web"
//		ChannelApp Channel = "app"
//	)
func enumConstants(t *catalogue.Type, values []catalogue.EnumValue) jen.Code {
	var constants []jen.Code
	for _, v := range values {
		constants = append(constants,
			jen.Id(v.GoName).Id(t.GoName).Op("=").Add(enumLiteral(t, v.Value)))
	}
	return comment("The values of " + t.GoName + ".").Line().Const().Defs(constants...)
}

// enumLists makes the following, unless the team has declared that name:
//
//	// ChannelValues returns the constants of Channel, in the catalogue's order.
//	func ChannelValues() []Channel {
//		return []Channel{
//			ChannelWeb,
//		}
//	}
func (g *generator) enumLists(t *catalogue.Type) (all []jen.Code) {
	var constants []jen.Code
	for _, v := range t.Enum.Values {
		constants = append(constants, jen.Id(v.GoName))
	}
	for _, name := range t.Enum.ListFuncs {
		if slices.Contains(g.declared, name) {
			continue
		}
		doc := name + " returns the constants of " + t.GoName + ", in the catalogue's order."
		all = append(all, deprecatedComment(t.Deprecated, doc).Line().
			Func().Id(name).Params().Index().Id(t.GoName).
			Block(jen.Return(jen.Index().Id(t.GoName).Add(valueLines(constants...)))))
	}
	return all
}

// enumValid makes:
//
//	// Valid reports whether v is one of the constants.
//	func (v Channel) Valid() bool {
//		switch v {
//		case ChannelWeb, ChannelApp:
//			return true
//		default:
//			return false
//		}
//	}
func enumValid(t *catalogue.Type) jen.Code {
	var constants []jen.Code
	for _, v := range t.Enum.Values {
		constants = append(constants, jen.Id(v.GoName))
	}
	cases := []jen.Code{jen.Default().Block(jen.Return(jen.False()))}
	if len(constants) > 0 {
		cases = append([]jen.Code{jen.Case(constants...).Block(jen.Return(jen.True()))}, cases...)
	}
	return comment("Valid reports whether v is one of the constants.").Line().
		Func().Params(jen.Id("v").Id(t.GoName)).Id("Valid").Params().Bool().
		Block(jen.Switch(jen.Id("v")).Block(cases...))
}

// enumOpen makes:
//
//	// OpenEnum marks an enum that can hold values other than its constants.
//	func (Channel) OpenEnum() {}
func enumOpen(t *catalogue.Type) jen.Code {
	return comment(
		"OpenEnum marks an enum that can hold values other than its constants.",
	).Line().
		Func().Params(jen.Id(t.GoName)).Id("OpenEnum").Params().Block()
}
