package importer

import (
	"cmp"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// mergeType updates the declaration of an existing type, which is called name, from a fresh type.
func (u *updater) mergeType(name string, old *yaml.Node, freshName string) {
	fresh := u.fresh.types[freshName]
	kind := kindOf(fresh)
	was, is := child(old, kind), child(fresh, kind)
	switch {
	case was == nil || was.Kind != is.Kind:
		u.replaceType(name, old, freshName)
	case kind == "fields":
		u.mergeFields(was, is, u.declarations[freshName], fresh)
	case kind == "enum":
		u.mergeEnum(name, was, is)
	case kind == "union" && is.Kind == yaml.MappingNode:
		u.mergeTagged(name, was, is)
	case kind == "union":
		u.mergeUntagged(name, was, is)
	case was.Value == is.Value, is.Value == "string" && slices.Contains(stringTypes, was.Value):
	case u.standsForUnsigned(was.Value, is.Value):
		u.remind(old, keptType, name, was.Value, is.Value)
	default:
		u.warn(old, "the schema changes %s from %s to %s", name, was.Value, is.Value)
		put(old, kind, clone(is))
	}
	u.addReserved(old, fresh)
}

// replaceType gives an existing type the definition of a fresh type of another kind.
func (u *updater) replaceType(name string, old *yaml.Node, freshName string) {
	u.warn(old, "the schema replaces the %s of %s", kindOf(old), name)
	former := membersIn(old, nil)
	fresh := clone(u.fresh.types[freshName])
	u.adoptMembers(fresh, nil)

	for _, key := range []string{"doc", "deprecated", "previous_names"} {
		if kept := child(old, key); kept != nil {
			put(fresh, key, kept)
		}
	}
	old.Content = fresh.Content
	u.marks.noteReplaced(old, former, membersIn(old, nil))
	if !u.rehearses {
		u.noteNewType(u.declarations[freshName])
	}
}

// mergeEnum updates the values of an enum. Those that remain keep the names of their constants.
func (u *updater) mergeEnum(name string, old, fresh *yaml.Node) {
	identify := func(item *yaml.Node) string {
		return enumValue(item).ShortTag() + enumValue(item).Value
	}
	isMissing := map[string]bool{}
	for _, item := range fresh.Content {
		isMissing[identify(item)] = true
	}

	var merged []*yaml.Node
	constants := newNames()
	for _, item := range old.Content {
		if !isMissing[identify(item)] {
			u.warn(item, "the schema no longer has the value %s of %s", enumValue(item).Value, name)
			continue
		}
		delete(isMissing, identify(item))
		constants.add(constantOf(item))
		merged = append(merged, item)
	}

	for _, item := range fresh.Content {
		if !isMissing[identify(item)] {
			continue
		}
		added := clone(item)
		if constant := constants.claim(constantOf(item)); constant != constantOf(item) {
			added = &yaml.Node{Kind: yaml.MappingNode}
			put(added, constant, clone(enumValue(item)))
		}
		merged = append(merged, added)
	}
	old.Content = merged
}

// enumValue returns the value of an enum's item, which has the form "value" or "Name: value".
func enumValue(item *yaml.Node) *yaml.Node {
	if len(item.Content) == 2 {
		return item.Content[1]
	}
	return item
}

// constantOf returns the name of an item's constant, without the name of its type.
func constantOf(item *yaml.Node) string {
	if len(item.Content) == 2 {
		return item.Content[0].Value
	}
	return catalogue.ConstantName(item.Value)
}

// mergeTagged updates a tagged union, whose variants are matched by their tags.
func (u *updater) mergeTagged(name string, old, fresh *yaml.Node) {
	if tag := child(fresh, "tag"); tag.Value != childText(old, "tag") {
		u.warn(old, "the schema changes the tag of %s to %s", name, tag.Value)
		put(old, "tag", clone(tag))
	}

	variants, unmatched := child(old, "of"), indexOf(child(fresh, "of"))
	var merged []*yaml.Node
	var lost, gained [][]*yaml.Node
	for _, v := range entriesOf(variants) {
		is := unmatched[v[0].Value]
		if is != nil && (u.mergeElements(v[1], is) || u.keepsVariant(v[1], is)) {
			delete(unmatched, v[0].Value)
			merged = append(merged, v...)
			continue
		}
		u.warn(v[0], "the schema removes or replaces the variant %s of %s", v[0].Value, name)
		lost = append(lost, []*yaml.Node{nil, asField(v[1])})
	}
	for _, v := range entriesOf(child(fresh, "of")) {
		if unmatched[v[0].Value] != nil {
			added := clone(v[1])
			u.adoptType(added)
			merged = append(merged, clone(v[0]), added)
			gained = append(gained, []*yaml.Node{nil, asField(added)})
		}
	}
	variants.Content = merged
	u.marks.noteReplaced(old, lost, gained)
}

// keepsVariant reports whether a variant of a tagged union stays although its types do not pair.
func (u *updater) keepsVariant(old, fresh *yaml.Node) bool {
	return u.isBeyondImport(old, fresh) || spelling(old) == spelling(fresh)
}

// mergeUntagged updates an untagged union. Its variants have no names, so each existing variant is
// matched with the fresh one that is most like it.
func (u *updater) mergeUntagged(name string, old, fresh *yaml.Node) {
	type variantPair struct {
		old, fresh *yaml.Node
		likeness   int
	}
	var pairs []variantPair
	for _, was := range old.Content {
		for _, is := range fresh.Content {
			if likeness := u.likeness(longForm(was), longForm(is)); likeness > 0 {
				pairs = append(pairs, variantPair{was, is, likeness})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b variantPair) int { return b.likeness - a.likeness })
	partner := map[*yaml.Node]*yaml.Node{}
	for _, p := range pairs {
		if partner[p.old] == nil && partner[p.fresh] == nil {
			partner[p.old], partner[p.fresh] = p.fresh, p.old
		}
	}

	var merged []*yaml.Node
	var lost, gained [][]*yaml.Node
	for _, was := range old.Content {
		label := *was
		label.Value = "a variant of " + name
		u.files[&label] = u.files[was]
		if partner[was] != nil {
			merged = append(merged, u.mergeField(&label, was, partner[was]))
			continue
		}
		u.warn(was, "the schema no longer has the variant %s of %s", describeField(longForm(was)),
			name)
		lost = append(lost, []*yaml.Node{nil, was})
	}
	for _, is := range fresh.Content {
		if partner[is] == nil {
			added := clone(is)
			u.adoptType(typeOfField(added))
			merged = append(merged, added)
			gained = append(gained, []*yaml.Node{nil, added})
		}
	}
	old.Content = merged
	u.marks.noteReplaced(old, lost, gained)
}

// likeness compares two variants in long form. It is 0 if they cannot be the same variant.
func (u *updater) likeness(old, fresh *yaml.Node) int {
	was, is := child(old, "type"), child(fresh, "type")
	oldNamed, freshNamed := u.old.types[elementOf(was)], u.fresh.types[elementOf(is)]
	if containersOf(formOf(old)) != containersOf(formOf(fresh)) {
		return 0
	}

	oldFields, freshFields := u.old.fieldNames(was), u.fresh.fieldNames(is)
	switch {
	case oldFields != nil && freshFields != nil:
		common := 0
		for _, name := range oldFields {
			common += oneIf(slices.Contains(freshFields, name))
		}
		// Fields count more than the name, which an import gives by position among namesakes.
		share := 2000 * common / (len(oldFields) + len(freshFields))
		return 2*share + oneIf(oldNamed != nil && u.isNative(elementOf(was), elementOf(is)))
	case oldNamed != nil && kindOf(oldNamed) == kindOf(freshNamed):
		isNative := u.isNative(elementOf(was), elementOf(is))
		return oneIf(scalarOf(oldNamed) == scalarOf(freshNamed)) + oneIf(isNative)
	case oldNamed == nil && elementOf(was) == elementOf(is):
		return 2
	}
	isKept := u.isRefined(old, fresh) || u.isBeyondImport(was, is) ||
		u.isFormerImport(describeField(old), describeField(fresh))
	scalars := cmp.Or(scalarOf(oldNamed), elementOf(was)) ==
		cmp.Or(scalarOf(freshNamed), elementOf(is))
	return oneIf(isKept || scalars)
}
