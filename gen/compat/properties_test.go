package compat_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// models draws models of events that use a few types, of which any two have much in common.
func models(t *rapid.T, label string) lock.Model {
	m := lock.Model{
		Service: "shop/orders", Types: map[string]lock.Type{}, Events: map[string]lock.Event{},
	}
	for _, name := range []string{"A", "B"} {
		m.Types[name] = lock.Type{GoName: name, Fields: drawFields(t, label+name)}
	}
	values := map[string]string{}
	for _, v := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"x", "y", "z"}), 1, 3,
		rapid.ID[string]).Draw(t, label+"values") {
		values[v] = "E" + v
	}
	m.Types["E"] = lock.Type{GoName: "E", Values: values, Open: rapid.Bool().Draw(t, label+"open")}
	m.Events["a.done@1"] = lock.Event{GoName: "ADoneV1", Topic: "t", Fields: map[string]lock.Field{
		"a": {Type: "A", JSONName: "a", GoName: "A"}, "b": {Type: "B?", JSONName: "b", GoName: "B"},
		"e": {Type: "[E]", JSONName: "e", GoName: "E"},
	}}
	return m
}

func drawFields(t *rapid.T, label string) map[string]lock.Field {
	types := []string{"A?", "E", "{string: E}", "[string?]", "json"}
	for _, s := range catalogue.Scalars {
		types = append(types, string(s), string(s)+"?", "["+string(s)+"]")
	}
	fields := map[string]lock.Field{}
	for _, name := range []string{"one", "two", "three"}[:rapid.IntRange(1, 3).Draw(t, label)] {
		f := lock.Field{Type: rapid.SampledFrom(types).Draw(t, label+name), JSONName: name,
			GoName: strings.ToUpper(name)}
		if n := rapid.IntRange(0, 3).Draw(t, label+name+"limit"); n > 0 {
			f.Constraints = &lock.Constraints{MaxItems: &n}
		}
		fields[name] = f
	}
	return fields
}

func TestNothingHasChangedBetweenTwoEqualCatalogues(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := models(t, "")
		if changes := compat.Compare(m, m); len(changes) > 0 {
			t.Errorf("got %+v", changes)
		}
	})
}

// What old readers cannot read after a change, new readers cannot read after its reverse.
func TestTheReverseOfAChangeBreaksTheOthers(t *testing.T) {
	t.Parallel()
	broken := func(old, next lock.Model) map[string]compat.Breaks {
		found := map[string]compat.Breaks{}
		for _, c := range compat.Compare(old, next) {
			found[c.Subject] |= c.Breaks & (compat.OldReaders | compat.NewReaders)
		}
		for subject, whom := range found {
			if whom == 0 {
				delete(found, subject)
			}
		}
		return found
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := models(t, "old"), models(t, "new")
		there, back := broken(a, b), broken(b, a)
		for subject, whom := range back {
			back[subject] = whom>>1&compat.OldReaders | whom<<1&compat.NewReaders
		}
		if !reflect.DeepEqual(there, back) {
			t.Errorf("got %v there, and %v back with the readers swapped", there, back)
		}
	})
}

// An attribute that the model gets and that no rule compares would change without a word.
func TestEveryAttributeOfTheModelIsCompared(t *testing.T) {
	t.Parallel()
	base := func() lock.Model {
		return lock.Model{
			Types: map[string]lock.Type{
				"T": {GoName: "T", Fields: map[string]lock.Field{"f": {Type: "string"}}},
				"E": {GoName: "E", Values: map[string]string{"x": "X"}},
			},
			Events: map[string]lock.Event{"a.done@1": {
				Key: "f", Ordering: "strict",
				Fields: map[string]lock.Field{
					"f": {Type: "T"}, "e": {Type: "E"},
					"a": {Type: "string"}, "b": {Type: "string"}, "c": {Type: "string"},
				},
			}},
			Consumers: map[string]lock.Consumer{"c": {}},
			Queues:    map[string]lock.Queue{"q": {}},
			Jobs:      map[string]lock.Job{"a.do@1": {UniqueWhile: "pending"}},
			Endpoints: map[string]lock.Endpoint{"a.make": {Route: "POST /a"}},
		}
	}
	checkAttributes(t, "field", base, func(m *lock.Model, edit func(*lock.Field)) {
		editEntry(m.Types["T"].Fields, "f", edit)
	})
	checkAttributes(t, "type", base, func(m *lock.Model, edit func(*lock.Type)) {
		editEntry(m.Types, "E", edit)
	})
	checkAttributes(t, "event", base, func(m *lock.Model, edit func(*lock.Event)) {
		editEntry(m.Events, "a.done@1", edit)
	})
	checkAttributes(t, "consumer", base, func(m *lock.Model, edit func(*lock.Consumer)) {
		editEntry(m.Consumers, "c", edit)
	})
	checkAttributes(t, "queue", base, func(m *lock.Model, edit func(*lock.Queue)) {
		editEntry(m.Queues, "q", edit)
	})
	checkAttributes(t, "job", base, func(m *lock.Model, edit func(*lock.Job)) {
		editEntry(m.Jobs, "a.do@1", edit)
	})
	checkAttributes(t, "endpoint", base, func(m *lock.Model, edit func(*lock.Endpoint)) {
		editEntry(m.Endpoints, "a.make", edit)
	})
	checkAttributes(t, "relay", base,
		func(m *lock.Model, edit func(*lock.Relay)) { edit(&m.Relay) })
	checkAttributes(t, "database", base,
		func(m *lock.Model, edit func(*lock.Database)) { edit(&m.Database) })
	checkAttributes(t, "go", base, func(m *lock.Model, edit func(*lock.Go)) { edit(&m.Go) })
}

func editEntry[T any](entries map[string]T, key string, edit func(*T)) {
	entry := entries[key]
	edit(&entry)
	entries[key] = entry
}

// checkAttributes changes each attribute of a part of the model. If the attribute is a list or a
// map, it also changes only the last of two elements. testdata/edits/deep.txt does so for paths.
func checkAttributes[T any](
	t *testing.T, part string, base func() lock.Model, apply func(*lock.Model, func(*T)),
) {
	for i, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if slices.Contains(notCompared, part+"."+field.Name) {
			continue
		}
		with := func(set func(reflect.Value)) lock.Model {
			m := base()
			apply(&m, func(of *T) { set(reflect.ValueOf(of).Elem().Field(i)) })
			return m
		}

		if len(compat.Compare(base(), with(change))) == 0 {
			t.Errorf("nothing is said if %s.%s changes", part, field.Name)
		}
		if kind := field.Type.Kind(); kind != reflect.Slice && kind != reflect.Map {
			continue
		}
		old, next := with(setTwo("b")), with(setTwo("c"))
		if len(compat.Compare(old, next)) <= len(compat.Compare(old, old)) {
			t.Errorf("nothing is said if the last element of %s.%s changes", part, field.Name)
		}
	}
}

// setTwo returns a function that gives a list or a map two elements, of which the first is fixed.
func setTwo(last string) func(reflect.Value) {
	return func(v reflect.Value) {
		v.SetZero()
		if v.Kind() == reflect.Map {
			v.Set(reflect.MakeMap(v.Type()))
		}
		for i, text := range []string{"a", last} {
			element := reflect.New(v.Type().Elem()).Elem()
			first := element
			if element.Kind() == reflect.Struct {
				first = element.Field(0)
			}
			if first.Kind() == reflect.String {
				first.SetString(text)
			} else {
				first.SetInt(int64(text[0]))
			}

			if v.Kind() == reflect.Map {
				v.SetMapIndex(reflect.ValueOf(fmt.Sprint("key", i)), element)
			} else {
				v.Set(reflect.Append(v, element))
			}
		}
	}
}

// notCompared are attributes that follow from a name, what an enum does not have, and the Go type
// of what no field has.
var notCompared = []string{
	"consumer.Retiring",    // The comparison of the import reports a deprecation.
	"event.RemovedMembers", // It follows from the definitions.
	"type.GoName", "consumer.GoName", "job.GoName", "endpoint.GoName",
	"type.Fields", "type.Union", "go.Types",
}

// change gives an attribute another value.
func change(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("24h")
	case reflect.Int, reflect.Int32:
		v.SetInt(7)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		change(v.Index(0))
	case reflect.Map:
		if v.Len() > 0 {
			v.SetZero()
			return
		}
		v.Set(reflect.MakeMap(v.Type()))
		value := reflect.New(v.Type().Elem()).Elem()
		change(value)
		v.SetMapIndex(reflect.ValueOf("b"), value)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		change(v.Elem())
	case reflect.Struct:
		change(v.Field(0))
	default:
		panic(fmt.Sprintf("this test does not know how to change a %s", v.Type()))
	}
}

func BenchmarkCompare(b *testing.B) {
	old, next := large(0), large(1)
	for name, c := range map[string]struct {
		old, next lock.Model
		changes   int
	}{
		"changed": {old, next, 4000}, "added": {lock.Model{}, next, 4000},
		"removed": {old, lock.Model{}, 4000},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if n := len(compat.Compare(c.old, c.next)); n != c.changes {
					b.Fatalf("got %d changes, want %d", n, c.changes)
				}
			}
		})
	}
}

// large returns a model of 2,000 events and as many types, of which each release has others.
func large(release int) lock.Model {
	m := lock.Model{Types: map[string]lock.Type{}, Events: map[string]lock.Event{}}
	for i := range 2000 {
		fields := map[string]lock.Field{}
		for j := range 8 {
			name := fmt.Sprintf("field_%d", j)
			fields[name] = lock.Field{Type: "string", JSONName: name, GoName: name}
		}
		added := fmt.Sprintf("release_%d", release)
		fields[added] = lock.Field{Type: "string?", JSONName: added, GoName: "Release"}
		part := fmt.Sprintf("Part%d", i)
		m.Types[part] = lock.Type{GoName: part, Fields: fields}
		m.Events[fmt.Sprintf("thing.changed_%d@1", i)] = lock.Event{Topic: "t",
			Fields: map[string]lock.Field{
				"part": {Type: part, JSONName: "part", GoName: "Part"},
				added:  {Type: "string?", JSONName: added, GoName: "Release"},
			}}
	}
	return m
}
