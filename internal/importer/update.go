package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
)

// updater merges a fresh import into an existing catalogue. It edits the YAML library's nodes,
// because those of package source have no comments.
type updater struct {
	*converter
	old, fresh *yaml.Node
	files      map[*yaml.Node]string // the file of each existing node
}

// entriesOf returns the keys and values of a mapping, or nil for any other node.
func entriesOf(n *yaml.Node) [][]*yaml.Node {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	return slices.Collect(slices.Chunk(n.Content, 2))
}

// child returns the value at a path of keys, or nil.
func child(n *yaml.Node, path ...string) *yaml.Node {
	if len(path) == 0 {
		return n
	}
	for _, e := range entriesOf(n) {
		if e[0].Value == path[0] {
			return child(e[1], path[1:]...)
		}
	}
	return nil
}

func childText(n *yaml.Node, path ...string) string {
	return cmp.Or(child(n, path...), new(yaml.Node)).Value
}

func scalarNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// put sets the value of a key, or removes the key if value is nil.
func put(n *yaml.Node, key string, value *yaml.Node) {
	i := 2 * slices.IndexFunc(entriesOf(n), func(e []*yaml.Node) bool { return e[0].Value == key })
	switch {
	case i >= 0 && value == nil:
		n.Content = slices.Delete(n.Content, i, i+2)
	case i >= 0:
		value.LineComment = n.Content[i+1].LineComment
		n.Content[i+1] = value
	case value != nil:
		n.Content = append(n.Content, scalarNode(key), value)
	}
}

// ensure returns the mapping under a key, which it adds if necessary.
func ensure(n *yaml.Node, key string) *yaml.Node {
	if child(n, key) == nil {
		put(n, key, &yaml.Node{Kind: yaml.MappingNode})
	}
	return child(n, key)
}

func (u updater) warn(at *yaml.Node, format string, args ...any) {
	pos := diag.Pos{File: u.fileOf(at), Line: at.Line, Column: at.Column}
	u.report(diag.SchemaAssumed, pos, format, args...)
}

func (u updater) sections() {
	for _, e := range entriesOf(child(u.fresh, "events")) {
		u.event(e[0].Value, e[1])
	}
	u.schemas()
	for _, e := range entriesOf(child(u.fresh, "types")) {
		old := child(u.old, "types", e[0].Value)
		if old == nil {
			old = e[1]
			put(ensure(u.old, "types"), e[0].Value, old)
		}
		u.fields(old, e[1], "fields")
		u.addReserved(old, e[1])
		u.variants(child(old, "union", "of"), child(e[1], "union", "of"))
		for _, key := range []string{"enum", "union", "type"} {
			switch was, is := spelling(child(old, key)), spelling(child(e[1], key)); {
			case was == is:
			case key != "enum" && u.standsForUnsigned(was, is):
				u.warn(old, keptType, e[0].Value, was, is)
			default:
				u.warn(old, "the schema replaces the %s of %s", key, e[0].Value)
				put(old, key, child(e[1], key))
			}
		}
	}
}

// variants carries the edits to fields that a union declares in place, such as pii, over to the
// fresh union, which may replace the old one.
func (u updater) variants(old, fresh *yaml.Node) {
	for _, v := range entriesOf(fresh) {
		tag := v[0].Value
		if old != fresh && entriesOf(child(old, tag)) != nil && entriesOf(v[1]) != nil {
			u.fields(old, fresh, tag)
			put(fresh, tag, child(old, tag))
		}
	}
}

// event updates the latest version with the same record or wire type, or else the event with the
// name. Versions may be in different files, so their order says nothing.
func (u updater) event(name string, fresh *yaml.Node) {
	identity := func(e *yaml.Node) string {
		return cmp.Or(childText(e, "schema", "record"), childText(e, "wire_type"))
	}
	old := child(u.old, "events", name)
	latest := 0
	for _, e := range entriesOf(child(u.old, "events")) {
		_, digits, _ := strings.Cut(e[0].Value, "@")
		version, _ := strconv.Atoi(digits)
		if e[1].Line > 0 && identity(fresh) != "" && identity(e[1]) == identity(fresh) &&
			version >= latest {
			old, latest = e[1], version
		}
	}
	if old == nil {
		u.warnOfRename(name, fresh)
		old, fresh.Line = fresh, 0 // no later event of this import can match it
		put(ensure(u.old, "events"), name, fresh)
		topic := cmp.Or(childText(fresh, "topic"), childText(u.fresh, "defaults", "topic"))
		put(fresh, "topic", scalarNode(topic))
		if t := child(u.fresh, "topics", topic); t != nil && child(u.old, "topics", topic) == nil {
			put(ensure(u.old, "topics"), topic, t)
		}
	}
	if definition := child(fresh, "schema", "definition"); definition != nil {
		ensure(old, "schema").Style = 0
		put(child(old, "schema"), "definition", definition)
		u.references(child(old, "schema"), child(fresh, "schema"))
	} else if stale := child(old, "schema", "definition"); stale != nil && u.isCopied(stale) {
		u.warn(stale, "the recorded schema is unchanged; add --record to replace it")
	}
	u.fields(old, fresh, "payload")
	u.addReserved(cmp.Or(child(u.old, "types", childText(old, "payload")), old),
		cmp.Or(child(u.fresh, "types", childText(fresh, "payload")), fresh))
}

// addReserved adds the names that a fresh event or type reserves to those of the existing one. It
// leaves out a name that the team has given to a field.
func (u updater) addReserved(old, fresh *yaml.Node) {
	names := child(fresh, "reserved")
	if names == nil {
		return
	}
	for _, name := range names.Content {
		kept := cmp.Or(child(old, "reserved"),
			&yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle})
		isKept := slices.ContainsFunc(kept.Content,
			func(n *yaml.Node) bool { return n.Value == name.Value })
		field := cmp.Or(child(old, "fields", name.Value), child(old, "payload", name.Value))
		if !isKept && field == nil {
			kept.Content = append(kept.Content, scalarNode(name.Value))
			put(old, "reserved", kept)
		}
	}
}

// fields updates the fields under a key. They are matched by their names in JSON.
func (u updater) fields(oldOwner, freshOwner *yaml.Node, key string) {
	old, fresh := child(oldOwner, key), child(freshOwner, key)
	if old == nil || fresh == nil {
		put(oldOwner, key, fresh)
		return
	}
	old, fresh = structOf(u.old, old), structOf(u.fresh, fresh)
	if old.Kind != yaml.MappingNode || fresh.Kind != yaml.MappingNode {
		if spelling(old) != spelling(fresh) {
			u.warn(old, "the payload is kept, although the schema's has another form")
		}
		return
	}
	added := entriesOf(fresh)
	var merged []*yaml.Node
	for _, f := range entriesOf(old) {
		i := slices.IndexFunc(added, func(g []*yaml.Node) bool {
			return jsonNameIn(u.fresh, g) == jsonNameIn(u.old, f)
		})
		switch {
		case old == fresh: // the owner is new, and so are all of its fields
		case i < 0:
			u.warn(f[0], "the schema no longer has %s; if the field was renamed, copy settings "+
				"such as pii to the new field", f[0].Value)
		default:
			merged = append(merged, f[0], u.field(f[0], f[1], added[i][1]))
			added = slices.Delete(added, i, i+1)
		}
	}
	for _, f := range added {
		if name := jsonNameIn(u.fresh, f); name != jsonNameIn(u.old, f) {
			f[1] = longForm(f[1])
			put(f[1], "json_name", scalarNode(name))
		}
		merged = append(merged, f...)
	}
	old.Content = merged
}

// structOf returns the fields of the struct that a payload names, or else the payload.
func structOf(root, payload *yaml.Node) *yaml.Node {
	return cmp.Or(child(root, "types", payload.Value, "fields"), payload)
}

func jsonNameIn(root *yaml.Node, field []*yaml.Node) string {
	if child(field[1], "rest") != nil {
		return ""
	}
	jsonCase := cmp.Or(childText(root, "json", "case"), "snake_case")
	return cmp.Or(childText(field[1], "json_name"), catalogue.JSONName(field[0].Value, jsonCase))
}

func longForm(field *yaml.Node) *yaml.Node {
	if field.Kind == yaml.MappingNode && child(field, "string") == nil {
		return field
	}
	bare := *field
	bare.LineComment = ""
	return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle, LineComment: field.LineComment,
		Content: []*yaml.Node{scalarNode("type"), &bare}}
}

// spelling returns a node on one line, so that a type has the same text with and without quotes.
func spelling(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	var parts []string
	for _, inner := range n.Content {
		parts = append(parts, spelling(inner))
	}
	switch n.Kind {
	case yaml.SequenceNode:
		return "[" + strings.Join(parts, ", ") + "]"
	case yaml.MappingNode:
		return "{" + strings.Join(parts, ": ") + "}"
	}
	return n.Value
}

// field returns an existing field with the type that the schema now gives it. It keeps a type that
// only the user can have chosen.
func (u updater) field(name, existing, imported *yaml.Node) *yaml.Node {
	old, fresh := longForm(existing), longForm(imported)
	was, is := spelling(child(old, "type")), spelling(child(fresh, "type"))
	if childText(old, "optional") == "true" {
		was += "?"
	}
	if was == is && childText(old, "const") == childText(fresh, "const") {
		return existing
	}
	isOther := func(e *event) bool { return e.codec != codecProtobuf }
	isProtobuf := !slices.ContainsFunc(u.events, isOther)
	// A service may always set a field that Protobuf lets it omit.
	if was+"?" == strings.TrimSuffix(is, "|null") && !u.External && isProtobuf {
		return existing
	}
	// Releases up to 0.6 imported a google.protobuf.Value as json?, which has another Go type.
	isFormerValue := isProtobuf && was == "json?" && is == "json?|null"
	base := strings.Trim(was, "[]?")
	refined := []string{"uuid", "decimal", "timestamp", "date", "duration"}
	isShared := strings.Contains(was, ".")
	if child(old, "encode") != nil || isShared || isFormerValue || u.standsForUnsigned(was, is) ||
		slices.Contains(refined, base) && strings.Replace(was, base, "string", 1) == is ||
		child(u.old, "types", base) != nil && child(u.fresh, "types", base) == nil {
		u.warn(name, keptType, name.Value, was, is)
		return existing
	}
	u.warn(name, "the schema changes %s from %s to %s", name.Value, cmp.Or(was, "a constant"),
		cmp.Or(is, "a constant"))
	for _, key := range []string{"type", "optional", "const", "default", "encode"} {
		put(old, key, child(fresh, key))
	}
	return old
}

const keptType = "%s keeps the type %s, although the schema gives %s"

var typeWord = regexp.MustCompile(`\w+`)

// standsForUnsigned reports whether an existing type differs from the schema's type only in how it
// holds unsigned integers. Releases up to 0.4 imported those as int64 or json, and advised decimal.
// Replacing such a type would break the code that uses it.
func (u updater) standsForUnsigned(was, is string) bool {
	if strings.Contains(was, "json") {
		is = strings.TrimSuffix(is, "|null") // Raw JSON includes null.
		was, is = strings.ReplaceAll(was, "?", ""), strings.ReplaceAll(is, "?", "")
	}
	before, after := typeWord.FindAllString(was, -1), typeWord.FindAllString(is, -1)
	if was == is || typeWord.ReplaceAllString(was, "T") != typeWord.ReplaceAllString(is, "T") {
		return false
	}
	return slices.EqualFunc(before, after, func(old, fresh string) bool {
		scalar := cmp.Or(childText(u.old, "types", old, "type"), old)
		named := child(u.fresh, "types", fresh)
		definition := cmp.Or(childText(named, "type"), spelling(child(named, "union")), fresh)
		return old == fresh || strings.Contains(definition, "uint") &&
			(scalar == "int64" || scalar == "json" || scalar == "decimal")
	})
}
