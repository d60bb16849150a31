package sql

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// queryFiles lists each engine's query templates in the order in which they are written.
var queryFiles = []string{
	"enqueue", "relay", "operator", "upkeep", "inbox", "dead_inbox", "holds", "lone", "jobs",
	"jobs_hold", "jobs_tracked", "idempotency", "identity", "store_list",
}

// ownQueries lists the statements that insert a service's own rows: an event, a dedup record, a job
// or an idempotency key. They go into its queries.sql. An engine need not have them all.
var ownQueries = []string{
	"InsertEvent", "InsertEvents", "InsertDelayed", "InsertEventWithPolicy",
	"ClaimFresh", "ClaimUnheld", "ClaimEvent", "ClaimSet", "RecordEvent",
	"InsertJob", "InsertJobs", "InsertKey",
}

// Query is a statement for sqlc.
type Query struct {
	Name string
	Kind string // such as exec or many
	Text string // from the line with the name to the last newline
}

// IsOwn reports whether the query belongs in a service's queries.sql, and not in the runtime.
func (q Query) IsOwn() bool { return slices.Contains(ownQueries, q.Name) }

// OwnQueries returns the statements of a service's queries.sql.
func OwnQueries(db catalogue.Database) ([]Query, error) {
	all, err := Queries(db)
	return slices.DeleteFunc(all, func(q Query) bool { return !q.IsOwn() }), err
}

// endOfHeader keeps the file's header out of the first query's comment. sqlc accepts an empty
// statement only on PostgreSQL.
const endOfHeader = "-- (The empty statement keeps this from becoming the first query's comment.)" +
	"\n;\n\n"

func renderOwnQueries(db catalogue.Database) ([]byte, error) {
	own, err := OwnQueries(db)
	var texts []string
	for _, q := range own {
		texts = append(texts, q.Text)
	}

	text := strings.Join(texts, "\n")
	if db.Engine == "postgresql" {
		text = endOfHeader + text
	}
	return []byte(text), err
}

var queryStart = regexp.MustCompile(`(?m)^-- name: (\w+) :(\w+)`)

// Queries returns every statement that a store runs on a database.
func Queries(db catalogue.Database) ([]Query, error) {
	text, err := renderQueries(db)
	if err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}

	starts := queryStart.FindAllStringSubmatchIndex(text, -1)
	all := make([]Query, len(starts))
	for i, m := range slices.Backward(starts) {
		all[i] = Query{
			Name: text[m[2]:m[3]], Kind: text[m[4]:m[5]],
			Text: strings.TrimSpace(text[m[0]:]) + "\n",
		}
		text = text[:m[0]]
	}
	return all, nil
}

// renderQueries joins the query templates, which may use each other's definitions.
func renderQueries(db catalogue.Database) (string, error) {
	f := functions(db, "", Statement{})
	delete(f, "service") // the runtime's statements serve every service
	f["lockKey"] = func(name string) (string, error) {
		if !slices.Contains(tables.Locks, name) {
			return "", fmt.Errorf("add the lock %q to tables.Locks", name)
		}
		return NamesOf(db).LockKey(name), nil
	}
	t, err := template.New("").Option("missingkey=error").Funcs(f).
		ParseFS(embedded.Templates, db.Engine+"/queries/*.sql.tmpl")
	if err != nil {
		return "", err
	}

	files := queryFiles
	if db.Has(catalogue.FeatureDebezium) && supports(db, catalogue.FeatureDebezium) {
		files = append(slices.Clip(files), "debezium")
	}
	if db.Erasable {
		files = append(slices.Clip(files), "erase")
	}
	var out bytes.Buffer
	for _, name := range files {
		if err := t.ExecuteTemplate(&out, name+".sql.tmpl", db); err != nil {
			return "", err
		}
		out.WriteByte('\n')
	}
	return out.String(), nil
}
