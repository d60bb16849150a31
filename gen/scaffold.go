package gen

import (
	"bytes"
	"cmp"
	"fmt"
	"go/format"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/gomod"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Scaffold holds the settings for starter files.
type Scaffold struct {
	Service string // the CloudEvents source, such as shop/orders
	Package string // the name of the generated package
	Dir     string // the generated package's directory, relative to the catalogue
	Import  string // the generated package's import path
	Engine  string // the database engine
	Format  string // the format of the migrations, such as goose
	Driver  string // "" for the engine's default
	// Migrations is the directory of the migrations: "" for db/migrations, or "none".
	Migrations   string
	HideFromSQLC bool   // the service's own sqlc reads the migrations
	GORM         bool   // the service uses GORM
	SQLX         bool   // the service uses sqlx
	Ent          string // the directory of the service's ent package, or ""
	// Stores makes Program write a service with several stores; see docs/operations/scaling.md.
	Stores bool
	// Telemetry chooses the exporters of the program: "all" or "", "prometheus", "otlp" or "none".
	Telemetry string

	catalogue *catalogue.Catalogue // set by ScaffoldOf
}

// ScaffoldOf returns the settings of an existing catalogue.
func ScaffoldOf(text *catalogue.Text) (Scaffold, error) {
	c, list := text.Parse()
	if c == nil {
		return Scaffold{}, fmt.Errorf("%s has errors, which outboxgen check lists: %s", text.Name,
			list[0].Message)
	}
	if c.TypesOnly() {
		return Scaffold{}, fmt.Errorf("%s has only types, and no database", text.Name)
	}
	return Scaffold{
		Service: c.Service, Package: c.Go.Package, Dir: c.Go.Dir, Engine: c.Database.Engine,
		Driver: c.Database.Driver, catalogue: c,
	}, nil
}

// Topic returns the topic of the catalogue's events.
func (s Scaffold) Topic() string {
	return cmp.Or(strings.Trim(notTopicWords.ReplaceAllString(s.Service, "."), "."), "events")
}

// ImportSpec returns the package's import spec, which includes its name unless the path ends in it.
func (s Scaffold) ImportSpec() string {
	if path.Base(s.Import) == s.Package {
		return strconv.Quote(s.Import)
	}
	return s.Package + " " + strconv.Quote(s.Import)
}

// Name returns the name of the example program.
func (s Scaffold) Name() string { return path.Base(s.Service) }

// drivers maps the module of a database driver or ORM dialect to its engine.
var drivers = map[string]string{
	"github.com/jackc/pgx/v5": "postgresql", "github.com/lib/pq": "postgresql",
	"modernc.org/sqlite": "sqlite", "github.com/mattn/go-sqlite3": "sqlite",
	"github.com/ncruces/go-sqlite3": "sqlite", "github.com/go-sql-driver/mysql": "mysql",

	"gorm.io/driver/postgres": "postgresql", "gorm.io/driver/mysql": "mysql",
	"gorm.io/driver/sqlite": "sqlite", "github.com/glebarez/sqlite": "sqlite",
	"github.com/jackc/pgx/v4": "postgresql",

	"github.com/uptrace/bun/dialect/pgdialect":     "postgresql",
	"github.com/uptrace/bun/dialect/mysqldialect":  "mysql",
	"github.com/uptrace/bun/dialect/sqlitedialect": "sqlite",
}

// sqlLibraries are modules whose transactions come from database/sql.
var sqlLibraries = []string{
	"gorm.io/gorm", "gorm.io/driver/postgres", "entgo.io/ent", "github.com/jmoiron/sqlx",
	"github.com/uptrace/bun", "github.com/uptrace/bun/dialect/pgdialect",
}

var sqlcPackage = regexp.MustCompile(`\bsql_package["']?\s*:\s*["']?(pgx|database/sql)\b`)

// DriverOf returns the PostgreSQL driver that a sqlc.yaml names, or else the one that suits the
// direct requirements of a go.mod: "database/sql", or "" for pgx.
func DriverOf(goMod, sqlcYAML []byte) string {
	if m := sqlcPackage.FindSubmatch(sqlcYAML); m != nil {
		return strings.TrimPrefix(string(m[1]), "pgx")
	}
	modules := gomod.Parse(goMod).Requires
	requires := func(module string) bool { return slices.Contains(modules, module) }
	if slices.ContainsFunc(sqlLibraries, requires) ||
		requires("github.com/lib/pq") && !requires("github.com/jackc/pgx/v5") {
		return "database/sql"
	}
	return ""
}

var sqlcEngine = regexp.MustCompile(`\bengine["']?\s*:\s*["']?(postgresql|mysql|sqlite)\b`)

// EngineOf returns the engine named in a sqlc.yaml, or else that of the first driver in a go.mod,
// or "".
func EngineOf(goMod, sqlcYAML []byte) string {
	if m := sqlcEngine.FindSubmatch(sqlcYAML); m != nil {
		return string(m[1])
	}
	for _, module := range gomod.Parse(goMod).Requires {
		if engine := drivers[module]; engine != "" {
			return engine
		}
	}
	return ""
}

// ServiceOf derives a service's name from an import path: its last two elements, without a host and
// a major version.
func ServiceOf(importPath string) string {
	elements := strings.Split(importPath, "/")
	if strings.Contains(elements[0], ".") && len(elements) > 1 {
		elements = elements[1:]
	}
	if last := len(elements) - 1; last > 0 && majorVersion.MatchString(elements[last]) {
		elements = elements[:last]
	}
	return path.Join(elements[max(0, len(elements)-2):]...)
}

var (
	majorVersion  = regexp.MustCompile(`^v[0-9]+$`)
	plainText     = regexp.MustCompile(`^[a-z][a-z0-9]*([-_./][a-z0-9]+)*$`)
	yamlWords     = []string{"true", "false", "yes", "no", "on", "off", "null", "y", "n"}
	notTopicWords = regexp.MustCompile(`[^A-Za-z0-9]+`)
)

// Catalogue returns a starter catalogue, or an error that names the invalid setting.
func (s Scaffold) Catalogue() ([]byte, error) {
	data, err := s.render("outbox.yaml.tmpl")
	if err != nil {
		return nil, err
	}
	_, list := catalogue.Parse("outbox.yaml", data)
	if len(list) > 0 {
		return nil, fmt.Errorf("%s [%s] %s", list[0].Message, list[0].Rule, list[0].Help)
	}
	return data, nil
}

// Example returns an example program and its tests, which use plain migrations and, by default,
// SQLite.
func (s Scaffold) Example() ([]output.Write, error) {
	s.Engine = cmp.Or(s.Engine, "sqlite")
	var files []output.Write
	for _, name := range []string{"main.go", "main_test.go"} {
		code, err := s.renderGo(name+".tmpl", s)
		if err != nil {
			return nil, err
		}
		files = append(files, output.Write{Path: name, Data: code})
	}
	tables, err := s.render("orders.sql.tmpl")
	return append(files, output.Write{Path: "db/migrations/00001_orders.sql", Data: tables}), err
}

func (s Scaffold) renderGo(name string, values any) ([]byte, error) {
	code, err := s.renderWith(name, values)
	if err != nil {
		return nil, err
	}
	if code, err = format.Source(code); err != nil {
		return nil, fmt.Errorf("scaffold: %s: %w", name, err)
	}
	return code, nil
}

func (s Scaffold) render(name string) ([]byte, error) { return s.renderWith(name, s) }

func (s Scaffold) renderWith(name string, values any) ([]byte, error) {
	t, err := template.New(name).Option("missingkey=error").
		Funcs(template.FuncMap{"quote": quote}).ParseFS(embedded.Templates, "scaffold/*.tmpl")
	if err != nil {
		return nil, fmt.Errorf("scaffold: %w", err)
	}
	var out bytes.Buffer
	if err := t.Execute(&out, values); err != nil {
		return nil, fmt.Errorf("scaffold: %w", err)
	}
	return out.Bytes(), nil
}

// quote returns s as a YAML string. It adds quotes if YAML or a person could mistake s for
// something else, such as a boolean or a number.
func quote(s string) string {
	if plainText.MatchString(s) && !slices.Contains(yamlWords, s) {
		return s
	}
	return strconv.Quote(s)
}
