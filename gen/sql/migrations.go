package sql

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
)

// Migration is one step in the history of a feature's tables. Once released it never changes; a
// later change is another version. It changes only tables and functions of its own feature, so that
// features can be added in any order.
type Migration struct {
	Feature catalogue.Feature
	Version int    // counted from 1 in each feature
	what    string // the description in its template's name, such as tables
	through int    // the last version that a snapshot stands for, or 0; see Snapshots
}

// ID returns the name of a migration, such as outbox_2, or of a snapshot, such as outbox_1_to_6.
func (m Migration) ID() string {
	id := string(m.Feature) + "_" + strconv.Itoa(m.Version)
	if m.through > 0 {
		id += "_to_" + strconv.Itoa(m.through)
	}
	return id
}

var migrationFile = regexp.MustCompile(`^([0-9]{4})_([a-z_]+)\.up\.sql\.tmpl$`)

// Migrations returns the migrations of a database's features, in the order in which they are
// applied.
func Migrations(db catalogue.Database) ([]Migration, error) {
	var all []Migration
	for _, feature := range db.Features {
		if !supports(db, feature) {
			continue
		}
		dir := path.Join(db.Engine, "migrations", string(feature))
		entries, err := fs.ReadDir(embedded.Templates, dir)
		if err != nil {
			return nil, fmt.Errorf("sql: %w", err)
		}
		// Each version has two templates, and the down template sorts before the up template.
		for version := 1; 2*version <= len(entries); version++ {
			name := entries[2*version-1].Name()
			m := migrationFile.FindStringSubmatch(name)
			if m == nil || m[1] != fmt.Sprintf("%04d", version) {
				return nil, fmt.Errorf("sql: %s is not migration %d", name, version)
			}
			all = append(all, Migration{Feature: feature, Version: version, what: m[2]})
		}
	}
	return all, nil
}

// supports reports whether the database's engine can have a feature.
func supports(db catalogue.Database, f catalogue.Feature) bool {
	return f != catalogue.FeatureDebezium || db.Engine == "postgresql"
}

// Up returns the statements of a migration. Those that contain semicolons are wrapped in the lines
// of s.
func (m Migration) Up(db catalogue.Database, service string, s Statement) ([]byte, error) {
	return render(db, m.template("up"), functions(db, service, s))
}

// Down returns the statements that undo a migration. They keep the database's schema, which others
// may use.
func (m Migration) Down(db catalogue.Database, s Statement) ([]byte, error) {
	return render(db, m.template("down"), functions(db, "", s))
}

// Guard returns the statements to run before Down, which fail if it would drop unpublished events.
// They end with a blank line, and are nil if none are needed.
func (m Migration) Guard(db catalogue.Database) ([]byte, error) {
	if m.Feature != catalogue.FeatureOutbox || m.Version != 1 {
		return nil, nil
	}
	text, err := render(db, "migrations/guard/events.sql.tmpl", functions(db, "", Statement{}))
	return append(text, '\n'), err
}

// locked lists, by engine and migration, the tables that a migration alters while the previous
// release uses them. A migration that alters only one such table needs no entry.
var locked = map[string][]string{
	"postgresql/outbox_2": {"outbox", "outbox_dead"},
	"postgresql/outbox_3": {"outbox", "outbox_dead"},
	"postgresql/outbox_4": {"outbox_relay", "outbox_dead"},
	"postgresql/outbox_7": {"outbox", "outbox_dead"},
	"postgresql/bridge_1": {
		"outbox", "outbox_relay", "outbox_dead", "outbox_sent", "outbox_status",
	},
}

// lockedDown lists further tables that only the down migration locks.
var lockedDown = map[string][]string{
	"postgresql/inbox_2": {"inbox_attempt", "inbox_dead"},
	"postgresql/inbox_3": {"inbox_hold", "inbox_horizon"},
	"postgresql/inbox_5": {"inbox_dead", "inbox_backoff"},
}

// Locks returns the statements to run before Up and before Down, in the same transaction, so that
// they cannot deadlock with running services. Each is nil if none is needed.
func (m Migration) Locks(db catalogue.Database, s Statement) (up, down []byte, err error) {
	key := db.Engine + "/" + m.ID()
	if up, err = lock(db, s, locked[key]); err != nil {
		return nil, nil, err
	}
	down, err = lock(db, s, slices.Concat(locked[key], lockedDown[key]))
	return up, down, err
}

func lock(db catalogue.Database, s Statement, tables []string) ([]byte, error) {
	if len(tables) == 0 {
		return nil, nil
	}
	f := functions(db, "", s)
	f["locked"] = func() []string { return tables }
	text, err := render(db, "migrations/lock/tables.sql.tmpl", f)
	return append(text, '\n'), err
}

// function returns the statement with which a feature's migrations first create an SQL function.
func function(db catalogue.Database, feature catalogue.Feature, name string) (string, error) {
	db.Features = []catalogue.Feature{feature}
	steps, err := Migrations(db)
	if err != nil {
		return "", err
	}

	start := "CREATE FUNCTION " + qualified(db, name)
	for _, m := range steps {
		source, err := fs.ReadFile(embedded.Templates, path.Join(db.Engine, m.template("up")))
		if err != nil || !bytes.Contains(source, []byte(`FUNCTION {{table "`+name+`"}}`)) {
			continue
		}
		text, err := m.Up(db, "", Statement{})
		if _, rest, found := bytes.Cut(text, []byte(start)); found || err != nil {
			return start + string(functionBody.Find(rest)), err
		}
	}
	return "", fmt.Errorf("%s does not create function %s", feature, name)
}

// functionBody matches the text up to the end of the first function.
var functionBody = regexp.MustCompile(`(?s)^.*?\n\$\w+\$;`)

func (m Migration) template(direction string) string {
	if m.through > 0 {
		return fmt.Sprintf("migrations/snapshot/%s_%d.%s.sql.tmpl", m.Feature, m.through, direction)
	}
	return fmt.Sprintf("migrations/%s/%04d_%s.%s.sql.tmpl", m.Feature, m.Version, m.what, direction)
}

// schema returns the tables for sqlc: the statements that a new project's first migration has. On
// MySQL, columns are added directly, because sqlc cannot read the prepared statement with which a
// migration can run twice.
func schema(db catalogue.Database, service string) ([]byte, error) {
	migrations, err := Migrations(db)
	if err != nil {
		return nil, err
	}

	f := functions(db, service, Statement{})
	f["addColumns"] = func(table string, columns ...string) string {
		return alter(db, table, "ADD", columns) + ";"
	}

	var all [][]byte
	for _, m := range Fold(db, migrations) {
		text, err := render(db, m.template("up"), f)
		if err != nil {
			return nil, err
		}
		all = append(all, text)
	}
	return bytes.Join(all, []byte("\n")), nil
}

// Version is the newest version of a feature's tables.
type Version struct {
	Feature catalogue.Feature
	Version int
}

// Versions returns the newest version of each feature, which generated code requires.
func Versions(db catalogue.Database) ([]Version, error) {
	migrations, err := Migrations(db)
	var versions []Version
	for i, m := range migrations {
		if i+1 == len(migrations) || migrations[i+1].Feature != m.Feature {
			versions = append(versions, Version{Feature: m.Feature, Version: m.Version})
		}
	}
	return versions, err
}
