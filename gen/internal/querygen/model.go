package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// model holds all the queries, in order of their names.
type model []*query

// query is the statements that have one name and share their structs.
type query struct {
	name        string
	forms       map[*engine][]*statement // the fullest first
	params, row *record
}

// record is the parameters or the columns of a query. A single field needs no struct.
type record struct {
	name   string
	fields []*field
	// isShared reports that the struct is in package query, and not in an engine's package.
	isShared bool
	// sameAs is an earlier record with equal fields, of which this one is an alias, or nil.
	sameAs *record
}

// field is a parameter or a column.
type field struct {
	name   string // as in SQL
	goType goType
	on     map[*engine]column
}

// newModel joins the engines' statements. A query is shared if both MySQL and SQLite have it.
func newModel(all []*statement) (m model, _ error) {
	byName := map[string]map[*engine][]*statement{}
	for _, s := range all {
		s.nameColumns()
		if byName[s.Name] == nil {
			byName[s.Name] = map[*engine][]*statement{}
		}
		byName[s.Name][s.engine] = append(byName[s.Name][s.engine], s)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		forms := byName[name]
		if forms[mysql] != nil && forms[sqlite] != nil {
			m = append(m, &query{name: name, forms: forms})
			continue
		}
		for _, e := range engines {
			if forms[e] != nil {
				m = append(m, &query{name: name, forms: map[*engine][]*statement{e: forms[e]}})
			}
		}
	}

	for _, q := range m {
		if err := q.findFields(); err != nil {
			return nil, fmt.Errorf("query %s: %w", q.name, err)
		}
	}
	m.findAliases()
	return m, nil
}

// nameColumns supplies the names that sqlc cannot.
func (s *statement) nameColumns() {
	for i := range s.args {
		if name := s.args[i].Name; name == "limit" || name == "offset" { // MySQL's have no names
			s.args[i].Name = "count"
		}
	}
	for i := range s.columns {
		s.columns[i].Name = cmp.Or(s.annotations("columns")[strconv.Itoa(i+1)], s.columns[i].Name)
	}
}

// engines returns those that have the query.
func (q *query) engines() []*engine {
	return slices.DeleteFunc(slices.Clone(engines), func(e *engine) bool {
		return q.forms[e] == nil
	})
}

// kindOn returns the kind of the query's function. A statement that returns the ids of changed rows
// only counts them, if another engine can do no more.
func (q *query) kindOn(e *engine) string {
	s := q.forms[e][0]
	counts := func(other *engine) bool { return q.forms[other][0].Kind == "execrows" }
	if s.Kind == "many" && len(s.columns) == 1 && slices.ContainsFunc(q.engines(), counts) {
		return "countrows"
	}
	return s.Kind
}

func (q *query) findFields() error {
	isShared := len(q.forms) > 1
	q.params = &record{name: q.name + "Params", isShared: isShared}
	q.row = &record{name: q.name + "Row", isShared: isShared}

	types := map[string]string{}
	for _, e := range q.engines() {
		fullest := q.forms[e][0]
		maps.Copy(types, fullest.annotations("types"))
		for _, s := range q.forms[e] {
			q.params.add(e, s.args)
			if !slices.EqualFunc(s.columns, fullest.columns, haveSameName) {
				return fmt.Errorf("on %s, its columns depend on the features", e.title)
			}
		}
		if q.kindOn(e) != "countrows" {
			q.row.add(e, fullest.columns)
		}
	}

	unused := maps.Clone(types)
	for _, f := range slices.Concat(q.params.fields, q.row.fields) {
		f.goType = cmp.Or(goType(types[f.name]), meaningOf(f))
		delete(unused, f.name)
		for e, c := range f.on {
			if c.driverType(e) == "" {
				return fmt.Errorf("on %s, %q has the type %q: cast it, or add that type to "+
					"driverTypes", e.title, c.Name, c.sqlType())
			}
		}
	}
	if len(unused) > 0 {
		return fmt.Errorf("a comment gives types to fields that do not exist: %v", unused)
	}
	return nil
}

func haveSameName(a, b column) bool { return a.Name == b.Name }

// add merges an engine's columns into r. A single value matches another whatever their names,
// because sqlc invents many of those.
func (r *record) add(e *engine, columns []column) {
	isSingle := len(r.fields) == 1 &&
		len(slices.CompactFunc(slices.Clone(columns), haveSameName)) == 1

	for _, c := range columns {
		i := slices.IndexFunc(r.fields, func(f *field) bool { return f.name == c.Name || isSingle })
		if i < 0 {
			i = len(r.fields)
			r.fields = append(r.fields, &field{name: c.Name, on: map[*engine]column{}})
		}
		if _, isKnown := r.fields[i].on[e]; !isKnown { // sqlc may lose the type of a repetition
			r.fields[i].on[e] = c
		}
	}
}

// fieldOf returns the field of one of an engine's columns.
func (r *record) fieldOf(e *engine, c column) *field {
	return r.fields[slices.IndexFunc(r.fields, func(f *field) bool {
		own, ok := f.on[e]
		return ok && own.Name == c.Name
	})]
}

func (r *record) isStruct() bool { return len(r.fields) > 1 }

// findAliases makes the records with equal fields one type, so that one function can convert the
// rows of several queries.
func (m model) findAliases() {
	type key struct {
		engine *engine // nil for package query
		isRow  bool
		fields string
	}
	first := map[key]*record{}
	visit := func(r *record, k key) {
		var fields []string
		for _, f := range r.fields {
			fields = append(fields, f.name+" "+string(f.goType))
		}
		slices.Sort(fields)
		k.fields = strings.Join(fields, ",")

		r.sameAs = cmp.Or(first[key{nil, k.isRow, k.fields}], first[k])
		if r.sameAs == nil {
			first[k] = r
		}
	}

	for _, e := range append([]*engine{nil}, engines...) {
		for _, q := range m {
			if q.params.isShared && e == nil || !q.params.isShared && q.forms[e] != nil {
				visit(q.params, key{engine: e})
				visit(q.row, key{engine: e, isRow: true})
			}
		}
	}
}

func (f *field) isNullable() bool {
	for _, c := range f.on {
		if !c.NotNull {
			return true
		}
	}
	return false
}

// goName returns the name that sqlc gives to the field.
func (f *field) goName() string {
	var name strings.Builder
	for word := range strings.SplitSeq(cmp.Or(f.name, "value"), "_") {
		if word == "id" {
			word = "ID"
		}
		name.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return name.String()
}
