package catalogue

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// ExportsAs reports whether the format avro or proto has a schema for the event.
func (e *Event) ExportsAs(format string) bool {
	return !e.External && (format == "avro" && e.Schema.Codec == "avro" ||
		format == "proto" && e.Schema.Codec == "protobuf")
}

// SchemaText returns the event's recorded Avro or Protobuf schema, or else derives one.
func (e *Event) SchemaText() (string, error) {
	if e.Schema.Definition != "" {
		return e.Schema.Definition, nil
	}
	record := cmp.Or(e.Schema.Record, defaultSpellings.eventGoName(e.Name, e.Version))
	dot := strings.LastIndex(record, ".")
	d := &deriver{event: e, namespace: record[:max(0, dot)],
		names: map[string]*Type{record[dot+1:]: nil}}
	derive := d.avroFile
	if e.Schema.Codec == "protobuf" {
		derive = d.protoFile
	}
	text := derive(record[dot+1:])
	return text, d.err
}

// deriveSchemas records a derived schema for each event that the key export covers or that has
// field numbers, so that the codec and the gate treat the schema like any other definition.
func (c *Catalogue) deriveSchemas(list *diag.List) {
	sharing := map[string]int{}
	for _, e := range c.Events {
		sharing[e.Schema.Subject]++
	}
	for _, e := range c.Events {
		covers := func(x Export) bool { return e.ExportsAs(x.Format) }
		isNumbered := e.ExportsAs("proto") && e.Schema.Numbers != ""
		if e.Schema.Definition != "" || !isNumbered && !slices.ContainsFunc(c.Exports, covers) {
			continue
		}
		if sharing[e.Schema.Subject] > 1 {
			list.Add(diag.New(diag.WireFormat, e.Pos,
				"the exported schema of %s needs its own subject", e.TypeName()).
				WithHelp("set schema.subject, such as %s-%s", e.Topic, e.GoName))
		}
		text, err := e.SchemaText()
		if err != nil {
			list.Add(diag.New(diag.WireFormat, e.Pos, "%v", err))
		}
		e.Schema.Definition = text
	}
}

// deriver writes the schema of one event.
type deriver struct {
	event     *Event
	namespace string
	names     map[string]*Type // the structs so far
	err       error

	// These are for Protobuf.
	numbers  []string
	messages []string
	imports  string
}

func (d *deriver) refuse(f *Field, reason string) {
	d.err = cmp.Or(d.err, fmt.Errorf("the schema of %s cannot be derived, because %s %s; "+
		"write it in schema.definition", d.event.TypeName(), f.Name, reason))
}

var schemaName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// declare returns the name of a struct, and whether the schema has yet to define the struct.
func (d *deriver) declare(f *Field, t *Type) (name string, isNew bool) {
	// A type keeps its name in schemas when it moves to a shared catalogue, if that name is free.
	name = t.Name[strings.LastIndex(t.Name, ".")+1:]
	if other, known := d.names[name]; known && other != t || !schemaName.MatchString(name) {
		name = t.GoName
	}
	other, known := d.names[name]
	if known && other != t {
		d.refuse(f, "has a type whose name is taken")
	}
	d.names[name] = t
	return name, !known
}

// scalar returns the name under which avroScalars and protoScalars list a type, or "" for a struct.
// Enums and decimals are strings, so that a new value or another digit needs no new schema.
func (d *deriver) scalar(f *Field, r Ref) string {
	switch base := string(r.Base()); {
	case r.Named == jsonText:
		return ""
	case strings.HasPrefix(f.Encode, "unix_"):
		return "int64"
	case r.Named != nil && r.Named.Enum != nil:
		if r.Named.Enum.Integer {
			return "int64"
		}
	case base != "decimal" && base != "duration" && f.Encode != "zoneless":
		return base
	}
	return "string"
}
