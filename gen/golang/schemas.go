package golang

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// recordedTexts returns an event's recorded schema and the schemas that it refers to, each as a
// JSON string. They are in the same order as in the result of shapeOf.
func recordedTexts(e *catalogue.Event) (all []string) {
	if e.Schema.Definition == "" {
		return nil
	}
	add := func(text string) {
		quoted, _ := json.Marshal(text) // Any string can be encoded.
		all = append(all, string(quoted))
	}
	add(e.Schema.Definition)
	for _, r := range e.SchemaReferences {
		add(r.Text)
	}
	return all
}

// nameSharedSchemas returns the name of a constant for each recorded text that several events use.
func nameSharedSchemas(c *catalogue.Catalogue) map[string]string {
	uses, names := map[string]int{}, map[string]string{}
	for _, e := range c.Events {
		for _, text := range recordedTexts(e) {
			uses[text]++
			if uses[text] == 2 {
				sum := sha256.Sum256([]byte(text))
				names[text] = fmt.Sprintf("schema%X", sum[:6])
			}
		}
	}
	return names
}

// schemasSource returns outbox_schemas.gen.go, with a constant for each schema that events share:
//
//	const schema5C1F0A9B33D2 = "\"syntax = …\""
func (g *generator) schemasSource() source {
	s := source{name: "outbox_schemas.gen.go"}
	if g.payloadsPath != "" {
		return s
	}
	for _, text := range slices.Sorted(maps.Keys(g.schemas)) {
		name := g.schemas[text]
		s.declarations = append(s.declarations,
			comment(name+" is a recorded schema of several events, as a JSON string.").Line().
				Const().Id(name).Op("=").Lit(text))
	}
	return s
}

// shapeConstant makes the value of outbox.EventType.Shape:
//
//	"{…\"definition\":" + schema5C1F0A9B33D2 + "}"
func (g *generator) shapeConstant(e *catalogue.Event) jen.Code {
	sum, rest := jen.Null(), shapeOf(e)
	for _, text := range recordedTexts(e) {
		if before, after, found := strings.Cut(rest, text); found && g.schemas[text] != "" {
			sum.Lit(before).Op("+").Id(g.schemas[text]).Op("+")
			rest = after
		}
	}
	return sum.Lit(rest)
}
