package main

import (
	"cmp"
	"fmt"
	"strings"
)

// writeShared writes package query: the shared structs, and the interfaces of the shared queries.
func writeShared(files goFiles, m model, stamp string) {
	structs := files.open("query/structs.gen.go")
	var common, portable []string
	for _, q := range m {
		if !q.params.isShared {
			continue
		}
		writeStruct(structs, q, q.params, true)
		writeStruct(structs, q, q.row, true)

		method := q.name + q.signature(sqlite, true)
		switch {
		case q.results(mysql, true) != q.results(sqlite, true):
		case q.forms[postgres] != nil && q.results(postgres, true) == q.results(sqlite, true):
			common = append(common, method)
		default:
			portable = append(portable, method)
		}
	}

	f := files.open(stampFile)
	f.header = stamp
	f.line("// Common has the queries that have the same results on all engines.")
	f.line("type Common interface {\n%s\n}\n", strings.Join(common, "\n"))
	f.line("// Portable has the other queries that have the same results on MySQL and SQLite.")
	f.line("type Portable interface {\n%s\n}", strings.Join(portable, "\n"))
}

// writeStruct declares the struct of a record, if it needs one. InQuery says whether the file
// belongs to package query.
func writeStruct(f *goFile, q *query, r *record, inQuery bool) {
	switch {
	case !r.isStruct():
		return
	case r.sameAs != nil:
		f.line("type %s = %s\n", r.name, r.sameAs.typeName(inQuery))
		return
	}

	f.line("type %s struct {", r.name)
	for _, field := range r.fields {
		f.line("%s %s%s", field.goName(), field.typeName(inQuery), field.remark(q, r))
	}
	f.line("}\n")
}

// remark returns the comment for a field that some of the query's engines ignore, or that can be
// NULL.
func (f *field) remark(q *query, r *record) string {
	var remarks, titles []string
	if r == q.params && f.isNullable() && (f.goType == id || f.goType == instant) {
		remarks = append(remarks, "zero for none")
	}
	for _, e := range engines {
		if _, ok := f.on[e]; ok {
			titles = append(titles, e.title)
		}
	}
	if len(titles) < len(q.forms) {
		remarks = append(remarks, "only on "+strings.Join(titles, " and "))
	}

	if remarks == nil {
		return ""
	}
	return " // " + strings.Join(remarks, "; ")
}

func (f *field) typeName(inQuery bool) string {
	if inQuery {
		return strings.TrimPrefix(string(f.goType), "query.")
	}
	return string(f.goType)
}

// typeName returns the name of the record's struct, or the type of its only field.
func (r *record) typeName(inQuery bool) string {
	switch {
	case !r.isStruct():
		return r.fields[0].typeName(inQuery)
	case r.isShared && !inQuery:
		return "query." + r.name
	}
	return r.name
}

// signature returns the parameters and results of the query's function on an engine.
func (q *query) signature(e *engine, inQuery bool) string {
	return fmt.Sprintf("(ctx context.Context, %s) %s", q.parameter(inQuery), q.results(e, inQuery))
}

// parameter declares p, which holds the query's parameters. It is empty if there are none.
func (q *query) parameter(inQuery bool) string {
	if len(q.params.fields) == 0 {
		return ""
	}
	return q.parameterName() + " " + q.params.typeName(inQuery)
}

// parameterName returns p for a struct, and otherwise the name of the only parameter, if any.
func (q *query) parameterName() string {
	switch {
	case q.params.isStruct():
		return "p"
	case len(q.params.fields) == 0:
		return ""
	}
	first, rest, _ := strings.Cut(cmp.Or(q.params.fields[0].name, "value"), "_")
	if rest == "" {
		return first
	}
	return first + (&field{name: rest}).goName()
}

func (q *query) results(e *engine, inQuery bool) string {
	switch q.kindOn(e) {
	case "exec":
		return "error"
	case "one":
		return "(" + q.rowType(inQuery) + ", error)"
	case "many":
		return "([]" + q.rowType(inQuery) + ", error)"
	}
	return "(int64, error)"
}

func (q *query) rowType(inQuery bool) string {
	if q.row.isStruct() {
		return "*" + q.row.typeName(inQuery)
	}
	return q.row.typeName(inQuery)
}
