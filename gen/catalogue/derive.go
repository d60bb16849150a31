package catalogue

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// ExportsAs reports whether the format avro or proto has a schema for the event.
func (e *Event) ExportsAs(format string) bool {
	return !e.External && (format == "avro" && e.Schema.Codec == "avro" ||
		format == "proto" && e.Schema.Codec == "protobuf")
}

// derivation is the state of an event's derived schema.
type derivation struct {
	pkg          string   // export.package
	earlier      string   // the definition in the last release, or ""
	isDefinition bool     // the event's definition is derived
	declared     []string // the full names of the definition's records or messages
}

// SchemaText returns the event's recorded Avro or Protobuf schema, or else derives one. Unlike the
// event's definition, a derived text has the catalogue's documentation.
func (e *Event) SchemaText() (string, error) {
	if e.Schema.Definition != "" && !e.derivation.isDefinition {
		return e.Schema.Definition, nil
	}
	d := &deriver{event: e, documents: true}
	return d.file()
}

// KeepRemoved makes each derived Protobuf schema keep the messages, and reserve the numbers, that
// it has lost since an earlier definition. earlier holds the definitions by event, such as
// order.placed@1.
func (c *Catalogue) KeepRemoved(earlier map[string]string) {
	for _, e := range c.Events {
		if e.derivation.isDefinition && e.ExportsAs("proto") {
			e.derivation.earlier = earlier[e.TypeName()]
			_ = e.deriveDefinition() // Parse has reported any error.
		}
	}
}

// deriveDefinition sets the event's definition to its derived schema. It leaves the documentation
// out, so that editing the documentation does not change the contract.
func (e *Event) deriveDefinition() (err error) {
	d := &deriver{event: e}
	e.Schema.Definition, err = d.file()
	e.derivation.isDefinition, e.derivation.declared = true, nil
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		e.derivation.declared = append(e.derivation.declared, d.fullName(name))
	}
	return err
}

// deriveSchemas records a derived schema for each event that the key export covers or that has
// field numbers. The codec and the compatibility checks then treat it like any other definition.
//
// An event on a plain topic always needs a definition, even in another service's copy, because its
// readers have no registry to ask.
func (c *Catalogue) deriveSchemas(list *diag.List, isWhole bool) {
	sharing := map[string]int{}
	for _, e := range c.Events {
		sharing[e.Schema.Subject]++
	}
	for _, e := range c.Events {
		e.derivation.pkg = c.ExportPackage
		covers := func(x Export) bool { return e.ExportsAs(x.Format) }
		isNumbered := e.ExportsAs("proto") && e.Schema.Numbers != ""
		isWanted := isWhole && (isNumbered || slices.ContainsFunc(c.Exports, covers))
		if e.Schema.Definition != "" || e.External || !isWanted && !e.Schema.IsPlain() {
			continue
		}
		if !e.Schema.IsPlain() && sharing[e.Schema.Subject] > 1 {
			list.Add(diag.New(diag.WireFormat, e.Pos,
				"the exported schema of %s needs its own subject", e.TypeName()).
				WithHelp("set schema.subject, such as %s-%s", e.Topic, e.GoName))
		}
		if err := e.deriveDefinition(); err != nil {
			d := diag.New(diag.WireFormat, e.Pos, "%v", err)
			if e.Schema.IsPlain() && !isWanted {
				d = d.WithHelp("if the topic already has a .proto file, set schema.definition " +
					"and schema.record instead")
			}
			list.Add(d)
		}
	}
}

// deriver writes the schema of one event.
type deriver struct {
	event     *Event
	documents bool
	namespace string
	prefix    string           // starts the names of types that other events may share
	names     map[string]*Type // the structs declared so far, by name in the schema
	err       error

	// These are for Protobuf.
	numbers  []string
	messages []*protoMessage
}

func (d *deriver) file() (string, error) {
	e := d.event
	record := cmp.Or(e.Schema.Record, defaultSpellings.eventGoName(e.Name, e.Version))
	dot := strings.LastIndex(record, ".")
	name := record[dot+1:]
	d.namespace, d.names = record[:max(0, dot)], map[string]*Type{name: nil}
	// export.package does not rename the types of an event that sets schema.record, because their
	// names may already be registered.
	if e.derivation.pkg != "" && e.Schema.Record == "" {
		d.namespace, d.prefix = e.derivation.pkg, name+"_"
	}
	derive := d.avroFile
	if e.Schema.Codec == "protobuf" {
		derive = d.protoFile
	}
	text := derive(name,
		&Type{Fields: e.Fields, Doc: e.Doc, Deprecated: e.Deprecated, Reserved: e.Reserved})
	return text, d.err
}

func (d *deriver) fullName(name string) string {
	return strings.TrimPrefix(d.namespace+"."+name, ".")
}

// docLines returns the documentation of a type or field, without control characters. For a field, r
// is its type.
func (d *deriver) docLines(doc, deprecated string, r Ref) []string {
	if !d.documents {
		return nil
	}
	if t := innermost(r).Named; t != nil && t.Enum != nil {
		var values []string
		for _, v := range t.Enum.Values {
			values = append(values, enumText(t.Enum, v.Value))
		}
		doc += "\nValues: " + strings.Join(values, ", ") + "."
		if t.Enum.Open {
			doc += " More may be added."
		}
	}
	if deprecated != "" {
		doc += "\nDeprecated: " + deprecated
	}
	return strings.FieldsFunc(doc, unicode.IsControl)
}

func (d *deriver) refuse(f *Field, reason string) {
	d.err = cmp.Or(d.err, fmt.Errorf("the schema of %s cannot be derived, because %s %s; "+
		"write it in schema.definition", d.event.TypeName(), f.Name, reason))
}

var schemaName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// declare returns the name of a struct, and whether the schema has yet to define the struct.
func (d *deriver) declare(f *Field, t *Type) (name string, isNew bool) {
	prefix := d.prefix
	if t.Event != nil { // Its name already starts with the event's.
		prefix = ""
	}
	// A type keeps its name in schemas when it moves to a shared catalogue, if that name is free.
	name = prefix + t.Name[strings.LastIndex(t.Name, ".")+1:]
	if other, known := d.names[name]; known && other != t || !schemaName.MatchString(name) {
		name = prefix + t.GoName
	}
	other, known := d.names[name]
	if known && other != t {
		d.refuse(f, "has a type whose name is taken")
	}
	d.names[name] = t
	return name, !known
}

// scalar returns the built-in type that a schema uses for a field, or "" for a struct. An enum is a
// string or an integer, so that a new value needs no new schema.
func (d *deriver) scalar(f *Field, r Ref) Scalar {
	isEnum := r.Named != nil && r.Named.Enum != nil
	switch {
	case r.Named == jsonText:
		return ""
	case strings.HasPrefix(f.Encode, "unix_"), isEnum && r.Named.Enum.Integer:
		return Int64
	case isEnum, f.Encode == "zoneless":
		return String
	}
	return r.Base()
}
