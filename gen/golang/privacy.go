package golang

import (
	"slices"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// privacySource returns privacy.gen.go. Its methods keep personal data out of logs, for each named
// type that holds such data at any depth. The methods of events and their inline types are in the
// events' own files.
func (g *generator) privacySource() source {
	return source{name: "privacy.gen.go", declarations: g.privacyOf(g.types[nil])}
}

// privacyOf returns the methods that hide the personal data of types.
func (g *generator) privacyOf(types []*catalogue.Type) (methods []jen.Code) {
	for _, t := range types {
		if other, _ := g.declaringPackage(t); other != "" {
			continue
		}
		if t.Union != nil && t.Union.Open { // An unknown variant may hold personal data.
			name := unknownName(t)
			methods = append(methods, logValueMethod(name, t.Name), formatMethod(name, t.Name))
			if !g.clientTypes[t] {
				methods = append(methods, g.marshalJSONMethod(name, t.Name)...)
			}
		}
		if t.Personal && t.Union == nil {
			methods = append(methods, logValueMethod(t.GoName, t.Name),
				formatMethod(t.GoName, t.Name))
			if !g.clientTypes[t] {
				methods = append(methods, g.marshalJSONMethod(t.GoName, t.Name)...)
			}
		}
	}
	return methods
}

// clientTypesOf returns the types that occur in requests, responses or jobs' results, and in no
// event or job's arguments. Programs send such values to clients, so encoding/json must accept
// them.
func clientTypesOf(c *catalogue.Catalogue) map[*catalogue.Type]bool {
	exchanged, stored := map[*catalogue.Type]bool{}, map[*catalogue.Type]bool{}
	for _, t := range c.Types {
		if t.Role == "args" {
			addType(stored, t)
		} else if t.Role != "" {
			addType(exchanged, t)
		}
	}
	for _, e := range c.Events {
		addTypesOfFields(stored, e.Fields)
	}

	for t := range stored {
		delete(exchanged, t)
	}
	return exchanged
}

// addType adds t, which may be nil, and the types that it contains to a set.
func addType(set map[*catalogue.Type]bool, t *catalogue.Type) {
	if t == nil || set[t] {
		return
	}
	set[t] = true
	addTypesOfFields(set, t.Fields)
	if t.Union != nil {
		for _, m := range t.Union.Members {
			addType(set, m.Type)
		}
	}
}

func addTypesOfFields(set map[*catalogue.Type]bool, fields []*catalogue.Field) {
	for _, f := range fields {
		t, _ := namedType(f.Type)
		addType(set, t)
	}
}

// marshalJSONMethod makes the following, unless the team has its own method for encoding/json. The
// method fails, because a masked value could be taken for data.
//
//	// MarshalJSON fails, so that JSON loggers cannot reveal personal data. Use payload.Marshal.
//	func (OrderPlacedV1) MarshalJSON() ([]byte, error) {
//		return nil, errors.New("order.placed@1 can hold personal data: use payload.Marshal")
//	}
func (g *generator) marshalJSONMethod(goName, name string) []jen.Code {
	if slices.Contains(g.declared, goName+".MarshalJSON") ||
		slices.Contains(g.declared, goName+".MarshalText") {
		return nil
	}
	refusal := jen.Qual("errors", "New").
		Call(jen.Lit(name + " can hold personal data: use payload.Marshal"))
	return []jen.Code{comment("MarshalJSON fails, so that JSON loggers cannot reveal personal "+
		"data. Use payload.Marshal.").Line().
		Func().Params(jen.Id(goName)).Id("MarshalJSON").Params().
		Params(jen.Index().Byte(), jen.Error()).
		Block(jen.Return(jen.Nil(), refusal))}
}

// logValueMethod makes:
//
//	// LogValue implements slog.LogValuer, omitting personal data.
//	func (OrderPlacedV1) LogValue() slog.Value {
//		return slog.StringValue("order.placed@1 [personal data]")
//	}
func logValueMethod(goName, name string) jen.Code {
	return comment("LogValue implements slog.LogValuer, omitting personal data.").Line().
		Func().Params(jen.Id(goName)).Id("LogValue").Params().Qual("log/slog", "Value").
		Add(shortBody(jen.Return(jen.Qual("log/slog", "StringValue").Call(withheld(name)))))
}

// formatMethod makes the method that package fmt prefers to all others, whatever the verb:
//
//	// Format implements fmt.Formatter, omitting personal data for every verb.
//	func (OrderPlacedV1) Format(f fmt.State, _ rune) {
//		_, _ = io.WriteString(f, "order.placed@1 [personal data]")
//	}
func formatMethod(goName, name string) jen.Code {
	write := jen.List(jen.Id("_"), jen.Id("_")).Op("=").Qual("io", "WriteString").Call(jen.Id("f"),
		withheld(name))
	return comment("Format implements fmt.Formatter, omitting personal data for every "+
		"verb.").Line().
		Func().Params(jen.Id(goName)).Id("Format").
		Params(jen.Id("f").Qual("fmt", "State"), jen.Id("_").Rune()).
		Add(shortBody(write))
}

// withheld makes what is shown in place of a value:
//
//	"order.placed@1 [personal data]"
func withheld(name string) jen.Code { return jen.Lit(name + " [personal data]") }
