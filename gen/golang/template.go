package golang

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/internal/debezium"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/sql"
)

// adapterDir holds the adapter, below the generated package.
const adapterDir = "internal/outboxstore"

// handshakeDir holds the check that the runtime belongs to the generator's release. The adapter
// imports that package, so after an upgrade the compiler reports the check's line and nothing else.
const handshakeDir = adapterDir + "/handshake"

// storeFiles returns the files that come from templates. Those in the folder package, such as
// outbox.gen.go, go into the generated package. Each NAME.gen.go of the adapter joins the templates
// store/NAME, portable/NAME (for a portable engine) and ENGINE/NAME, any of which may be absent.
// Templates hold only declarations; the package clause and imports are added here.
func (g *generator) storeFiles() ([]File, error) {
	h, err := g.templateData()
	if err != nil {
		return nil, fmt.Errorf("golang: %w", err)
	}

	all := template.New("").Option("missingkey=error")
	bodies := map[string][]byte{}
	dirs := []string{"store", g.dialect.Engine, "package", "handshake"}
	if g.dialect.Portable {
		dirs = slices.Insert(dirs, 1, "portable")
	}
	for _, dir := range dirs {
		for _, at := range g.templatesIn(dir) {
			name := strings.TrimSuffix(path.Base(at), ".go.tmpl")
			if !h.needs(name) {
				continue
			}
			if dir == "handshake" {
				name = path.Join(handshakeDir, name)
			} else if dir != "package" {
				name = path.Join(adapterDir, name)
			}
			out := bytes.NewBuffer(append(bodies[name], '\n'))
			if _, err = all.ParseFS(embedded.Templates, at); err == nil {
				err = all.ExecuteTemplate(out, path.Base(at), h)
			}
			if err != nil {
				return nil, fmt.Errorf("golang: %s: %w", at, err)
			}
			if len(bytes.TrimSpace(out.Bytes())) > 0 {
				bodies[name] = out.Bytes()
			}
		}
	}

	var files []File
	for _, name := range slices.Sorted(maps.Keys(bodies)) {
		f := File{Path: g.path(name + ".gen.go")}
		if f.Content, err = g.withImports(g.packageClause(name), bodies[name]); err != nil {
			return nil, fmt.Errorf("golang: %s: %w", f.Path, err)
		}
		files = append(files, f)
	}
	return files, nil
}

// templatesIn lists a folder's Go templates. If the catalogue chooses database/sql instead of the
// engine's default driver, those in the subfolder databasesql replace their namesakes.
func (g *generator) templatesIn(dir string) []string {
	paths, _ := fs.Glob(embedded.Templates, dir+"/*.go.tmpl") // the patterns are valid
	if g.catalogue.Database.Driver == "" {
		return paths
	}
	own, _ := fs.Glob(embedded.Templates, dir+"/databasesql/*.go.tmpl")
	return append(slices.DeleteFunc(paths, func(p string) bool {
		return slices.Contains(own, path.Join(dir, "databasesql", path.Base(p)))
	}), own...)
}

// packageClause returns a store file's package clause, with the package's comment in its main file.
func (g *generator) packageClause(file string) string {
	c := g.catalogue
	switch file {
	case "outbox":
		doc := "Package " + c.Go.Package + " holds the events of " + oneLine(c.Service) + "."
		return commentText("", doc) + "\npackage " + c.Go.Package
	case path.Base(file):
		return "package " + c.Go.Package
	case handshakeDir + "/handshake":
		return "// Package handshake checks the version of the runtime.\npackage handshake"
	case adapterDir + "/store":
		return "// Package outboxstore connects the runtime to sqlc's queries.\npackage outboxstore"
	}
	return "package outboxstore"
}

// withImports makes a file of declarations, importing the packages that they refer to.
func (g *generator) withImports(clause string, body []byte) ([]byte, error) {
	f, err := parser.ParseFile(token.NewFileSet(), "", clause+"\n"+string(body),
		parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	used := map[string]bool{}
	for node := range ast.Preorder(f) {
		if s, ok := node.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok {
				used[x.Name] = true
			}
		}
	}
	own := []string{
		g.databasePath(), path.Join(g.importPath, adapterDir),
		path.Join(g.importPath, handshakeDir),
	}
	var imports strings.Builder
	for _, p := range slices.Concat(slices.Collect(maps.Keys(standard)), storeImports,
		g.driver.Imports, own) {
		if used[packageName(p)] {
			fmt.Fprintf(&imports, "%q\n", p)
		}
	}
	return splitImports(
		fmt.Appendf(nil, "%s\n\n%s\n\nimport (\n%s)\n%s", header, clause, &imports, body))
}

// storeImports lists the further packages that templates may use.
var storeImports = []string{
	runtimePath + "/adapter", runtimePath + "/adapter/pgsql", runtimePath + "/adapter/innodb",
	runtimePath + "/adapter/pgxtx", runtimePath + "/adapter/overflow", idempotencyPath,
	jobsPath, jobsPath + "/jobstore",
	inboxPath, inboxPath + "/inboxstore",
	outboxPath, outboxPath + "/storage", outboxPath + "/storage/xid",
	outboxPath + "/storage/autoinc",
	reconcilePath, erasestorePath,
	runtimePath + "/adapter/migrator", "github.com/jackc/pgx/v5/stdlib",
}

// templateData is the data of the store's templates.
type templateData struct {
	Engine, Service          string
	Tx, Pool                 string // the driver's types
	DBTX                     string // the variable tx as an outboxdb.DBTX
	Pgx                      bool   // the driver is pgx, without database/sql
	Shards                   int
	Retention, DeadRetention string              // Go expressions
	Prefix                   string              // the prefix of the tables' names
	Database                 *catalogue.Database // for the prefixes of features
	Channel                  string              // for NOTIFY
	Settle                   string              // the query that settles published events
	Migrations               string              // the directory of the migrations, or ""
	Features                 []sql.Version

	Consumers bool
	Jobs      bool
	Keys      bool   // the table of idempotency keys exists
	Handlers  bool   // users' handlers run in the store's transactions
	Owners    string // an expression that counts the consumers, plus 1 each for jobs and endpoints
	Retains   bool   // the tables of published events exist

	Reconciles bool
	Debezium   debezium.Names // zero without the feature

	PayloadsApart bool // another package declares the events
}

// Tables returns the quoted names of a PostgreSQL store's tables, as lines of Go literals.
func (h templateData) Tables() ([]string, error) {
	names, err := sql.Tables(*h.Database, h.Service)
	return literalLines(names), err
}

// Functions returns the quoted names of a PostgreSQL store's functions, as lines of Go literals.
func (h templateData) Functions() ([]string, error) {
	names, err := sql.Functions(*h.Database, h.Service)
	return literalLines(names), err
}

// Indexes returns the names of the store's indexes, as lines of Go literals.
func (h templateData) Indexes() ([]string, error) {
	names, err := sql.Indexes(*h.Database, h.Service)
	return literalLines(names), err
}

func literalLines(names []string) (lines []string) {
	const width = 88
	for _, name := range names {
		literal := fmt.Sprintf("%#q", name)
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(literal) < width {
			lines[last] += ", " + literal
		} else {
			lines = append(lines, literal)
		}
	}
	return lines
}

// needs reports whether the catalogue uses the feature that a template is named after.
func (h templateData) needs(name string) bool {
	switch name {
	case "inbox", "dead_inbox", "holds", "lone":
		return h.Consumers
	case "job", "job_edit", "job_hold", "job_tracked", "jobs":
		return h.Jobs
	case "idempotency":
		return h.Keys
	case "retention":
		return h.Retains
	case "debezium":
		return h.Debezium != debezium.Names{}
	case "reconcile":
		return h.Reconciles
	case "migrate":
		return h.Migrations == ""
	case "erase":
		return h.Database.Erasable
	}
	return true
}

func (g *generator) templateData() (h templateData, err error) {
	c := g.catalogue
	h = templateData{
		Engine:        g.dialect.Name,
		Service:       c.Service,
		Tx:            driverTypeText(g.driver.Tx),
		Pool:          driverTypeText(g.driver.Pool),
		Shards:        c.Relay.Shards,
		Retention:     duration(c.Relay.Retention),
		DeadRetention: duration(c.Relay.DeadRetention),
		Prefix:        c.Database.Prefix,
		Database:      &c.Database,
		Channel:       sql.Channel(c.Database),
		Settle:        "MoveEventsToSent",
		Migrations:    c.Migrations.Dir,
		Consumers:     len(c.Consumers) > 0,
		Jobs:          len(c.Jobs) > 0,
		Handlers:      len(c.Consumers)+len(c.Jobs) > 0,
		Retains:       c.Database.Has(catalogue.FeatureRetention),
		Reconciles:    slices.ContainsFunc(c.Events, isReconciled),
		PayloadsApart: g.payloadsPath != "",
	}
	if c.Database.Has(catalogue.FeatureIdempotency) { // keys expire even if the endpoints are gone
		h.Keys, h.Handlers = true, true
	}
	h.Owners = fmt.Sprint(min(1, len(c.Jobs)) + min(1, len(c.Endpoints)))
	if h.Consumers {
		h.Owners = strings.TrimSuffix("Consumers+"+h.Owners, "+0")
	}
	h.DBTX, h.Pgx = "tx", g.driver.Name == "pgx"
	if c.Database.Driver != "" {
		h.DBTX = "inTx(tx)"
	}
	if c.Database.Has(catalogue.FeatureDebezium) {
		h.Debezium = debezium.NamesOf(c.Database, c.Service)
	}
	if c.Relay.Retention == 0 {
		h.Settle = "DeleteEvents"
	}
	h.Features, err = sql.Versions(c.Database)
	// A service works without the list of stores, so regenerating does not require that migration.
	h.Features = slices.DeleteFunc(h.Features,
		func(v sql.Version) bool { return v.Feature == catalogue.FeatureStores })
	return h, err
}

func driverTypeText(t dialect.GoType) string {
	if t.Pointer {
		return "*" + t.Package + "." + t.Name
	}
	return t.Package + "." + t.Name
}

// duration returns a duration as an expression, in the largest unit of which it is a whole number:
//
//	72 * time.Hour
func duration(d time.Duration) string {
	if d == 0 {
		return "time.Duration(0)"
	}
	n, unit := inUnits(d)
	return strings.TrimPrefix(fmt.Sprintf("%d * time.%s", n, unit), "1 * ")
}

// inUnits returns d as a count of the largest unit that divides it exactly. unit is the name of a
// constant in package time, such as Hour.
func inUnits(d time.Duration) (n int64, unit string) {
	units := []struct {
		name string
		size time.Duration
	}{
		{"Hour", time.Hour}, {"Minute", time.Minute}, {"Second", time.Second},
		{"Millisecond", time.Millisecond}, {"Microsecond", time.Microsecond},
		{"Nanosecond", time.Nanosecond},
	}
	i := 0
	for d%units[i].size != 0 {
		i++
	}
	return int64(d / units[i].size), units[i].name
}
