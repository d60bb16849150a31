package exporter

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/output"
)

type page struct{ bytes.Buffer }

// markdown returns a reference page for the people who consume the events.
func markdown(c *catalogue.Catalogue) []byte {
	p := &page{}
	fmt.Fprintf(p, "<!-- %s -->\n# Events of %s\n\n```mermaid\n%s\n```\n\n", output.Marker,
		inline(c.Service), strings.Join(graphs(c), "\n```\n\n```mermaid\n"))
	p.WriteString("Services publish to topics (double border), which consumers (rounded) read. " +
		"Dotted arrows are events that a consumer emits.\n\n## Events\n")
	consumers := map[*catalogue.Event][]string{}
	for _, consumer := range c.Consumers {
		for _, e := range consumer.Received() {
			consumers[e] = append(consumers[e], consumer.Name)
		}
	}
	for _, e := range c.Events {
		p.heading(e.TypeName(), e.Doc, e.Deprecated)
		p.facts(append(facts(c, e), [2]string{"Consumers", strings.Join(consumers[e], ", ")}))
		p.fields(e.Fields)
	}
	section := "\n## Types\n"
	for _, t := range publicTypes(c) {
		p.WriteString(section)
		p.namedType(t)
		section = ""
	}
	if len(c.Consumers) > 0 {
		p.WriteString("\n## Consumers\n")
	}
	for _, x := range c.Consumers {
		p.heading(x.Name, x.Doc, x.Deprecated)
		p.facts([][2]string{{"Handles", references(x.Received())}, {"Emits", references(x.Emits)}})
	}
	return p.Bytes()
}

// inline escapes text for a heading, list item or table cell.
func inline(text string) string { return strings.ReplaceAll(escape.Markdown(text), "\n", " ") }

func references(events []*catalogue.Event) string {
	var names []string
	for _, e := range events {
		names = append(names, e.Reference())
	}
	return strings.Join(names, ", ")
}

func (p *page) paragraph(text string) {
	if text != "" {
		p.WriteString("\n" + escape.Markdown(text) + "\n")
	}
}

func (p *page) heading(name, doc, deprecated string) {
	p.WriteString("\n### " + inline(name) + "\n")
	p.paragraph(doc)
	p.paragraph(labelled("Deprecated:", deprecated))
}

func (p *page) facts(all [][2]string) {
	p.WriteByte('\n')
	for _, fact := range all {
		if fact[1] != "" {
			p.WriteString("- " + inline(fact[0]+": "+fact[1]) + "\n")
		}
	}
}

func (p *page) namedType(t *catalogue.Type) {
	p.heading(t.Name, t.Doc, t.Deprecated)
	switch {
	case t.Enum != nil:
		p.WriteString("\nOne of these values:\n\n")
		for _, v := range t.Enum.Values {
			p.WriteString("- " + inline(cmp.Or(v.Value, `""`)) + "\n")
		}
	case t.Union != nil:
		by := cmp.Or(labelled("the member", t.Union.Tag), "JSON type and required members")
		p.paragraph("One of these types, selected by " + by + ":")
		p.WriteByte('\n')
		for _, m := range t.Union.Members {
			p.WriteString("- " + inline(m.Value) + ": " + typeLink(m.Type) + "\n")
		}
	case t.Scalar != "":
		p.paragraph(joined(string(t.Scalar), constraints(t.Constraints)))
	default:
		p.fields(t.Fields)
	}
	if t.Enum != nil && t.Enum.Open || t.Union != nil && t.Union.Open {
		p.paragraph("Readers must accept others, which may be added later.")
	}
}

func (p *page) fields(fields []*catalogue.Field) {
	if len(fields) == 0 {
		p.paragraph("An object without members.")
		return
	}
	p.WriteString("\n| Member | Type | Required | Rules | Description |\n" +
		"| --- | --- | --- | --- | --- |\n")
	for _, f := range fields {
		name, r, required := inline(f.JSONName), f.Type, "yes"
		if r.Optional || f.Default != nil || f.Rest {
			r.Optional, required = false, "no"
		}
		if f.Rest {
			name, r = "*any other*", *r.Elem
		} else if f.Whole {
			name = "*the whole value*"
		}
		rules := joined(pointed("always", f.Const), pointed("default", f.Default),
			labelled("encoded as", f.Encode), constraints(f.Constraints))
		if f.PII {
			rules = joined("personal data", rules)
		}
		doc := joined(f.Doc, pointed("example:", f.Example), labelled("deprecated:", f.Deprecated))
		fmt.Fprintf(p, "| %s | %s | %s | %s | %s |\n", name, typeText(r), required, inline(rules),
			inline(doc))
	}
}

func typeLink(t *catalogue.Type) string {
	return "[" + t.Name + "](#" + strings.ToLower(strings.ReplaceAll(t.Name, ".", "")) + ")"
}

func typeText(r catalogue.Ref) string {
	text := string(r.Scalar)
	switch r.Kind {
	case catalogue.KindNamed:
		text = typeLink(r.Named)
	case catalogue.KindList:
		text = "list of " + typeText(*r.Elem)
	case catalogue.KindMap:
		text = "map of " + typeText(*r.Elem)
	}
	if r.MayLack() {
		return "nullable " + text
	}
	return text
}

func constraints(c catalogue.Constraints) string {
	return joined(pointed("min length", c.MinLength), pointed("max length", c.MaxLength),
		pointed("min", c.Min), pointed("max", c.Max), pointed("multiple of", c.MultipleOf),
		pointed("min items", c.MinItems), pointed("max items", c.MaxItems),
		labelled("format", c.Format), labelled("pattern", c.Pattern))
}

func labelled(label, value string) string {
	if value == "" {
		return ""
	}
	return label + " " + value
}

func pointed[T any](label string, value *T) string {
	if value == nil {
		return ""
	}
	return labelled(label, cmp.Or(fmt.Sprint(*value), `""`))
}

func joined(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "; ")
}
