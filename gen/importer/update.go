package importer

import (
	"cmp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// updater merges a fresh import into an existing catalogue.
//
// The names of the fresh types mean nothing to the catalogue, so an update has two passes. The
// rehearsal merges into copies, to learn which existing type each fresh type meets and whether it
// would change that type. The types are then assigned (update_pairs.go), and the second pass edits
// the catalogue.
type updater struct {
	*converter
	old, fresh   catalogueYAML
	files        map[*yaml.Node]string   // the file of each existing node
	declarations map[string]*declaration // of the fresh types, by name
	isProtobuf   bool                    // every event of the import is
	hasEvents    map[*document]bool      // the documents that have messages of the import
	isRecorded   map[*yaml.Node]bool     // the definitions and references that the import gives

	types     typeAssignment // decides the names of types in the current pass
	rehearses bool
	marks     *markGuard

	reminders diag.List // warnings to print only if the catalogue changes

	comments       map[declarationKey]string // the origins to record
	hasStaleOrigin bool                      // an existing comment is wrong
}

// typeAssignment gives the catalogue's names for the types of a fresh import.
type typeAssignment interface {
	// meet returns the type for a field that has the type old, and whose schema has the type fresh.
	meet(old, fresh string) string
	// need returns the type for a new field.
	need(fresh string) string
}

func newUpdater(c *converter, fresh *yaml.Node) *updater {
	u := &updater{
		converter: c, fresh: newCatalogueYAML(fresh), files: map[*yaml.Node]string{},
		declarations: map[string]*declaration{}, isProtobuf: true, hasEvents: map[*document]bool{},
		isRecorded: map[*yaml.Node]bool{}, comments: c.eventOrigins(),
	}
	u.marks = newMarkGuard(u)
	for _, d := range c.types {
		u.declarations[d.name] = d
		c.isTypeOrigin[d.origin] = true
	}
	for _, e := range c.events {
		u.hasEvents[e.at.doc] = true
		u.isProtobuf = u.isProtobuf && e.codec == codecProtobuf
	}
	return u
}

func (u *updater) positionOf(n *yaml.Node) diag.Pos {
	return diag.Pos{File: u.fileOf(n), Line: max(n.Line, 1), Column: max(n.Column, 1)}
}

// warn reports a change, or a difference that the team has yet to settle.
func (u *updater) warn(at *yaml.Node, format string, args ...any) {
	if !u.rehearses {
		u.notes.Add(assumption(u.positionOf(at), format, args...))
	}
}

// remind reports a difference that the team may have settled, if the update changes anything.
func (u *updater) remind(at *yaml.Node, format string, args ...any) {
	if !u.rehearses {
		u.reminders.Add(assumption(u.positionOf(at), format, args...))
	}
}

// sections updates the events, types and schemas of a catalogue.
func (u *updater) sections(root *yaml.Node) {
	u.old = newCatalogueYAML(root)
	oldEvents := indexOf(child(u.old.root, "events"))
	freshEvents := indexOf(child(u.fresh.root, "events"))

	rehearsal := newRehearsal(u)
	u.rehearses, u.types = true, rehearsal
	for _, e := range u.events {
		u.payload(e, clone(oldEvents[e.name]), clone(freshEvents[e.name]))
	}
	editor := newTypeEditor(u, rehearsal)

	u.rehearses, u.types = false, editor
	unmatched := slices.DeleteFunc(entriesOf(child(root, "events")),
		func(e []*yaml.Node) bool { return freshEvents[e[0].Value] != nil })
	var names []string
	for _, e := range u.events {
		old, fresh := oldEvents[e.name], freshEvents[e.name]
		if old == nil {
			u.prepareEvent(e, fresh)
			u.warnOfRename(e, unmatched)
		} else {
			u.schema(e, old, fresh)
			hasMoved := e.old.origin != "" && e.old.origin != e.origin
			u.hasStaleOrigin = u.hasStaleOrigin || hasMoved
		}
		u.payload(e, old, fresh)
		names = append(names, e.name)
	}
	editor.finish()

	u.insert("events", names, freshEvents)
	u.schemas()
	u.marks.check(oldEvents)
}

// insert adds the declarations that a section lacks, near their neighbours in names.
func (u *updater) insert(key string, names []string, declarations map[string]*yaml.Node) {
	section := ensure(u.old.root, key)
	entries := entriesOf(section)
	existing := placement{indexOf: map[string]int{}, end: len(entries)}
	for i, entry := range entries {
		existing.indexOf[entry[0].Value] = i
	}

	added := existing.place(names)
	isSpaced := len(entries) < 2 || strings.HasPrefix(entries[1][0].HeadComment, blankMark)
	var last *yaml.Node // the key of the main file's previous entry
	add := func(key, value *yaml.Node) {
		section.Content = append(section.Content, key, value)
		if u.fileOf(key) != u.Name {
			return
		}
		isBesideNew := last != nil && (u.files[last] == "" || u.files[key] == "")
		if isSpaced && isBesideNew && !strings.HasPrefix(key.HeadComment, blankMark) {
			key.HeadComment = strings.TrimSpace(blankMark + "\n" + key.HeadComment)
		}
		last = key
	}

	section.Content = nil
	for i := range len(entries) + 1 {
		for _, name := range added[i] {
			add(scalarNode(name), declarations[name])
		}
		if i < len(entries) {
			add(entries[i][0], entries[i][1])
		}
	}
}

// prepareEvent gives a new event its topic, and adds the topic's settings if they are missing.
func (u *updater) prepareEvent(e *event, fresh *yaml.Node) {
	u.noteNewEvent(e)

	topic := cmp.Or(childText(fresh, "topic"), childText(u.fresh.root, "defaults", "topic"))
	put(fresh, "topic", scalarNode(topic))
	settings := child(u.fresh.root, "topics", topic)
	if settings != nil && child(u.old.root, "topics", topic) == nil {
		put(ensure(u.old.root, "topics"), topic, settings)
	}
}

// schema updates the record, the definition and the references of an existing event.
func (u *updater) schema(e *event, old, fresh *yaml.Node) {
	if was := e.old.record; was != "" && e.record != "" && was != e.record && e.old.file != "" {
		u.warn(old, "the record of %s changes from %s to %s", e.name, was, e.record)
		if child(old, "schema", "record") != nil {
			put(child(old, "schema"), "record", scalarNode(e.record))
		}
		if child(old, "external") != nil && e.old.wireType == was {
			put(old, "wire_type", scalarNode(e.record))
		}
	}

	was, definition := child(old, "schema", "definition"), child(fresh, "schema", "definition")
	if definition == nil {
		if was != nil && u.isCopied(was) {
			u.remind(was, "the recorded schema is unchanged; add --record to replace it")
		}
		return
	}
	schema := ensure(old, "schema")
	before := spelling(schema)
	if spelling(was) != definition.Value {
		put(schema, "definition", definition)
	}
	u.references(schema, child(fresh, "schema"))
	u.noteRecorded(schema, child(fresh, "schema"))
	if after := spelling(schema); after != before && strings.Contains(after, "\n") {
		schema.Style = 0 // A text is legible only as a block.
	}
}

// payload updates the payload of an event. If old is nil, it prepares that of the new event.
func (u *updater) payload(e *event, old, fresh *yaml.Node) {
	is := child(fresh, "payload")
	if old == nil {
		u.adoptType(is)
		return
	}

	was := child(old, "payload")
	named := u.fresh.types[is.Value]
	owner, fields := cmp.Or(named, fresh), cmp.Or(child(named, "fields"), is)
	isStruct := func(t *yaml.Node) bool { return inlineFields(t) == t }
	switch {
	case isStruct(was) && isStruct(fields):
		u.mergeFields(was, fields, cmp.Or(u.declarations[is.Value], e.payload.direct()), owner)
		u.addReserved(old, owner)
	case isStruct(is) && child(u.old.types[was.Value], "fields") != nil:
		// An export, or a message without fields, has no type of its own.
		named := u.old.types[was.Value]
		if u.rehearses {
			named = clone(named)
		}
		u.mergeFields(child(named, "fields"), is, nil, owner)
		u.addReserved(named, owner)
	case formOf(asField(was)) == formOf(asField(is)) && u.mergeElements(was, is):
	case u.isBeyondImport(was, is):
		u.remind(was, "the payload of %s is kept, without a comparison with the schema", e.name)
	case spelling(was) != spelling(is):
		u.warn(was, "the payload is kept, although the schema's has another form")
	}
}

// addReserved adds the names that a fresh event or type reserves to those of the existing one. It
// leaves out a name that the team has given to a field.
func (u *updater) addReserved(old, fresh *yaml.Node) {
	names := child(fresh, "reserved")
	if names == nil {
		return
	}
	for _, name := range names.Content {
		kept := cmp.Or(child(old, "reserved"),
			&yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle})
		field := cmp.Or(child(old, "fields", name.Value), child(old, "payload", name.Value))
		if !hasItem(kept, name.Value) && field == nil {
			kept.Content = append(kept.Content, scalarNode(name.Value))
			put(old, "reserved", kept)
		}
	}
}

// hasItem reports whether a list, which may be nil, has a text.
func hasItem(list *yaml.Node, text string) bool {
	isText := func(n *yaml.Node) bool { return n.Value == text }
	return list != nil && slices.ContainsFunc(list.Content, isText)
}
