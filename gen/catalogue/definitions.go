package catalogue

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// The codec compiles a Protobuf definition only when the service starts. These checks find a
// failure before the deploy.

// checkProto checks an event's recorded Protobuf definition. With a registry, which supplies
// imports, it checks each file alone. A plain definition is compiled with its references.
func (k *checker) checkProto(e *eventDraft) {
	pos := cmp.Or(e.schemaWord.pos, e.Pos)
	key := protoKey{e.Schema.Framing, e.Schema.Definition, fmt.Sprint(e.SchemaReferences)}
	s := k.protos[key]
	if s == nil {
		s = protoscan.Load(k.protoFiles, e.Schema.Definition, e.SchemaReferences)
		k.protos[key] = s
		check := s.CheckSyntax
		if e.Schema.IsPlain() {
			check = s.Check
		}
		if m := check(); m != nil {
			k.add(diag.New(diag.DefinitionInvalid, pos, "%s", m.Text).WithHelp("%s", m.Help))
		}
	}

	if e.Schema.IsPlain() {
		e.plainProto = s
		k.resolvePlainSchema(e, s.Definition.Messages())
	}
}

// protoKey identifies the files of a definition, which many events can share.
type protoKey struct{ framing, definition, references string }

// lintDroppedFields reports the plain events whose relay would refuse to start, because their
// definition cannot hold one of their fields.
func (l *linter) lintDroppedFields() {
	for _, e := range l.eventDrafts {
		if e.plainProto == nil || e.External {
			continue
		}
		t := e.plainProto.Definition.Named(e.Schema.Record)
		if t == nil {
			continue
		}
		if text := findDropped(e.plainProto, t, e.Fields, map[[2]any]bool{}); text != "" {
			l.list.Add(diag.New(diag.LintDefinitionField, e.Pos,
				"%s, so a relay of %s does not start", text, e.TypeName()).
				WithHelp("add the field to the definition, or run outboxgen import --update " +
					"to remove it from the catalogue"))
		}
	}
}

// findDropped describes the first field, at any depth, that the Protobuf message t lacks, or
// returns "". It skips well-known types, and messages with the outboxgen_ fields of derived
// schemas.
func findDropped(
	s *protoscan.Schema, t *protoscan.Type, fields []*Field, seen map[[2]any]bool,
) string {
	isPacking := func(m protoscan.Member) bool { return strings.HasPrefix(m.Name, "outboxgen_") }
	isStruct := !t.IsEnum && t.File.Package != "google.protobuf"
	if !isStruct || slices.ContainsFunc(t.Members, isPacking) {
		return ""
	}

	for _, f := range fields {
		if f.Rest || f.Whole {
			continue
		}
		n := slices.IndexFunc(t.Members,
			func(m protoscan.Member) bool { return m.Name == f.JSONName })
		if n < 0 {
			return "the message " + t.Local + " has no field " + f.JSONName
		}

		// Compare the element types of lists and maps. Skip a map that is stored as a repeated
		// entry message, because that message is not the type of the map's values.
		m, ours := t.Members[n], f.Type
		if ours.Kind == KindList || ours.Kind == KindMap && m.Label != "repeated" {
			ours = *ours.Elem
		}
		theirs := s.Resolve(t, m)
		if pair := [2]any{ours.Named, theirs}; ours.Named != nil && theirs != nil && !seen[pair] {
			seen[pair] = true
			if text := findDropped(s, theirs, ours.Named.Fields, seen); text != "" {
				return text
			}
		}
	}
	return ""
}
