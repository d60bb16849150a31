package catalogue

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

const subjectHelp = "the field or dotted path with a person's id, or a list of such fields"

func (d *decoder) subjects(p source.Pair) []word {
	if p.Value.Kind == source.List {
		return d.texts(p)
	}
	return []word{wordOf(p.Value)}
}

// subjectOwner is a version of an event or job. first and all point to its Subject and Subjects.
type subjectOwner struct {
	name    string
	version int
	words   []word
	fields  []*fieldDraft
	first   *[]*Field
	all     *[][]*Field
}

// add records a subject, unless path is nil or is recorded already.
func (o subjectOwner) add(path []*Field) {
	same := func(other []*Field) bool { return slices.Equal(path, other) }
	if path != nil && !slices.ContainsFunc(*o.all, same) {
		*o.all = append(*o.all, path)
		*o.first = (*o.all)[0]
	}
}

// resolveAllSubjects resolves the subjects of events and jobs.
func (k *checker) resolveAllSubjects() {
	var events, jobs []subjectOwner
	for _, e := range k.eventDrafts {
		if e.valid {
			events = append(events, subjectOwner{
				e.Name, e.Version, e.subjectWords, e.fieldDrafts, &e.Subject, &e.Subjects,
			})
		}
	}
	for _, j := range k.jobDrafts {
		if j.valid {
			jobs = append(jobs, subjectOwner{
				j.Name, j.Version, j.subjectWords, j.args.fieldDrafts, &j.Subject, &j.Subjects,
			})
		}
	}
	k.resolveSubjects(events)
	k.resolveSubjects(jobs)
}

// resolveSubjects resolves the declared subjects. A version that declares none inherits the
// subjects of the latest version that does, except those for which it has no matching field.
func (k *checker) resolveSubjects(owners []subjectOwner) {
	latest := map[string]subjectOwner{}
	for _, o := range owners {
		for _, w := range o.words {
			o.add(k.subjectPath(o, w))
		}
		if *o.first != nil && o.version > latest[o.name].version {
			latest[o.name] = o
		}
	}
	for _, o := range owners {
		if from, ok := latest[o.name]; ok && len(o.words) == 0 {
			for _, path := range *from.all {
				o.add(k.inheritedSubject(o.fields, path))
			}
		}
	}
}

// subjectPath returns the fields that lead to a declared subject, or reports why there are none.
func (k *checker) subjectPath(o subjectOwner, w word) (path []*Field) {
	fields, owner := o.fields, typeName(o.name, o.version)
	steps := strings.Split(w.text, ".")
	for i, name := range steps {
		f := findField(fields, name)
		if f == nil {
			k.reportUnknownKeyField(reference{word: w, what: "subject"}, name, owner, fields)
			return nil
		}
		if f.expr == nil {
			return nil
		}
		if problem, help := subjectProblem(f.Field, i == len(steps)-1); problem != "" {
			k.add(diag.New(diag.SubjectField, w.pos, "%s cannot be the subject: %s %s",
				quoted(w.text), f.Name, problem).
				WithHelp("%s", help).WithRelated(f.Pos, "field %s", f.Name))
			return nil
		}
		path = append(path, f.Field)
		if named := withoutLists(f.Type).Named; named != nil {
			fields, owner = k.draftOf[named].fieldDrafts, "type "+named.Name
		}
	}
	return path
}

// withoutLists returns the type of a list's elements, each of which can name a person. It returns
// other types unchanged.
func withoutLists(t Ref) Ref {
	for t.Kind == KindList && t.Elem != nil {
		t = *t.Elem
	}
	return t
}

// subjectProblem checks a field on the way to a subject. Unlike a key, a subject may be optional.
func subjectProblem(f *Field, last bool) (problem, help string) {
	t := withoutLists(f.Type)
	isStruct := t.Kind == KindNamed && t.Named.IsStruct()
	switch {
	case f.PII:
		return "is personal data, and the audit log records the subject",
			"choose an id, and mark only the personal fields as pii"
	case f.Const != nil || f.Default != nil:
		return "has a constant or default value", "choose a field that identifies one person"
	case last && t.Base() != String && t.Base() != UUID && !t.Base().IsInteger():
		return "is of type " + f.Type.String(), "choose a string, a uuid or an integer"
	case !last && !isStruct:
		return "is of type " + f.Type.String() + " and has no fields", "use a path through structs"
	}
	return "", ""
}

// inheritedSubject returns the counterpart of another version's subject in fields, or nil.
func (k *checker) inheritedSubject(fields []*fieldDraft, other []*Field) (path []*Field) {
	for i, step := range other {
		renamed := slices.IndexFunc(fields, func(f *fieldDraft) bool {
			return slices.Contains(step.PreviousNames, f.Name) ||
				slices.Contains(f.PreviousNames, step.Name)
		})
		f := findField(fields, step.Name)
		if renamed >= 0 {
			f = cmp.Or(f, fields[renamed])
		}
		if f == nil || f.expr == nil {
			return nil
		}
		if problem, _ := subjectProblem(f.Field, i == len(other)-1); problem != "" {
			return nil
		}
		path = append(path, f.Field)
		if named := withoutLists(f.Type).Named; named != nil {
			fields = k.draftOf[named].fieldDrafts
		}
	}
	return path
}

// lintMissingSubjects reports personal data that erase cannot attribute to a person.
func (l *linter) lintMissingSubjects() {
	warn := func(pos diag.Pos, name string) {
		l.list.Add(diag.New(diag.LintSubject, pos,
			"%s has personal data but no subject, so it cannot be erased for one person", name).
			WithHelp("name the field with the person's id, such as subject: customer_id"))
	}
	for _, e := range l.Events {
		if e.Personal && e.Subject == nil {
			warn(e.Pos, e.TypeName())
		}
	}
	for _, j := range l.Jobs {
		if j.Personal() && j.Subject == nil {
			warn(j.Pos, j.TypeName())
		}
	}
}

// Personal reports whether the job's arguments or result can hold personal data.
func (j *Job) Personal() bool {
	return slices.ContainsFunc(slices.Concat(j.Args, j.Result), func(f *Field) bool {
		t := innermost(f.Type).Named
		return f.PII || t != nil && t.Personal
	})
}

// AllEvents returns the catalogue's events, followed by those that it imports.
func (c *Catalogue) AllEvents() []*Event {
	all := slices.Clone(c.Events)
	for _, i := range c.Imports {
		if i.Contract != nil {
			all = append(all, i.Contract.Events...)
		}
	}
	return all
}

func (c *Catalogue) hasSubjects() bool {
	return slices.ContainsFunc(c.AllEvents(), func(e *Event) bool { return e.Subject != nil }) ||
		slices.ContainsFunc(c.Jobs, func(j *Job) bool { return j.Subject != nil })
}

// withSubject adds the key subject to an event's YAML if the event inherits its subjects. A copy
// needs the key, because it may lack the version that declares them.
func (c *Catalogue) withSubject(name string, event *source.Node) *source.Node {
	i := slices.IndexFunc(c.Events, func(e *Event) bool { return e.TypeName() == name })
	if i >= 0 && c.Events[i].Subject != nil && event.Get("subject") == nil {
		value := &source.Node{Kind: source.List}
		for _, path := range c.Events[i].Subjects {
			item := &source.Node{Kind: source.Scalar, Text: DottedPath(path)}
			value.Items = append(value.Items, item)
		}
		if len(value.Items) == 1 {
			value = value.Items[0]
		}
		event.Pairs = append(event.Pairs, source.Pair{
			Key:   &source.Node{Kind: source.Scalar, Text: "subject"},
			Value: value,
		})
	}
	return event
}

// DottedPath returns a path of fields as the catalogue writes it.
func DottedPath(path []*Field) string {
	names := make([]string, len(path))
	for i, f := range path {
		names[i] = f.Name
	}
	return strings.Join(names, ".")
}
