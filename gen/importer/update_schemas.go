package importer

import (
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// references replaces the recorded references of a schema. If the fresh schema still imports one
// that was not found this time, it keeps all such references, because they can import each other.
func (u *updater) references(oldSchema, freshSchema *yaml.Node) {
	old, fresh := child(oldSchema, "references"), child(freshSchema, "references")
	for _, e := range entriesOf(old) {
		name := e[0].Value
		if child(fresh, name) != nil || !strings.HasSuffix(name, ".proto") ||
			!u.importsFile(freshSchema, name) {
			continue
		}
		u.warn(e[0], "%s was not found, so its recorded text is kept; add --include", name)
		for _, found := range entriesOf(fresh) {
			put(old, found[0].Value, found[1])
		}
		return
	}
	if spelling(old) != spelling(fresh) {
		put(oldSchema, "references", fresh)
	}
}

// noteRecorded marks the values of an existing schema that this import has confirmed or replaced.
func (u *updater) noteRecorded(oldSchema, freshSchema *yaml.Node) {
	u.isRecorded[child(oldSchema, "definition")] = true
	for _, e := range entriesOf(child(freshSchema, "references")) {
		u.isRecorded[child(oldSchema, "references", e[0].Value)] = true
	}
}

// importsFile reports whether a fresh schema, or one of its references, imports a file.
func (u *updater) importsFile(schema *yaml.Node, file string) bool {
	values := spelling(schema)
	for text, name := range u.recorded.byText {
		if strings.Contains(values, name.Text) && strings.Contains(text, strconv.Quote(file)) {
			return true
		}
	}
	return strings.Contains(values, strconv.Quote(file))
}

// schemas updates the section schemas, after the events. An event that this import has left alone
// keeps its text, under another name if necessary.
func (u *updater) schemas() {
	kept := map[string][]*yaml.Node{} // the existing definitions and references, by value
	for _, e := range entriesOf(child(u.old.root, "events")) {
		schema := child(e[1], "schema")
		for _, p := range append(entriesOf(schema), entriesOf(child(schema, "references"))...) {
			if u.files[p[1]] != "" && !u.isRecorded[p[1]] {
				kept[p[1].Value] = append(kept[p[1].Value], p[1])
			}
		}
	}
	section := ensure(u.old.root, "schemas")
	var unused []string
	for _, e := range entriesOf(section) {
		name, fresh := e[0].Value, child(u.fresh.root, "schemas", e[0].Value)
		switch {
		case fresh != nil && (kept[name] == nil || fresh.Value == e[1].Value):
			e[1].Value = fresh.Value
			continue
		case fresh != nil, u.recorded.onDisk[name] != nil: // The entry would hide the new text.
			free := name
			for child(section, free) != nil {
				free = "earlier/" + free
			}
			for _, n := range append(kept[name], e[0]) {
				n.Value = free
			}
		}
		if kept[name] == nil {
			unused = append(unused, e[0].Value)
		}
	}
	for _, name := range unused {
		put(section, name, nil)
	}
	for _, e := range entriesOf(child(u.fresh.root, "schemas")) {
		if child(section, e[0].Value) == nil {
			put(section, e[0].Value, e[1])
		}
	}
	if len(section.Content) == 0 {
		put(u.old.root, "schemas", nil)
	}
}

// isCopied reports whether the catalogue itself holds the text of a definition.
func (u *updater) isCopied(definition *yaml.Node) bool {
	value := definition.Value
	return strings.Contains(value, "{") || child(u.old.root, "schemas", value) != nil
}

// warnOfRename reports the existing events that this import lacks, if a new event has most of their
// fields. The new event would not have their key or their marks for personal data.
func (u *updater) warnOfRename(e *event, unmatched [][]*yaml.Node) {
	added := setOf(u.memberNames(e))
	for _, old := range unmatched {
		had := u.old.fieldNames(child(old[1], "payload"))
		lost := slices.DeleteFunc(slices.Clone(had), func(name string) bool { return added[name] })
		if 2*len(lost) < len(had) {
			u.warn(old[0], "%s is new; if it replaces %s, copy settings such as key and pii to it",
				e.name, old[0].Value)
		}
	}
}
