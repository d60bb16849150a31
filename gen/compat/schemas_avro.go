package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
)

// This file applies Avro's rules of schema resolution itself, because CheckCompatibility of
// twmb/avro 1.11 misses breaking changes. It accepts a new nullable field without a default, which
// Apache's readers refuse, and a change of time unit. It also stops at the first conflict, and
// needs every referenced type, which a lock may lack.

// avroSchema is a name, a union or an object in an Avro schema, or a field of a record.
type avroSchema struct {
	kind     string // such as record or long, or the name of a type that is defined elsewhere
	fullName string // of a named type, once it is linked
	branches []*avroSchema

	Name, LogicalType      string
	Namespace              *string
	Aliases, Symbols       []string
	Type, Items, Values    *avroSchema
	Fields                 []*avroSchema
	Default                json.RawMessage
	Size, Precision, Scale json.Number // some schemas have these in quotes
}

// UnmarshalJSON accepts each of the three forms of a schema.
func (s *avroSchema) UnmarshalJSON(data []byte) error {
	type object avroSchema
	switch data[0] {
	case '"':
		return json.Unmarshal(data, &s.kind)
	case '[':
		return json.Unmarshal(data, &s.branches)
	}
	err := json.Unmarshal(data, (*object)(s))
	s.Fields = slices.DeleteFunc(s.Fields, func(f *avroSchema) bool { return f == nil })
	if s.Type != nil {
		s.kind = s.Type.kind
	}
	return err
}

func unqualified(name string) string { return name[strings.LastIndex(name, ".")+1:] }

func qualified(name, namespace string) string {
	if strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// link replaces each reference to a named type with the type's definition, and adds the definitions
// that it meets to named. One pass is enough, because a valid schema defines a type before using
// it.
func (s *avroSchema) link(named map[string]*avroSchema, namespace string) *avroSchema {
	if s == nil {
		return new(avroSchema)
	}
	if s.Name != "" {
		full := qualified(s.Name, *cmp.Or(s.Namespace, &namespace))
		named[full], s.fullName = s, strings.TrimPrefix(full, ".")
		namespace, _, _ = strings.CutLast(full, ".")
	} else if t := cmp.Or(named[qualified(s.kind, namespace)], named["."+s.kind]); t != nil {
		return t
	}
	s.Items, s.Values = s.Items.link(named, namespace), s.Values.link(named, namespace)
	for _, f := range s.Fields {
		f.Type = f.Type.link(named, namespace)
	}
	for i, b := range s.branches {
		s.branches[i] = b.link(named, namespace)
	}
	return s
}

// parseAvro returns an event's recorded schema. If only the other release records a reference, the
// reference is taken to be unchanged.
func parseAvro(e, other lock.Event) (s *avroSchema, err error) {
	var texts []string
	for _, r := range slices.Concat(other.SchemaReferences, e.SchemaReferences) {
		texts = append(texts, r.Text)
	}
	named := map[string]*avroSchema{}
	for _, text := range append(texts, e.Definition) {
		s = new(avroSchema)
		err = cmp.Or(err, json.Unmarshal([]byte(text), s))
		s = s.link(named, "")
	}
	return s, err
}

// avroCache holds the results of parseAvro, so that the events of one file share the work. The key
// has the definition and the references, and the value is nil for an invalid schema.
type avroCache map[[2]string]*avroSchema

func (c avroCache) parse(e, other lock.Event) *avroSchema {
	key := [2]string{e.Definition, fmt.Sprint(other.SchemaReferences, e.SchemaReferences)}
	if _, isParsed := c[key]; !isParsed {
		s, err := parseAvro(e, other)
		if err != nil {
			s = nil
		}
		c[key] = s
	}
	return c[key]
}

// avroConflicts describes why either of two Avro schemas cannot read the other's messages.
func avroConflicts(parsed avroCache, before, after lock.Event) (all []string) {
	old, next := parsed.parse(before, after), parsed.parse(after, before)
	if old == nil || next == nil {
		return []string{"an attribute has the wrong type, so the change cannot be checked"}
	}
	// The other branches of a top-level union belong to other events, or to none.
	if was, is := old.branchOf(before), next.branchOf(after); was != nil && is != nil {
		old, next = was, is
	}
	for _, path := range (avroPairs{}).unreadable("payload", old, next) {
		all = append(all, fmt.Sprintf("new readers cannot read %s in old messages", path))
	}
	for _, path := range (avroPairs{}).unreadable("payload", next, old) {
		all = append(all, fmt.Sprintf("old readers cannot read %s in new messages", path))
	}
	return all
}

// branchOf returns the branch of a union that is an event's record, or nil.
func (s *avroSchema) branchOf(e lock.Event) *avroSchema {
	record := namedRecord(e)
	if e.External["type"] == "attribute.record" {
		record = e.WireType
	}
	for _, b := range s.branches {
		if record != "" && b.fullName == record {
			return b
		}
	}
	return nil
}

var promotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"},
	"string": {"bytes"}, "bytes": {"string"},
}

// answersTo reports whether s, a reader's type or field, has the writer's name as its own name or
// as an alias. Namespaces are ignored.
func (s *avroSchema) answersTo(writer *avroSchema) bool {
	isName := func(name string) bool { return unqualified(name) == unqualified(writer.Name) }
	return isName(s.Name) || slices.ContainsFunc(s.Aliases, isName)
}

// readBy reports whether the reader's type r can read values written as s. It does not compare the
// types of their fields or elements.
func (s *avroSchema) readBy(r *avroSchema) bool {
	lacks := func(symbol string) bool { return !slices.Contains(r.Symbols, symbol) }
	return (s.kind == r.kind || slices.Contains(promotions[s.kind], r.kind)) && r.answersTo(s) &&
		s.Size == r.Size && (r.Default != nil || !slices.ContainsFunc(s.Symbols, lacks)) &&
		(s.LogicalType == "" || r.LogicalType == "" ||
			s.LogicalType == r.LogicalType && s.Precision == r.Precision &&
				cmp.Or(s.Scale, "0") == cmp.Or(r.Scale, "0"))
}

// chooseBranch returns the branch of a reader's union that reads values written as s, or nil. As in
// Apache's readers, a branch with the same full name comes before one that only matches.
func (s *avroSchema) chooseBranch(union *avroSchema) *avroSchema {
	isSame := func(b *avroSchema) bool { return s.fullName != "" && b.fullName == s.fullName }
	for _, matches := range []func(*avroSchema) bool{isSame, s.readBy} {
		if i := slices.IndexFunc(union.branches, matches); i >= 0 {
			return union.branches[i]
		}
	}
	return nil
}

// avroPairs holds the pairs of types that have been compared, since records can be recursive.
type avroPairs map[[2]*avroSchema]bool

// unreadable returns the paths at which Avro cannot resolve a writer's type against a reader's.
func (seen avroPairs) unreadable(path string, w, r *avroSchema) (all []string) {
	if w == nil || r == nil || seen[[2]*avroSchema{w, r}] {
		return nil
	}
	seen[[2]*avroSchema{w, r}] = true
	if w.branches != nil {
		for _, b := range w.branches {
			all = append(all, seen.unreadable(path, b, r)...)
		}
		return slices.Compact(all)
	}
	if branch := w.chooseBranch(r); branch != nil {
		return seen.unreadable(path, w, branch)
	}
	if !w.readBy(r) {
		return []string{path}
	}
	for _, f := range r.Fields {
		if i := slices.IndexFunc(w.Fields, f.answersTo); i >= 0 {
			all = append(all, seen.unreadable(path+"."+f.Name, w.Fields[i].Type, f.Type)...)
		} else if f.Default == nil {
			all = append(all, path+"."+f.Name)
		}
	}
	return slices.Concat(all, seen.unreadable(path+"[]", w.Items, r.Items),
		seen.unreadable(path+"[]", w.Values, r.Values))
}
