package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/gen/internal/precompiled"
	"github.com/outboxgen/outboxgen/gen/sql"
	"github.com/outboxgen/outboxgen/gen/sqlc"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// engine says how the code for one database differs from that for the others.
type engine struct {
	name  string // as in a catalogue
	title string
	conn  string // the interface on which its queries run
	// run qualifies the functions that send a statement. Those for pgx are in the engine's package.
	run string
}

// engines is in the order in which the engines' types decide what a field means.
var (
	postgres = &engine{name: "postgresql", title: "PostgreSQL", conn: "Conn"}
	mysql    = &engine{name: "mysql", title: "MySQL", conn: "query.Conn", run: "query."}
	sqlite   = &engine{name: "sqlite", title: "SQLite", conn: "query.Conn", run: "query."}
	engines  = []*engine{postgres, mysql, sqlite}
)

// statement is one form of a query on one engine, as sqlc describes it.
type statement struct {
	form
	engine   *engine
	sent     string // the text for the server, with placeholders for names
	comments []string
	// args are in the order in which they are sent. On MySQL, a parameter may occur several times.
	args    []column
	columns []column
}

// column is a parameter or a column of a result.
type column struct {
	Name    string
	NotNull bool `json:"not_null"`
	IsArray bool `json:"is_array"`
	IsSlice bool `json:"is_sqlc_slice"` // MySQL's substitute for an array
	Type    struct{ Name string }
}

// description is the part of sqlc's JSON output that querygen reads.
type description struct {
	Queries []struct {
		Name, Text string
		Comments   []string
		Params     []struct{ Column column }
		Columns    []column
	}
}

const sqlcConfig = `version: "2"
sql:
  - {engine: %s, schema: schema.sql, queries: queries.sql, gen: {json: {out: .}}}
`

// inputsFor returns the input of each run of sqlc. Only the forms that need Debezium's columns are
// compiled with them, because sqlc would add them wherever it expands a star.
func inputsFor(e *engine) (inputs []sql.Files, _ []form, _ error) {
	forms, err := formsOf(e.name)
	if err != nil {
		return nil, nil, err
	}

	const polled = precompiled.Polled
	for _, features := range []tables.Features{polled, polled | tables.Debezium} {
		var queries []byte
		for _, f := range forms {
			if f.needsDebezium == features.Has(tables.Debezium) {
				renamed := strings.Replace(f.Text, f.Name, f.goName(), 1)
				queries = fmt.Appendf(queries, "%s\n", renamed)
			}
		}
		if queries == nil {
			continue
		}

		input, err := sql.Render(precompiled.DatabaseWith(e.name, features), "")
		if err != nil {
			return nil, nil, err
		}
		input.Queries = queries
		input.Config = fmt.Appendf(nil, sqlcConfig, e.name)
		inputs = append(inputs, input)
	}
	return inputs, forms, nil
}

// describe has sqlc check and describe each of an engine's statements.
func describe(ctx context.Context, compiler sqlc.Command, e *engine) ([]*statement, error) {
	inputs, forms, err := inputsFor(e)
	if err != nil {
		return nil, err
	}
	all := make([]*statement, len(forms))
	byName := map[string]*statement{}
	for i, f := range forms {
		all[i] = &statement{form: f, engine: e}
		byName[f.goName()] = all[i]
	}

	for _, input := range inputs {
		files, err := compiler.Compile(ctx, "", input.ByName())
		if err != nil {
			return nil, explain(err, input.Queries)
		}
		var d description
		if err := json.Unmarshal(files["codegen_request.json"], &d); err != nil {
			return nil, err
		}

		for _, q := range d.Queries {
			s := byName[q.Name]
			s.sent = fmt.Sprintf("-- name: %s :%s\n%s\n", s.Name, s.Kind, q.Text)
			s.comments = q.Comments
			for _, p := range q.Params {
				s.args = append(s.args, p.Column)
			}
			if s.Kind == "one" || s.Kind == "many" {
				s.columns = q.Columns
			}
		}
	}
	return all, nil
}

// explain names the query of each of sqlc's messages, whose lines count in a temporary file.
func explain(err error, queries []byte) error {
	compile, ok := errors.AsType[*sqlc.CompileError](err)
	if !ok {
		return err
	}

	lines := strings.Split(string(queries), "\n")
	var all []error
	for _, p := range compile.Problems {
		before := strings.Join(lines[:min(p.Line, len(lines))], "\n")
		_, rest, found := strings.CutLast(before, "-- name: ")
		if name, _, _ := strings.Cut(rest, " "); found && p.File == "queries.sql" {
			all = append(all, fmt.Errorf("query %s: %s", name, p.Message))
		} else {
			all = append(all, fmt.Errorf("%s:%d: %s", p.File, p.Line, p.Message))
		}
	}
	return errors.Join(all...)
}

// annotations returns the pairs of names and values in the statement's comments of one kind. These
// say what sqlc cannot know, and need to stand in the SQL of only one engine:
//
//	-- types: ids query.IDFilter, created_at time.Time
//	-- columns: 1 payload, 2 size
//
// The first gives the Go types of parameters or columns. The second names columns, by their
// positions, where sqlc loses their aliases. It applies only to its own engine.
func (s *statement) annotations(kind string) map[string]string {
	found := map[string]string{}
	for _, comment := range s.comments {
		pairs, ok := strings.CutPrefix(comment, " "+kind+": ")
		if !ok {
			continue
		}
		for pair := range strings.SplitSeq(pairs, ", ") {
			name, value, _ := strings.Cut(pair, " ")
			found[name] = value
		}
	}
	return found
}
