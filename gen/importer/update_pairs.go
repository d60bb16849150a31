package importer

import (
	"cmp"
	"maps"
	"slices"

	"gopkg.in/yaml.v3"
)

// This file decides which type of the catalogue stands for each fresh type. An existing type and a
// fresh type form a pair if the same fields lead to both, whatever they are called.

type typePair struct{ old, fresh string }

// rehearsal is the typeAssignment of the first pass. It records the pairs.
type rehearsal struct {
	*updater
	pairs   []typePair
	users   map[typePair][]typePair // the pairs whose members lead to a pair; set for each pair
	changes map[typePair]bool       // the merge changes the existing type, at any depth
	needed  []string                // the fresh types of new fields
	isSeen  map[string]bool         // the same, as a set

	current              typePair // the pair that is being merged, or else the zero pair
	mergedPairs, adopted int      // how far complete has got in pairs and needed
}

func newRehearsal(u *updater) *rehearsal {
	return &rehearsal{updater: u, users: map[typePair][]typePair{}, changes: map[typePair]bool{},
		isSeen: map[string]bool{}}
}

func (r *rehearsal) meet(old, fresh string) string {
	p := typePair{old, fresh}
	if r.users[p] == nil {
		r.pairs = append(r.pairs, p)
	}
	r.users[p] = append(r.users[p], r.current)
	return old
}

func (r *rehearsal) need(fresh string) string {
	if !r.isSeen[fresh] {
		r.isSeen[fresh] = true
		r.needed = append(r.needed, fresh)
	}
	return fresh
}

// complete follows the members of the types that have been met or needed so far.
func (r *rehearsal) complete() {
	r.types = r
	for r.mergedPairs < len(r.pairs) || r.adopted < len(r.needed) {
		if r.mergedPairs == len(r.pairs) {
			r.current = typePair{}
			r.adoptMembers(clone(r.fresh.types[r.needed[r.adopted]]), nil)
			r.adopted++
			continue
		}

		r.current = r.pairs[r.mergedPairs]
		r.mergedPairs++
		old := r.old.types[r.current.old]
		if !r.spend(r.declarations[r.current.fresh].origin, 100) {
			return
		}
		merged := clone(old)
		r.mergeType(r.current.old, merged, r.current.fresh)
		r.changes[r.current] = spelling(merged) != spelling(old)
	}
	r.current = typePair{}

	changed := slices.DeleteFunc(slices.Clone(r.pairs),
		func(p typePair) bool { return !r.changes[p] })
	for i := 0; i < len(changed); i++ {
		for _, user := range r.users[changed[i]] {
			if !r.changes[user] {
				r.changes[user] = true
				changed = append(changed, user)
			}
		}
	}
}

// pairNeededTypes finds existing types for the fresh types that only new fields lead to. Using them
// keeps a shared message in one type, with its marks for personal data.
func (r *rehearsal) pairNeededTypes(isReached map[string]bool) {
	byOrigin, isPaired := map[string][]string{}, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(r.old.types)) {
		byOrigin[r.oldOrigin(name)] = append(byOrigin[r.oldOrigin(name)], name)
	}
	hasPair := map[string]bool{}
	counted := 0

	for i := 0; i < len(r.needed); i++ {
		for _, p := range r.pairs[counted:] {
			isPaired[p.old], hasPair[p.fresh] = true, true
		}
		counted = len(r.pairs)

		fresh := r.needed[i]
		d := r.declarations[fresh]
		if origin := r.originOf(d); isExact(origin) && byOrigin[origin] != nil && !hasPair[fresh] {
			r.meet(byOrigin[origin][0], fresh)
		} else if !hasPair[fresh] {
			// The types of releases up to 0.7 have no origin, so only their names are left.
			isFormer := func(old string) bool {
				return r.old.types[old] != nil && r.oldOrigin(old) == "" && !isPaired[old] &&
					(isReached[old] || r.isInSharedFile(d)) && r.isEqual(old, fresh)
			}
			if at := slices.IndexFunc(d.candidates, isFormer); at >= 0 {
				r.meet(d.candidates[at], fresh)
			}
		}
		if len(r.pairs) > counted {
			r.complete()
		}
	}
}

// isEqual reports whether a fresh type would leave an existing type as it is.
func (r *rehearsal) isEqual(old, fresh string) bool {
	trial := newRehearsal(r.updater)
	trial.meet(old, fresh)
	trial.complete()
	r.types = r
	return !trial.changes[typePair{old, fresh}]
}

func isExact(origin string) bool { return origin != "" && origin != severalFiles }

func (u *updater) oldOrigin(name string) string { return u.origins[declarationKey{"types", name}] }

// isInSharedFile reports whether a type comes from a file that has none of the import's messages.
func (u *updater) isInSharedFile(d *declaration) bool {
	return !d.isInSeveralFiles && !u.hasEvents[d.origin.doc]
}

// isNative reports whether an existing type seems to have been imported from a fresh type's schema.
func (u *updater) isNative(old, fresh string) bool {
	d := u.declarations[fresh]
	if origin := u.oldOrigin(old); isExact(origin) {
		return origin == u.originOf(d)
	}
	return old == fresh || slices.Contains(d.candidates, old)
}

// isSameSchema reports whether everything that uses an existing type uses the fresh type's schema.
// The type can then change even for the events that this import lacks.
func (u *updater) isSameSchema(old, fresh string) bool {
	d := u.declarations[fresh]
	if origin := u.oldOrigin(old); origin != "" {
		return isExact(origin) && origin == u.originOf(d)
	}
	if d.record == "" { // JSON Schemas of several files share a type if they are equal.
		return u.isInSharedFile(d)
	}

	// Each record has its own type, which is this record's unless it has another record's name.
	if u.isNative(old, fresh) {
		return true
	}
	for _, all := range u.definitions {
		if exported(all[0].short) == old {
			return false
		}
	}
	return true
}

// reachedTypes returns the existing types that the events of this import use, and those that other
// events use. The other versions of an event count as the event.
func (u *updater) reachedTypes() (inside, outside map[string]bool) {
	isUpdated := map[string]bool{}
	for _, e := range u.events {
		name, _ := splitVersion(e.name)
		isUpdated[name] = e.old != nil || isUpdated[name]
	}

	inside, outside = map[string]bool{}, map[string]bool{}
	enterAll := func(_, _ *yaml.Node) bool { return true }
	for _, e := range entriesOf(child(u.old.root, "events")) {
		reached := inside
		if name, _ := splitVersion(e[0].Value); !isUpdated[name] {
			reached = outside
		}
		u.old.walk(child(e[1], "payload"), reached, enterAll)
	}
	return inside, outside
}

// typeEditor is the typeAssignment of the second pass. It edits, copies and adds types.
type typeEditor struct {
	*updater
	nameOf    map[typePair]string   // the type that a pair's fields get
	homes     map[string]string     // the type that new fields get, by fresh type
	originals map[string]*yaml.Node // copies of the existing types from before the update
	isOutside map[string]bool       // other events use the existing type
	isOwner   map[typePair]bool     // the fresh type may edit the existing one

	pending []func()
	added   map[string]*yaml.Node
}

// newTypeEditor assigns the existing types to the pairs of a rehearsal.
func newTypeEditor(u *updater, r *rehearsal) *typeEditor {
	inside, outside := u.reachedTypes()
	r.complete()
	r.pairNeededTypes(inside)

	t := &typeEditor{
		updater: u, nameOf: map[typePair]string{}, homes: map[string]string{},
		originals: map[string]*yaml.Node{}, isOutside: outside, isOwner: map[typePair]bool{},
		added: map[string]*yaml.Node{},
	}
	u.names = u.existingNames()
	for _, e := range u.events {
		u.names.add(goNamesOfEvent(splitVersion(e.name))...)
	}

	t.assignOwners(r)
	return t
}

// assignOwners leaves each existing type to the fresh types that would not change it, or else to
// one that does. The other pairs get copies.
func (t *typeEditor) assignOwners(r *rehearsal) {
	merit := func(p typePair) int {
		return 2*oneIf(!r.changes[p]) + oneIf(t.isNative(p.old, p.fresh))
	}
	pairs := slices.Clone(r.pairs)
	slices.SortStableFunc(pairs, func(a, b typePair) int { return merit(b) - merit(a) })

	owners := map[string][]string{}
	for _, p := range pairs {
		home := t.homes[p.fresh]
		hasNativeHome := home != "" && t.isNative(home, p.fresh)
		isNative := t.isNative(p.old, p.fresh)
		// The field now has another message, which already has its type.
		isRetyped := hasNativeHome && !isNative && isExact(t.oldOrigin(p.old))
		servesOthers := t.isOutside[p.old] && !t.isSameSchema(p.old, p.fresh)
		if r.changes[p] && (owners[p.old] != nil || servesOthers || isRetyped) {
			t.originals[p.old] = t.cloneInPlace(t.old.types[p.old])
			continue
		}

		t.isOwner[p] = true
		owners[p.old] = append(owners[p.old], p.fresh)
		if home == "" || isNative && !hasNativeHome {
			t.homes[p.fresh] = p.old
		}
	}
	for old, all := range owners {
		t.recordOrigin(old, all)
	}
}

// cloneInPlace is clone, but the copy has the positions of the original, for warnings.
func (u *updater) cloneInPlace(n *yaml.Node) *yaml.Node {
	copied := *n
	copied.Content = nil
	u.files[&copied] = u.files[n]
	for _, inner := range n.Content {
		copied.Content = append(copied.Content, u.cloneInPlace(inner))
	}
	return &copied
}

// recordOrigin notes the origin of an existing type, which stands for some fresh types.
func (t *typeEditor) recordOrigin(old string, fresh []string) {
	origin := t.originOf(t.declarations[fresh[0]])
	isOther := func(name string) bool { return t.originOf(t.declarations[name]) != origin }
	hasOtherUsers := t.isOutside[old] && !t.isSameSchema(old, fresh[0])
	switch {
	case hasOtherUsers && t.oldOrigin(old) == "":
		return // The origin for the other events is unknown.
	case hasOtherUsers, slices.ContainsFunc(fresh, isOther):
		origin = severalFiles
	}
	t.comments[declarationKey{"types", old}] = origin

	// A stale origin would let a later update change the type for events that no longer use it.
	was := t.oldOrigin(old)
	isElsewhere := func(name string) bool {
		is := t.originOf(t.declarations[name])
		return isExact(was) && isExact(is) && is != was
	}
	t.hasStaleOrigin = t.hasStaleOrigin || slices.ContainsFunc(fresh, isElsewhere)
}

func (t *typeEditor) meet(old, fresh string) string {
	p := typePair{old, fresh}
	if t.nameOf[p] != "" {
		return t.nameOf[p]
	}

	name, declaration := old, t.old.types[old]
	if !t.isOwner[p] {
		// The schema's own type may lack the marks of this one, which a copy keeps.
		if t.homes[fresh] != "" && !t.marks.hasMarks(scalarNode(old)) {
			return t.need(fresh)
		}
		declaration = t.cloneInPlace(cmp.Or(t.originals[old], declaration))
		put(declaration, "previous_names", nil)
		name = t.add(fresh, declaration)
	}
	t.nameOf[p] = name
	t.pending = append(t.pending, func() { t.mergeType(name, declaration, fresh) })
	return name
}

func (t *typeEditor) need(fresh string) string {
	home := t.homes[fresh]
	if t.isOwner[typePair{home, fresh}] {
		return t.meet(home, fresh)
	}
	if home != "" {
		return home
	}

	declaration := clone(t.fresh.types[fresh])
	t.noteNewType(t.declarations[fresh])
	t.pending = append(t.pending, func() { t.adoptMembers(declaration, nil) })
	return t.add(fresh, declaration)
}

// add declares a fresh type under a name that the catalogue lacks, and returns that name.
func (t *typeEditor) add(fresh string, declaration *yaml.Node) string {
	d := t.declarations[fresh]
	name := t.freeName(d)
	t.added[name], t.old.types[name] = declaration, declaration
	delete(t.files, declaration) // A copy goes into the main file, like any new type.
	t.homes[fresh] = cmp.Or(t.homes[fresh], name)
	t.comments[declarationKey{"types", name}] = t.originOf(d)
	return name
}

// finish edits the types that the events have led to, and adds the new ones to the catalogue.
func (t *typeEditor) finish() {
	for i := 0; i < len(t.pending) && !t.failed; i++ { // Each edit may lead to other types.
		t.pending[i]()
	}
	t.insert("types", slices.Sorted(maps.Keys(t.old.types)), t.added)
}
