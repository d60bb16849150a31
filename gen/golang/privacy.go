package golang

import (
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
		}
		if t.Personal && t.Union == nil {
			methods = append(methods, logValueMethod(t.GoName, t.Name),
				formatMethod(t.GoName, t.Name))
		}
	}
	return methods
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
