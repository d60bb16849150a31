package importer

import (
	"cmp"
	"maps"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// markGuard keeps an update from losing a mark for personal data. A field that keeps its name keeps
// its mark, and so does a field that the schema is known to have renamed. If marked data may have
// moved to a field without a mark, the guard ends the import.
type markGuard struct {
	*updater
	checks []func() // They run last, when every type has its new fields.

	lost     map[*yaml.Node][]*yaml.Node // the marked fields that a struct has lost, by its fields
	isGained map[*yaml.Node]bool         // the keys of the fields that structs have gained

	lockedTypes map[string]*protoscan.Type // the messages of the last generate, by full name
}

// structChange has the keys and values of the fields that a struct loses and gains.
type structChange struct {
	declaration  *declaration // of the fresh fields, or nil
	reserved     *yaml.Node   // the names that the schema reserves, or nil
	lost, gained [][]*yaml.Node
}

func newMarkGuard(u *updater) *markGuard {
	return &markGuard{updater: u, lost: map[*yaml.Node][]*yaml.Node{},
		isGained: map[*yaml.Node]bool{}}
}

func isMarked(field *yaml.Node) bool { return childText(field, "pii") == "true" }

// takeRenamed removes from a change the lost field that the schema has renamed to a JSON name, and
// returns that field or nil. Avro shows a rename by an alias, and Protobuf by the field's number.
func (g *markGuard) takeRenamed(change *structChange, name string) []*yaml.Node {
	f := change.declaration.field(name)
	if f == nil {
		return nil
	}
	for i, lost := range change.lost {
		former := jsonNameIn(g.old.root, lost)
		isAlias := func(alias *node) bool { return alias.text == former }
		number := g.lockedNumber(change.declaration, former)
		hasNumber := number != 0 && number == f.number
		if hasNumber || slices.ContainsFunc(f.at.get("aliases").all(), isAlias) {
			change.lost = slices.Delete(change.lost, i, i+1)
			return lost
		}
	}
	return nil
}

// lockedNumber returns the number that a field of a Protobuf message has in the lock, or 0.
func (g *markGuard) lockedNumber(d *declaration, name string) int64 {
	if d == nil || d.origin.doc.proto == nil {
		return 0
	}
	if g.lockedTypes == nil {
		g.readLockedTypes()
	}
	if t := g.lockedTypes[d.record]; t != nil {
		for _, m := range t.Members {
			if m.Name == name {
				return m.Number
			}
		}
	}
	return 0
}

func (g *markGuard) readLockedTypes() {
	texts := map[string]bool{}
	for _, e := range g.lockedModel().Events {
		texts[e.Definition] = true
		for _, r := range e.SchemaReferences {
			texts[r.Text] = true
		}
	}

	g.lockedTypes = map[string]*protoscan.Type{}
	for text := range texts {
		for _, t := range protoscan.Parse(text).Types {
			name := t.FullName()
			if _, isAmbiguous := g.lockedTypes[name]; isAmbiguous {
				t = nil
			}
			g.lockedTypes[name] = t
		}
	}
}

// note records the change of a struct's fields.
func (g *markGuard) note(fields *yaml.Node, change structChange) {
	if g.rehearses {
		return
	}
	for _, f := range change.gained {
		g.isGained[f[0]] = true
	}
	for _, f := range change.lost {
		g.lost[fields] = append(g.lost[fields], g.markedIn(f)...)

		// The field may have been renamed, unless the schema shows that it was removed.
		isRemoved := hasItem(change.reserved, f[0].Value) ||
			g.lockedNumber(change.declaration, jsonNameIn(g.old.root, f)) != 0
		if !isRemoved {
			g.noteMaybeRenamed(fields, f, change.gained)
		}
	}
}

// noteMaybeRenamed records that a struct has lost a field whose marked data may have moved. The
// data can be in a new field of that struct, or in a new field of any type that the struct reaches.
func (g *markGuard) noteMaybeRenamed(fields *yaml.Node, lost []*yaml.Node, gained [][]*yaml.Node) {
	g.visitMember(lost, func(key, field *yaml.Node) bool {
		if !isMarked(field) {
			return true
		}

		// The marked field's types may be gone by the time that the check runs.
		classes := g.classesIn(field)
		name := cmp.Or(key, lost[0])
		g.checks = append(g.checks, func() {
			if g.reaches(gained, field) {
				return // A new field has the same type, and so the same mark.
			}
			if holder := g.findHolder(fields, classes); holder != nil {
				g.refuse(name, holder.Value)
			}
		})
		return false
	})
}

// reaches reports whether one of the members has a field, at any depth.
func (g *markGuard) reaches(members [][]*yaml.Node, wanted *yaml.Node) (found bool) {
	for _, member := range members {
		g.visitMember(member, func(_, field *yaml.Node) bool {
			found = found || field == wanted
			return !found
		})
	}
	return found
}

// findHolder returns the key of a new field, at any depth of a struct, that has an unmarked place
// for a value of one of the classes. It returns nil if there is none.
func (g *markGuard) findHolder(fields *yaml.Node, classes map[string]bool) (holder *yaml.Node) {
	for _, member := range entriesOf(fields) {
		g.visitMember(member, func(key, field *yaml.Node) bool {
			if holder == nil && g.isGained[key] && g.mayHold(field, classes) {
				holder = key
			}
			return !isMarked(field)
		})
	}
	return holder
}

// noteKept records that one of a struct's fields keeps its name. In Protobuf, its data follows its
// number, which the schema may have given to another field.
func (g *markGuard) noteKept(fields *yaml.Node, kept []*yaml.Node, d *declaration) {
	name := jsonNameIn(g.old.root, kept)
	if g.rehearses || !isMarked(kept[1]) || g.lockedNumber(d, name) == 0 {
		return
	}

	g.checks = append(g.checks, func() {
		for _, other := range entriesOf(fields) {
			f := d.field(jsonNameIn(g.old.root, other))
			if f != nil && f.number == g.lockedNumber(d, name) && !isMarked(other[1]) {
				g.refuse(kept[0], other[0].Value)
			}
		}
	})
}

// mayHold reports whether a new field, or a field within it, can take a value of one of the classes
// without marking it. Raw JSON can take any value.
func (g *markGuard) mayHold(gained *yaml.Node, classes map[string]bool) (found bool) {
	g.visitMember([]*yaml.Node{nil, gained}, func(_, field *yaml.Node) bool {
		if isMarked(field) {
			return false
		}
		class := g.classOf(field)
		found = found || classes[class] || class == rawJSON.text
		return !found
	})
	return found
}

// classesIn returns the classes of a field and of the fields within it.
func (g *markGuard) classesIn(outer *yaml.Node) map[string]bool {
	classes := map[string]bool{}
	g.visitMember([]*yaml.Node{nil, outer}, func(_, field *yaml.Node) bool {
		classes[g.classOf(field)] = true
		return true
	})
	return classes
}

// classOf returns a name that is equal for fields that can take each other's values. It is "" for
// structs and unions.
func (g *markGuard) classOf(field *yaml.Node) string {
	t := typeOfField(field)
	name := elementOf(t)
	if named := g.old.types[name]; named != nil || inlineFields(t) != nil {
		name = scalarOf(named)
	}
	switch {
	case slices.Contains(stringTypes, name):
		return "string"
	case slices.Contains([]string{"int32", "int64", "uint32", "uint64", "float64"}, name):
		return "integer"
	}
	return name
}

// noteRetyped records that a field, which had the type before, has another type now.
func (g *markGuard) noteRetyped(name, before, field *yaml.Node) {
	if g.rehearses || isMarked(field) || before == nil {
		return
	}
	marked := g.markedIn([]*yaml.Node{nil, asField(before)})
	g.checks = append(g.checks, func() {
		t := typeOfField(field)
		isOpaque := len(membersIn(g.old.types[elementOf(t)], inlineFields(t))) == 0
		if isOpaque && marked != nil {
			g.refuse(marked[0], name.Value)
		}
	})
	g.noteReplaced(name, [][]*yaml.Node{{nil, asField(before)}}, [][]*yaml.Node{{nil, field}})
}

// noteReplaced records that the members of a type have given way to others.
func (g *markGuard) noteReplaced(at *yaml.Node, lost, gained [][]*yaml.Node) {
	if g.rehearses {
		return
	}
	var marked []*yaml.Node
	for _, member := range lost {
		marked = append(marked, g.markedIn(member)...)
		if member[0] != nil || !isMarked(member[1]) {
			continue
		}
		for _, variant := range gained {
			if !isMarked(variant[1]) {
				g.fail(g.positionOf(at), "a variant that is marked as pii is replaced; update the "+
					"type by hand, then import again")
			}
		}
	}
	g.checks = append(g.checks, func() { g.refuseNamesakes(marked, gained) })
}

// markedIn returns the keys of the marked fields in a member, which can be the member itself.
func (g *markGuard) markedIn(member []*yaml.Node) (keys []*yaml.Node) {
	g.visitMember(member, func(key, field *yaml.Node) bool {
		if key != nil && isMarked(field) {
			named := *key // Fields are compared by their names in JSON.
			named.Value = jsonNameIn(g.old.root, []*yaml.Node{key, field})
			g.files[&named] = g.files[key]
			keys = append(keys, &named)
		}
		return !isMarked(field)
	})
	return keys
}

// hasMarks reports whether a type has a marked field or variant at any depth.
func (g *markGuard) hasMarks(t *yaml.Node) (found bool) {
	g.old.walk(t, map[string]bool{}, func(_, field *yaml.Node) bool {
		found = found || isMarked(field)
		return !found
	})
	return found
}

// visitMember is catalogueYAML.walk for a member and what it reaches.
func (g *markGuard) visitMember(member []*yaml.Node, visit func(key, field *yaml.Node) bool) {
	if visit(member[0], member[1]) {
		g.old.walk(typeOfField(member[1]), map[string]bool{}, visit)
	}
}

// refuseNamesakes ends the import if new members reach an unmarked field that is named like one of
// the marked fields.
func (g *markGuard) refuseNamesakes(marked []*yaml.Node, gained [][]*yaml.Node) {
	if marked == nil {
		return
	}
	for _, member := range gained {
		g.visitMember(member, func(key, field *yaml.Node) bool {
			if key == nil || isMarked(field) {
				return !isMarked(field)
			}
			name := snake(jsonNameIn(g.old.root, []*yaml.Node{key, field}))
			for _, lost := range marked {
				if snake(lost.Value) == name {
					g.refuse(lost, "another field "+key.Value)
				}
			}
			return true
		})
	}
}

// check runs after the merge. It also looks for marked fields that have moved within an event.
func (g *markGuard) check(events map[string]*yaml.Node) {
	for _, check := range g.checks {
		check()
	}
	if len(g.lost) == 0 {
		return
	}

	for _, name := range slices.Sorted(maps.Keys(events)) {
		var marked []*yaml.Node
		var gained [][]*yaml.Node
		g.visitMember([]*yaml.Node{nil, asField(child(events[name], "payload"))},
			func(key, field *yaml.Node) bool {
				t := typeOfField(field)
				marked = append(marked, g.lost[inlineFields(t)]...)
				marked = append(marked, g.lost[child(g.old.types[elementOf(t)], "fields")]...)
				if g.isGained[key] {
					gained = append(gained, []*yaml.Node{key, field})
				}
				return !isMarked(field)
			})
		g.refuseNamesakes(marked, gained)
	}
}

func (g *markGuard) refuse(marked *yaml.Node, successor string) {
	g.fail(g.positionOf(marked), "the schema no longer has the pii field %s here, and its data "+
		"may now be in %s; move the field with its mark in the catalogue, or delete it if its "+
		"data is gone, then import again", marked.Value, successor)
}
