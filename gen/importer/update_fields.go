package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// mergeFields updates the fields of a struct, which are matched by their names in JSON. d, which
// may be nil, declares the fresh fields, and owner is the fresh event or type that has them.
func (u *updater) mergeFields(old, fresh *yaml.Node, d *declaration, owner *yaml.Node) {
	unmatched := map[string][]*yaml.Node{}
	for _, f := range entriesOf(fresh) {
		unmatched[jsonNameIn(u.fresh.root, f)] = f
	}

	var kept []*yaml.Node
	var lost [][]*yaml.Node
	for _, f := range entriesOf(old) {
		name := jsonNameIn(u.old.root, f)
		if unmatched[name] == nil {
			lost = append(lost, f)
			continue
		}
		before := spelling(f[1])
		merged := u.mergeField(f[0], f[1], unmatched[name][1])
		if spelling(merged) != before {
			u.noteNewField(d, name)
		}
		u.marks.noteKept(old, []*yaml.Node{f[0], merged}, d)
		kept = append(kept, f[0], merged)
		delete(unmatched, name)
	}
	old.Content = kept

	change := structChange{declaration: d, reserved: child(owner, "reserved"), lost: lost}
	for _, f := range entriesOf(fresh) {
		name := jsonNameIn(u.fresh.root, f)
		if unmatched[name] == nil {
			continue
		}
		added := u.newField(old, f, u.marks.takeRenamed(&change, name))
		u.noteNewField(d, name)
		old.Content = append(old.Content, added...)
		change.gained = append(change.gained, added)
	}

	for _, f := range change.lost {
		what := f[0].Value
		if isMarked(f[1]) {
			what += ", which was marked as pii"
		} else if u.marks.hasMarks(typeOfField(f[1])) {
			what += ", which had fields that were marked as pii"
		}
		u.warn(f[0], "the schema no longer has %s; if the field was renamed, copy its settings "+
			"to the new field", what)
	}
	u.marks.note(old, change)
}

// newField returns the key and the value with which a struct gains a fresh field. former, which may
// be nil, is the existing field that the schema has renamed to it.
func (u *updater) newField(fields *yaml.Node, fresh, former []*yaml.Node) []*yaml.Node {
	added := []*yaml.Node{clone(fresh[0]), clone(fresh[1])}
	for child(fields, added[0].Value) != nil { // The team has given that name to another field.
		added[0].Value += "_2"
	}

	if former == nil {
		u.adoptType(typeOfField(added[1]))
	} else {
		u.warn(former[0], "the schema renames %s to %s", former[0].Value, added[0].Value)
		added[1] = u.mergeField(former[0], former[1], fresh[1])
		if child(added[1], "json_name") != nil {
			put(added[1], "json_name", nil)
		}
	}

	if name := jsonNameIn(u.fresh.root, fresh); name != jsonNameIn(u.old.root, added) {
		added[1] = longForm(added[1])
		put(added[1], "json_name", scalarNode(name))
	}
	return added
}

func (u *updater) noteNewField(d *declaration, jsonName string) {
	if f := d.field(jsonName); f != nil && !u.rehearses {
		u.noteNew(f.at)
	}
}

// field returns the field with a JSON name, or nil. d may be nil.
func (d *declaration) field(jsonName string) *field {
	for i := 0; d != nil && i < len(d.fields); i++ {
		if d.fields[i].jsonName == jsonName {
			return d.fields[i]
		}
	}
	return nil
}

// adoptType edits a fresh type so that it uses the catalogue's names. t may be nil.
func (u *updater) adoptType(t *yaml.Node) {
	if fields := inlineFields(t); fields != nil {
		u.adoptMembers(nil, fields)
	} else if name := elementOf(t); u.fresh.types[name] != nil {
		setElement(t, u.types.need(name))
	}
}

// adoptMembers is adoptType for the members of a named type or of an inline struct. The fields also
// get the JSON names that the catalogue's json.case would otherwise change.
func (u *updater) adoptMembers(declaration, inline *yaml.Node) {
	for _, member := range membersIn(declaration, inline) {
		u.adoptType(typeOfField(member[1]))
		if member[0] == nil {
			continue
		}
		if name := jsonNameIn(u.fresh.root, member); name != jsonNameIn(u.old.root, member) {
			*member[1] = *longForm(clone(member[1]))
			put(member[1], "json_name", scalarNode(name))
		}
	}
}

// mergeElements updates the named type or inline struct within an existing type. It reports false,
// and does nothing, unless the fresh type has a counterpart.
func (u *updater) mergeElements(old, fresh *yaml.Node) bool {
	was, is := elementOf(old), elementOf(fresh)
	freshFields := cmp.Or(inlineFields(fresh), child(u.fresh.types[is], "fields"))
	switch {
	case inlineFields(old) != nil && freshFields != nil:
		u.mergeFields(inlineFields(old), freshFields, u.declarations[is], u.fresh.types[is])
	case u.old.types[was] != nil && u.fresh.types[is] != nil:
		setElement(old, u.types.meet(was, is))
	default:
		return false
	}
	return true
}

const keptType = "%s keeps the type %s, although the schema gives %s"

// mergeField returns an existing field or variant with the type that the schema now gives it. It
// keeps a type that only the team can have chosen.
func (u *updater) mergeField(name, existing, imported *yaml.Node) *yaml.Node {
	old, fresh := longForm(existing), longForm(imported)
	was, is := describeField(old), describeField(fresh)
	if u.isFormerImport(was, is) {
		u.remind(name, keptType, name.Value, was, is)
		return existing
	}

	oldType, freshType := typeOfField(existing), typeOfField(imported)
	before := clone(oldType)
	keepsForm := formOf(old) == formOf(fresh) || u.isAlwaysSet(old, fresh)
	keepsElements := elementOf(oldType) == elementOf(freshType) && inlineFields(oldType) == nil &&
		u.old.types[elementOf(oldType)] == nil
	switch {
	case containersOf(formOf(old)) != containersOf(formOf(fresh)) && inlineFields(oldType) != nil:
	case u.mergeElements(oldType, freshType):
		keepsElements = true
	case keepsElements:
	case u.isRefined(old, fresh):
		keepsElements = true
		// Such a type is optional instead if the schema's default, such as "", is no value of it.
		hasDefault := child(fresh, "default") != nil
		keepsForm = keepsForm || hasDefault && formOf(old) == formOf(fresh)+"?"
	case u.isBeyondImport(oldType, freshType):
		u.remind(name, keptType, name.Value, was, is)
		return existing
	case child(old, "encode") != nil && child(fresh, "encode") == nil:
		u.warn(name, keptType, name.Value, was, is)
		return existing
	}

	if keepsElements && keepsForm && childText(old, "const") == childText(fresh, "const") {
		u.renewDefault(existing, fresh)
		if elementOf(before) != elementOf(oldType) {
			u.warn(name, "%s now has the type %s instead of %s, which stands for another schema",
				name.Value, elementOf(oldType), elementOf(before))
		}
		return existing
	}

	old = longForm(existing)
	u.retype(old, clone(fresh), keepsElements)
	u.warn(name, "the schema changes %s from %s to %s", name.Value, was, describeField(old))
	if !keepsElements {
		u.marks.noteRetyped(name, before, old)
	}
	if len(old.Content) == 2 && existing != old && child(old, "type") != nil {
		old.Content[1].LineComment = old.LineComment
		return old.Content[1] // The field keeps its short form.
	}
	return old
}

// describeField spells the type of a field in long form.
func describeField(field *yaml.Node) string {
	t := child(field, "type")
	if t == nil {
		return "a constant"
	}
	return strings.Replace(formOf(field), "T", cmp.Or(elementOf(t), "{…}"), 1)
}

// retype gives a field in long form the type of a fresh field, with or without its elements.
func (u *updater) retype(old, fresh *yaml.Node, keepsElements bool) {
	oldType, freshType := child(old, "type"), child(fresh, "type")
	keys := []string{"type", "optional", "nullable", "const", "default"}
	switch {
	case !keepsElements:
		u.adoptType(freshType)
		keys = append(keys, "encode")
	case inlineFields(oldType) != nil:
		form := formOf(fresh)
		put(old, "optional", trueIf(strings.HasSuffix(strings.TrimSuffix(form, "|null"), "?")))
		put(old, "nullable", trueIf(strings.HasSuffix(form, "|null")))
		return
	case u.fresh.types[elementOf(freshType)] == nil && elementOf(oldType) != elementOf(freshType):
		put(fresh, "default", nil) // The team's type may not allow the schema's default.
		fallthrough
	default:
		setElement(freshType, elementOf(oldType))
	}
	for _, key := range keys {
		put(old, key, child(fresh, key))
	}
}

func trueIf(condition bool) *yaml.Node {
	if !condition {
		return nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"}
}

// renewDefault replaces a default that the field's enum no longer has.
func (u *updater) renewDefault(old, fresh *yaml.Node) {
	values := child(u.fresh.types[elementOf(child(fresh, "type"))], "enum")
	was := child(old, "default")
	if values == nil || was == nil {
		return
	}
	isDefault := func(item *yaml.Node) bool { return enumValue(item).Value == was.Value }
	if !slices.ContainsFunc(values.Content, isDefault) {
		put(old, "default", clone(child(fresh, "default")))
	}
}

// isAlwaysSet reports whether a field differs only in that the service always sets it, although
// Protobuf would let the service omit it.
func (u *updater) isAlwaysSet(old, fresh *yaml.Node) bool {
	return u.isProtobuf && !u.External &&
		formOf(old)+"?" == strings.TrimSuffix(formOf(fresh), "|null")
}

var stringTypes = []string{"string", "uuid", "decimal", "timestamp", "date", "duration"}

// isRefined reports whether the team has given a field's elements a more exact type than the
// schema's built-in one, such as uuid for a string.
func (u *updater) isRefined(old, fresh *yaml.Node) bool {
	was, is := elementOf(child(old, "type")), elementOf(child(fresh, "type"))
	if named := u.old.types[was]; named != nil {
		isImported := u.origins[declarationKey{"types", was}] != "" || u.fresh.types[was] != nil
		if isImported {
			return false
		}
		was = scalarOf(named)
	}
	if named := u.fresh.types[is]; kindOf(named) == "type" {
		is = scalarOf(named)
	}

	isNumber := strings.Contains(is, "int") || is == "float64"
	switch encode := childText(old, "encode"); {
	case strings.HasPrefix(encode, "unix_"):
		return isNumber
	case encode == "string" && is == "string", encode == "zoneless" && is == "timestamp":
		return true
	case was == "integer":
		return isNumber
	}
	return was == is && was != "" || is == "string" && slices.Contains(stringTypes, was)
}

// scalarOf returns the built-in type of a named scalar, string or integer for an enum, or else "".
func scalarOf(named *yaml.Node) string {
	values := child(named, "enum")
	switch {
	case values == nil:
		return childText(named, "type")
	case enumValue(values.Content[0]).ShortTag() == "!!int":
		return "integer"
	}
	return "string"
}

// isBeyondImport reports whether an import cannot judge an existing type: either another catalogue
// declares that type, or it is declared here and the import has only raw JSON for it.
func (u *updater) isBeyondImport(old, fresh *yaml.Node) bool {
	isDeclared := u.old.types[elementOf(old)] != nil || inlineFields(old) != nil
	return strings.Contains(elementOf(old), ".") || isDeclared && elementOf(fresh) == rawJSON.text
}

// isFormerImport reports whether an earlier release has imported the type is as was. Replacing such
// a type would break the code that uses it.
func (u *updater) isFormerImport(was, is string) bool {
	// Releases up to 0.6 imported a google.protobuf.Value as json?, which has another Go type.
	return u.isProtobuf && was == "json?" && is == "json?|null" || u.standsForUnsigned(was, is)
}

var typeWord = regexp.MustCompile(`\w+`)

// standsForUnsigned reports whether an existing type differs from the schema's type only in how it
// holds unsigned integers. Releases up to 0.4 imported those as int64 or json, and advised decimal.
func (u *updater) standsForUnsigned(was, is string) bool {
	if strings.Contains(was, "json") {
		is = strings.TrimSuffix(is, "|null") // Raw JSON includes null.
		was, is = strings.ReplaceAll(was, "?", ""), strings.ReplaceAll(is, "?", "")
	}
	before, after := typeWord.FindAllString(was, -1), typeWord.FindAllString(is, -1)
	if was == is || typeWord.ReplaceAllString(was, "T") != typeWord.ReplaceAllString(is, "T") {
		return false
	}
	return slices.EqualFunc(before, after, func(old, fresh string) bool {
		scalar := cmp.Or(childText(u.old.types[old], "type"), old)
		named := u.fresh.types[fresh]
		definition := cmp.Or(childText(named, "type"), spelling(child(named, "union")), fresh)
		return old == fresh || strings.Contains(definition, "uint") &&
			(scalar == "int64" || scalar == "json" || scalar == "decimal")
	})
}
