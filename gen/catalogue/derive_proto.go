package catalogue

import (
	"fmt"
	"slices"
	"strings"
)

var protoScalars = map[string]string{
	"bool": "bool", "int32": "int32", "int64": "int64", "float64": "double", "string": "string",
	"bytes": "bytes", "uuid": "string", "date": "string", "timestamp": "google.protobuf.Timestamp",
	"uint32": "uint32", "uint64": "uint64",
}

// NumbersComment starts the last line of a derived .proto file, which repeats schema.numbers. A
// name has the same number in every message of the file, so renaming a type renumbers nothing.
const NumbersComment = "// Field numbers, from 1:"

func (d *deriver) protoFile(name string) string {
	d.numbers = strings.Fields(d.event.Schema.Numbers)
	recorded := len(d.numbers)
	d.protoMessage(name, &Type{Fields: d.event.Fields})
	if len(d.numbers) > recorded && d.err == nil {
		d.err = fmt.Errorf("%s has fields without numbers; set schema.numbers to [%s]",
			d.event.TypeName(), strings.Join(d.numbers, ", "))
	}
	text := "syntax = \"proto3\";\n"
	if d.namespace != "" {
		text += "\npackage " + d.namespace + ";\n"
	}
	return text + d.imports + strings.Join(d.messages, "") + "\n" +
		strings.Join(append([]string{NumbersComment}, d.numbers...), " ") + "\n"
}

func (d *deriver) protoMessage(name string, t *Type) {
	place := len(d.messages) // the event's message must be the first
	d.messages = append(d.messages, "")
	text := "\nmessage " + name + " {\n"
	for _, f := range d.schemaFields(t) {
		if !slices.Contains(d.numbers, f.JSONName) {
			d.numbers = append(d.numbers, f.JSONName)
		}
		number := slices.Index(d.numbers, f.JSONName) + 1
		text += fmt.Sprintf("  %s %s = %d;\n", d.protoField(f), f.JSONName, number)
	}
	d.messages[place] = text + "}\n"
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
	scalar := d.scalar(f, r)
	if scalar == "timestamp" {
		d.imports = "\nimport \"google/protobuf/timestamp.proto\";\n"
	}
	if scalar != "" {
		return protoScalars[scalar]
	}
	name, isNew := d.declare(f, r.Named)
	if isNew {
		d.protoMessage(name, r.Named)
	}
	return name
}
