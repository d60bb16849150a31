// Package query has the parameters and rows of the queries that the engines share, in the runtime's
// own types. Each engine's package queries converts them for its driver. Most of this package is
// generated; see gen/internal/querygen.
//
// Where an id or a time may be NULL, its zero value stands for NULL.
package query

import (
	"strings"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// IDFilter selects the rows that have one of the ids. An empty filter selects every row.
type IDFilter []storage.ID

// IDOrAny selects the row that has the id. The zero value selects a row with any id.
type IDOrAny storage.ID

// Statement is the text and the arguments that a driver sends.
type Statement struct {
	Text string
	Args []any
}

// Bind returns a statement whose placeholders are the driver's own.
func Bind(text string, args ...any) Statement { return Statement{text, args} }

// List is the value of a sqlc.slice, which MySQL needs because it has no arrays.
type List struct {
	name   string
	values []any
}

// ListOf returns the value of the named sqlc.slice.
func ListOf[T any](name string, values []T) List {
	l := List{name, make([]any, len(values))}
	for i, v := range values {
		l.values[i] = v
	}
	return l
}

// Expand is like Bind, but gives each element of a List a placeholder. An empty list becomes NULL.
func Expand(text string, args ...any) Statement {
	var flat []any
	for _, arg := range args {
		l, isList := arg.(List)
		if !isList {
			flat = append(flat, arg)
			continue
		}

		placeholders := "NULL"
		if len(l.values) > 0 {
			placeholders = strings.Repeat(",?", len(l.values))[1:]
		}
		text = strings.Replace(text, "/*SLICE:"+l.name+"*/?", placeholders, 1)
		flat = append(flat, l.values...)
	}
	return Statement{text, flat}
}
