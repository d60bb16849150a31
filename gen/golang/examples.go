package golang

import (
	"strconv"
	"strings"
	"time"

	"github.com/dave/jennifer/jen"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
)

// examplesSource returns example_gen_test.go, which has a runnable example of each payload. It
// skips deprecated events, and those for which no simple value satisfies the constraints.
func (g *generator) examplesSource() source {
	s := source{name: "example_gen_test.go", isTest: true}
	for _, e := range g.catalogue.Events {
		if example := g.example(e); example != nil && e.Deprecated == "" {
			s.declarations = append(s.declarations, example)
		}
	}
	return s
}

// example makes:
//
//	// An order was accepted and priced.
//	func ExampleOrderPlacedV1() {
//		e := events.OrderPlacedV1{
//			OrderID: uuid.MustParse("0193b4a0-5d3c-7000-8000-000000000001"),
//		}
//		data, err := payload.Marshal(e)
//		fmt.Println(string(data), err)
//		// Output: {"order_id":"0193b4a0-5d3c-7000-8000-000000000001"} <nil>
//	}
func (g *generator) example(e *catalogue.Event) jen.Code {
	values := sampler{of: func(name string) *jen.Statement { return jen.Qual(g.importPath, name) }}
	members, json, ok := values.fields(e.Fields)
	output := structJSON(e.Fields, json)
	if !ok || escape.Line(output) != output { // A comment cannot escape control characters.
		return nil
	}
	literal := values.of(e.GoName).Values()
	if len(members) > 0 {
		literal = values.of(e.GoName).Add(valueLines(members...))
	}
	return comment(sentence(e.Doc)).Line().Func().Id("Example"+e.GoName).Params().Block(
		jen.Id("e").Op(":=").Add(literal),
		jen.List(jen.Id("data"), jen.Err()).Op(":=").Add(payload("Marshal")).Call(jen.Id("e")),
		jen.Qual("fmt", "Println").Call(jen.String().Call(jen.Id("data")), jen.Err()),
		jen.Comment("Output: "+output+" <nil>"),
	)
}

// structJSON joins the JSON of a struct's fields.
func structJSON(fields []*catalogue.Field, members []string) string {
	if len(members) == 1 && fields[0].Whole {
		return members[0]
	}
	return "{" + strings.Join(members, ",") + "}"
}

// encodedJSON applies a field's encode key to the JSON of an integer or timestamp.
func encodedJSON(json, encode string) string {
	switch encode {
	case "":
		return json
	case "string":
		return strconv.Quote(json)
	case "zoneless":
		return strings.Replace(json, "Z", "", 1)
	}
	t, _ := time.Parse(`"`+time.RFC3339+`"`, json) // scalarSample wrote it
	return strconv.FormatInt(map[string]int64{
		"unix_seconds": t.Unix(), "unix_millis": t.UnixMilli(), "unix_micros": t.UnixMicro(),
		"unix_nanos": t.UnixNano(),
	}[encode], 10)
}
