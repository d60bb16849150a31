package catalogue

import (
	"fmt"
	"slices"
	"strings"
)

// NumbersComment starts the last line of a derived .proto file, which repeats schema.numbers. A
// name has the same number in every message of the file, so renaming a type renumbers nothing.
const NumbersComment = "// Field numbers, from 1:"

// formerKindComment precedes the label and type of a removed field. Package compat reads them, to
// refuse a field that returns with another type.
const formerKindComment = " // was "

// protoMessage is a message of a derived file.
type protoMessage struct {
	name   string
	doc    []string
	fields []protoMember
	former map[string]string // the kinds of the fields that it has had, by name; "" if unknown
}

type protoMember struct {
	kind, name string // kind is the label and the type
	doc        []string
}

func (d *deriver) protoFile(name string, payload *Type) string {
	d.numbers = strings.Fields(d.event.Schema.Numbers)
	recorded := len(d.numbers)
	d.protoMessage(name, payload)
	if len(d.numbers) > recorded && d.err == nil {
		d.err = fmt.Errorf("%s has fields without numbers; set schema.numbers to [%s]",
			d.event.TypeName(), strings.Join(d.numbers, ", "))
	}
	d.keepRemoved()
	var pkg, imports, messages string
	if d.namespace != "" {
		pkg = "\npackage " + d.namespace + ";\n"
	}
	isTime := func(f protoMember) bool { return strings.Contains(f.kind, "google.protobuf.") }
	for _, m := range d.messages {
		m.qualifyHiddenTypes(d.namespace)
		messages += m.text(d.numbers)
		if slices.ContainsFunc(m.fields, isTime) {
			imports = "\nimport \"google/protobuf/timestamp.proto\";\n"
		}
	}
	return "syntax = \"proto3\";\n" + pkg + imports + messages + "\n" +
		strings.Join(append([]string{NumbersComment}, d.numbers...), " ") + "\n"
}

func (d *deriver) protoMessage(name string, t *Type) {
	m := &protoMessage{
		name: name, doc: d.docLines(t.Doc, t.Deprecated, Ref{}), former: map[string]string{},
	}
	for _, reserved := range t.Reserved {
		m.former[reserved] = ""
	}
	d.messages = append(d.messages, m) // before those of its fields, so the event's is the first
	for _, f := range d.schemaFields(t) {
		if !slices.Contains(d.numbers, f.JSONName) {
			d.numbers = append(d.numbers, f.JSONName)
		}
		m.fields = append(m.fields,
			protoMember{d.protoField(f), f.JSONName, d.docLines(f.Doc, f.Deprecated, f.Type)})
	}
}

// qualifyHiddenTypes writes in full the name of each type that a map's entry would hide. For the
// map field ledger, Protobuf declares the message LedgerEntry inside this one.
func (m *protoMessage) qualifyHiddenTypes(pkg string) {
	isEntry := map[string]bool{}
	for _, f := range m.fields {
		if !strings.HasPrefix(f.kind, "map<") {
			continue
		}
		var name strings.Builder
		for _, word := range strings.FieldsFunc(f.name, func(r rune) bool { return r == '_' }) {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
		isEntry[name.String()+"Entry"] = true
	}
	scope := strings.TrimSuffix("."+pkg, ".") + "."
	for i, f := range m.fields {
		start := strings.LastIndex(f.kind, " ") + 1 // of the type, which ends the kind
		if isEntry[strings.TrimSuffix(f.kind[start:], ">")] {
			m.fields[i].kind = f.kind[:start] + scope + f.kind[start:]
		}
	}
}

// text returns the message in .proto syntax. It leaves out fields that are not in numbers, which
// can only come from an earlier definition that was abandoned.
func (m *protoMessage) text(numbers []string) string {
	comment := func(indent string, lines []string) (text string) {
		for _, line := range lines {
			text += indent + "// " + line + "\n"
		}
		return text
	}
	text, seen := "\n"+comment("", m.doc)+"message "+m.name+" {\n", map[string]bool{}
	for _, f := range m.fields {
		seen[f.name] = true
		if i := slices.Index(numbers, f.name); i >= 0 {
			text += comment("  ", f.doc) + fmt.Sprintf("  %s %s = %d;\n", f.kind, f.name, i+1)
		}
	}
	for i, name := range numbers {
		kind, isFormer := m.former[name]
		if seen[name] || !isFormer || !schemaName.MatchString(name) {
			continue
		}
		seen[name] = true
		text += fmt.Sprintf("  reserved %d;\n  reserved %q;", i+1, name)
		if kind != "" {
			text += formerKindComment + kind
		}
		text += "\n"
	}
	return text + "}\n"
}

// protoField returns the label and the type of a field.
func (d *deriver) protoField(f *Field) string {
	switch r := f.Type; {
	case r.Elem == nil && (r.MayLack() || f.Default != nil):
		return "optional " + d.protoValue(f, r)
	case r.Elem == nil:
		return d.protoValue(f, r)
	case r.Kind == KindMap:
		return "map<string, " + d.protoValue(f, *r.Elem) + ">"
	default:
		return "repeated " + d.protoValue(f, *r.Elem)
	}
}

func (d *deriver) protoValue(f *Field, r Ref) string {
	if scalar := d.scalar(f, r); scalar != "" {
		return scalar.row().Proto
	}
	name, isNew := d.declare(f, r.Named)
	if isNew {
		d.protoMessage(name, r.Named)
	}
	return name
}
