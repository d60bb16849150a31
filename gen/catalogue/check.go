package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// check resolves the names that a draft refers to, completes its Catalogue, and reports
// declarations that conflict.
func check(c *draft, list *diag.List) {
	k := &checker{
		protos: map[protoKey]*protoscan.Schema{}, protoFiles: protoscan.Cache{},
		jsonTexts: map[string]bool{},
		draft:     c, list: list, typesByName: map[string]*typeDraft{},
		draftOf: map[*Type]*typeDraft{}, eventsByName: map[string]*Event{},
		collisions: map[[2]diag.Pos]bool{}, spellings: c.Go.Initialisms,
	}

	k.addBodies()
	k.wrapVariants()
	k.nameObjects()
	k.indexNames()

	for _, step := range checks {
		step(k)
	}
	k.complete()
}

// checks run in this order, and each may rely on those before it. A step whose name starts with
// check only reports problems. The others also change the draft.
var checks = []func(*checker){
	(*checker).assignJSONNames,
	(*checker).resolveGoTypes,
	(*checker).resolveTypes,
	(*checker).dropUnusedImportedTypes,
	(*checker).resolveEnums,
	(*checker).resolveUnions,
	(*checker).resolveConstraints,
	(*checker).resolveValues,
	(*checker).resolveRestFields,
	(*checker).resolveUntaggedObjects,
	(*checker).copyPayloadFields,
	(*checker).checkRecursion,
	(*checker).checkUnionsHaveValues,
	(*checker).assignTopics,
	(*checker).checkVersionGaps,
	(*checker).resolveKeys,
	(*checker).assignWireFormats,
	(*checker).checkPropagatedHeaders,
	(*checker).resolveScope,
	(*checker).applyDefaultPolicies,
	(*checker).markCapturedEvents,
	(*checker).checkMigrationTool,
	(*checker).resolveSubscriptions,
	(*checker).checkConsumerRetention,
	(*checker).resolveJobs,
	(*checker).resolveSharedKeys,
	(*checker).resolveEndpoints,
	(*checker).resolveReconciliations,
	(*checker).markPersonalData,
	(*checker).assignReservedNames,
	(*checker).resolveFormerNames,
	(*checker).resolveAllSubjects,
	(*checker).checkFieldNames,
	(*checker).checkEventMethods,
	(*checker).checkJobMethods,
	(*checker).claimPackageNames,
	(*checker).checkFileNames,
	(*checker).checkUniqueJobs,
}

type checker struct {
	*draft
	spellings
	list         *diag.List
	typesByName  map[string]*typeDraft // without the types that are declared in place
	draftOf      map[*Type]*typeDraft
	jobsByName   map[string]*jobDraft
	eventsByName map[string]*Event    // by reference, such as payments:payment.settled@1
	typeNames    []string             // for suggestions: declared types, then scalars
	eventNames   []string             // for suggestions: own events, then imported ones
	collisions   map[[2]diag.Pos]bool // the pairs of names that were already reported
	protos       map[protoKey]*protoscan.Schema
	protoFiles   protoscan.Cache
	jsonTexts    map[string]bool // see isJSON
	searches     int             // the number of calls to nearest
}

// maxSearches limits how many unknown names get a suggestion. Each search compares the name with
// every candidate, which would take minutes for thousands of unknown names.
const maxSearches = 100

// nearest suggests the candidate that is closest to a misspelt name. It returns "" after
// maxSearches calls.
func (k *checker) nearest(s string, candidates []string) string {
	if k.searches++; k.searches > maxSearches {
		return ""
	}
	return diag.Nearest(s, candidates)
}

func (k *checker) add(d diag.Diagnostic) { k.list.Add(d) }

func (k *checker) indexNames() {
	for _, t := range slices.Concat(k.typeDrafts, k.importedTypes) {
		k.draftOf[t.Type] = t
		if t.place == "" && strings.Count(t.Name, ".") < 2 { // skip types of nested imports
			k.typesByName[t.Name] = t
			k.typeNames = append(k.typeNames, t.Name)
		}
	}
	for _, s := range Scalars {
		k.typeNames = append(k.typeNames, string(s))
	}
	for _, e := range k.eventDrafts {
		if e.valid {
			k.eventsByName[e.TypeName()] = e.Event
			k.eventNames = append(k.eventNames, e.TypeName())
		}
	}
	for _, i := range k.Imports {
		for _, name := range i.Offers {
			if strings.Contains(name, "@") {
				k.eventNames = append(k.eventNames, i.Name+":"+name)
			}
		}
		if i.Contract == nil {
			continue
		}
		for _, e := range i.Contract.Events {
			k.eventsByName[e.Reference()] = e
			if len(i.Offers) == 0 {
				k.eventNames = append(k.eventNames, e.Reference())
			}
		}
	}
}

// nameObjects names the types that are declared in place, and lists each after the declaration that
// contains it.
func (k *checker) nameObjects() {
	var all []*typeDraft
	root, declaredBy := "", ""
	var name func(owner string, valid bool, e *Event, fields []*fieldDraft)
	add := func(x *typeExpr, t Type, place string, valid bool) {
		object := x.innermost().object
		if object == nil {
			return
		}
		t.GoName, t.Owner, t.Fields = t.Name, declaredBy, object.Fields
		*object.Type, object.place, object.owner, object.valid = t, place, root, valid
		all = append(all, object)
		name(t.Name, valid, t.Event, object.fieldDrafts)
	}
	name = func(owner string, valid bool, e *Event, fields []*fieldDraft) {
		for _, f := range fields {
			add(f.expr, Type{Name: owner + f.GoName, Event: e, Pos: f.Pos}, f.Name,
				valid && f.valid)
		}
	}
	for _, t := range k.typeDrafts {
		all, root, declaredBy = append(all, t), t.GoName, t.Owner
		name(t.GoName, t.valid, nil, t.fieldDrafts)
		for i, x := range t.memberExprs {
			m := t.Union.Members[i]
			add(x, Type{Name: k.enumGoName(t.GoName, m.Value), Pos: m.Pos}, m.Value, t.valid)
		}
	}
	for _, e := range k.eventDrafts {
		root, declaredBy = e.GoName, ""
		name(e.GoName, e.valid, e.Event, e.fieldDrafts)
	}
	k.typeDrafts = all
}

// innermost returns the element type inside any lists and maps, or the zero value if x is nil.
func (x *typeExpr) innermost() typeExpr {
	if x == nil {
		return typeExpr{}
	}
	for x.elem != nil {
		x = x.elem
	}
	return *x
}

// complete copies the resolved parts of the drafts into the Catalogue.
func (k *checker) complete() {
	for _, t := range slices.Concat(k.typeDrafts, k.importedTypes) {
		t.Fields = fieldsOf(t.fieldDrafts)
		k.Types = append(k.Types, t.Type)
	}
	for _, e := range k.eventDrafts {
		e.Fields = fieldsOf(e.fieldDrafts)
		k.Events = append(k.Events, e.Event)
	}
	k.markCopyLifts()
	for _, c := range k.consumerDrafts {
		k.Consumers = append(k.Consumers, c.Consumer)
	}
}

func fieldsOf(drafts []*fieldDraft) []*Field {
	var fields []*Field
	for _, f := range drafts {
		fields = append(fields, f.Field)
	}
	return fields
}

// forEachField calls f for every field of every struct and payload.
func (k *checker) forEachField(f func(*fieldDraft)) {
	for _, t := range k.typeDrafts {
		for _, field := range t.fieldDrafts {
			f(field)
		}
	}
	for _, e := range k.eventDrafts {
		for _, field := range e.fieldDrafts {
			f(field)
		}
	}
}

// resolveTypes turns type expressions into references. It sets the expression of a field whose type
// is unknown to nil.
func (k *checker) resolveTypes() {
	k.forEachField(func(f *fieldDraft) {
		if f.expr == nil {
			return
		}
		if ref := k.resolve(f.expr); ref != nil {
			f.Type = *ref
		} else {
			f.expr = nil
		}
	})
}

func (k *checker) resolve(x *typeExpr) *Ref {
	ref := &Ref{Kind: x.kind, Optional: x.optional, Nullable: x.nullable}
	switch x.kind {
	case KindScalar:
		ref.Scalar = Scalar(x.name)
	case KindNamed:
		t, ok := x.object, x.object != nil
		if !ok {
			t, ok = k.typesByName[x.name]
		}
		if !ok {
			k.reportUnknownType(x)
			return nil
		}
		if t.isUndefined {
			return nil
		}
		ref.Named = t.Type
	default:
		if ref.Elem = k.resolve(x.elem); ref.Elem == nil {
			return nil
		}
		if x.elem.nullable {
			ref.Elem.Optional, ref.Elem.Nullable = true, false
			k.add(diag.New(diag.TypeSyntax, x.elem.pos, "a nullable element must be declared "+
				"optional").
				WithHelp("write %q", ref.Elem))
			return nil
		}
	}
	ref.Go = k.goTypeOf(ref)
	return ref
}

func (k *checker) reportUnknownType(x *typeExpr) {
	if strings.Contains(x.name, ".") {
		k.reportUnknownImportedType(word{x.name, x.pos})
		return
	}
	d := diag.New(diag.TypeUnknown, x.pos, "unknown type %q", x.name)
	near, other := k.nearest(x.name, k.typeNames), scalarCalled(x.name)
	switch qualified := k.qualifiedName(x.name); {
	case qualified != "":
		d = d.WithHelp("did you mean %q?", qualified)
	case other != "" && !strings.EqualFold(near, x.name):
		d = d.WithHelp("did you mean %q?", other)
	case near != "":
		d = d.WithHelp("did you mean %q?", near)
	default:
		d = d.WithHelp("declare it under types")
	}
	k.add(d)
}

// resolveEnums checks that the values of every enum differ, and names their constants.
func (k *checker) resolveEnums() {
	for _, t := range k.typeDrafts {
		if t.Enum == nil {
			continue
		}
		first := map[string]diag.Pos{}
		for i := range t.Enum.Values {
			v := &t.Enum.Values[i]
			switch pos, twice := first[v.Value]; {
			case twice:
				k.add(diag.New(diag.EnumDuplicate, v.Pos, "%q appears twice in %s", v.Value,
					t.Name).
					WithHelp("remove it").WithRelated(pos, "first declared here"))
			case v.GoName != "":
			case !enumPattern.MatchString(v.Value) || len(v.Value) > maxName:
				k.add(diag.New(diag.EnumValue, v.Pos, "cannot derive a constant name from %q",
					v.Value).
					WithHelp("give it a name: {Other: %s}", enumText(t.Enum, v.Value)))
			default:
				v.GoName = k.enumGoName(t.GoName, v.Value)
			}
			if _, ok := first[v.Value]; !ok {
				first[v.Value] = v.Pos
			}
		}
	}
}

// enumText returns a value of an enum as the catalogue writes it.
func enumText(e *Enum, value string) string {
	if e.Integer {
		return value
	}
	return quoted(value)
}

// assignTopics sets the topic of every event.
func (k *checker) assignTopics() {
	for _, e := range k.eventDrafts {
		switch {
		case e.topicWord.isSet():
			e.Topic = e.topicWord.text
			checkTopic(e.topicWord, e.External, k.add)
		case k.defaultTopic != "":
			e.Topic = k.defaultTopic
		case e.valid:
			k.add(diag.New(diag.EventTopic, e.Pos, "%s has no topic", e.TypeName()).
				WithHelp("add topic: to it, or to defaults"))
		}
	}
}

// applyDefaultPolicies fills in each event's ordering and retry settings from the catalogue's
// defaults.
func (k *checker) applyDefaultPolicies() {
	for _, e := range k.eventDrafts {
		if e.Retry.MaxAttempts == 0 {
			e.Retry.MaxAttempts = k.defaultRetry.MaxAttempts
		}
		if e.Retry.MaxDelay == 0 {
			e.Retry.MinDelay, e.Retry.MaxDelay = k.defaultRetry.MinDelay, k.defaultRetry.MaxDelay
		}
		switch {
		case e.Ordering == "" && e.keyWord.isSet():
			e.Ordering = OrderingStrict
		case e.Ordering == "":
			e.Ordering = OrderingNone
		case e.Ordering != OrderingNone && !e.keyWord.isSet():
			k.add(diag.New(diag.EventOrdering, e.orderingWord.pos,
				"ordering requires a key").
				WithHelp("add key: to %s, or remove the ordering", e.TypeName()))
		}
	}
}

// checkMigrationTool reports a migration format whose tool does not support the database engine.
func (k *checker) checkMigrationTool() {
	if e := k.Database.Engine; k.Migrations.Format == tern && (e == "sqlite" || e == "mysql") {
		k.add(diag.New(diag.ValueUnknown, k.Migrations.Pos, "tern supports only PostgreSQL").
			WithHelp("choose another format"))
	}
}

// checkVersionGaps reports gaps between the versions of an event. Versions need not begin at 1,
// because old ones are removed. The copy of an import may have gaps, because it has only the
// versions that are handled here.
func (k *checker) checkVersionGaps() {
	if k.isCopy {
		return
	}
	latest := map[string]*eventDraft{}
	sorted := slices.Clone(k.eventDrafts)
	slices.SortStableFunc(sorted, func(a, b *eventDraft) int { return a.Version - b.Version })
	for _, e := range sorted {
		if !e.valid {
			continue
		}
		before := latest[e.Name]
		if before != nil && e.Version > before.Version+1 {
			k.add(diag.New(diag.EventVersionNoSkip, e.Pos, "version %d of %s follows version %d",
				e.Version, e.Name, before.Version).
				WithHelp("call it %s", typeName(e.Name, before.Version+1)).
				WithRelated(before.Pos, "version %d", before.Version))
		}
		latest[e.Name] = e
	}
}
