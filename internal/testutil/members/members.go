// Package members lists the entry points, results or filters that the code declares, so that a
// table of test cases can be compared with that list. The test then fails when the code gains a
// member that has no case.
package members

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
)

// Cover fails the test unless each declared member has either a case in the table or a reason in
// exempt. It also fails for an entry that names no member, so a table cannot outlive a rename.
func Cover[Case any](t testing.TB, declared []string, table map[string]Case,
	exempt map[string]string) {
	t.Helper()
	if err := compare(declared, slices.Sorted(maps.Keys(table)), exempt); err != nil {
		t.Error(err)
	}
}

func compare(declared, tested []string, exempt map[string]string) error {
	if len(declared) == 0 {
		return errors.New("no member was found in the code")
	}

	var problems []error
	for _, name := range declared {
		hasCase, hasReason := slices.Contains(tested, name), exempt[name] != ""
		switch {
		case hasCase && hasReason:
			problems = append(problems, fmt.Errorf("%s has a case, so it needs no exemption", name))
		case !hasCase && !hasReason:
			problems = append(problems,
				fmt.Errorf("%s has no case; add one, or exempt it with a reason", name))
		}
	}

	for _, name := range slices.Concat(tested, slices.Sorted(maps.Keys(exempt))) {
		if !slices.Contains(declared, name) {
			problems = append(problems, fmt.Errorf("the code does not declare %s", name))
		}
	}
	return errors.Join(problems...)
}

// Fields returns the names of a struct's exported fields. The fields of an embedded struct stand in
// its place.
func Fields[T any]() (names []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if field.IsExported() && !field.Anonymous {
			names = append(names, field.Name)
		}
	}
	return names
}

// Methods returns the names of a type's exported methods. Pass a pointer type to include the
// methods that have a pointer receiver.
func Methods[T any]() (names []string) {
	for method := range reflect.TypeFor[T]().Methods() {
		if method.IsExported() {
			names = append(names, method.Name)
		}
	}
	return names
}
