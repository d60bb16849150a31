package catalogue

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/source"
)

// LanguageVersion is the version of the catalogue language that Parse reads.
const LanguageVersion = 1

// Limits of the settings of relay and consumers.
const (
	DefaultShards       = 64
	MaxShards           = 1024
	MaxRetention        = 3650 * 24 * time.Hour
	MaxConsumerAttempts = 1000
	MaxBatch            = 1000
)

// catalogueTable has the top-level keys of a catalogue.

var catalogueTable = table[draft]{what: "a catalogue", keys: []key[draft]{
	{"outboxgen", kindInteger, true, "the version of the language: 1",
		func(*decoder, source.Pair, *draft) {}},
	{"service", kindText, true, "the CloudEvents source of every event, such as shop/orders",
		func(d *decoder, p source.Pair, c *draft) {
			d.service(p.Value, &c.Service)
		}},
	{"go", kindMapping, true, "settings for the generated Go code",
		func(*decoder, source.Pair, *draft) {}}, // decoded first, by goSettings
	{"database", kindMapping, true, "the database that holds the outbox",
		func(d *decoder, p source.Pair, c *draft) {
			c.Database.Pos = p.Key.Pos
			databaseTable.decode(d, p.Value, p.Key.Pos, &c.Database)
			d.databaseNames(c.Database)
			if n := p.Value.Get("prefixes"); n != nil {
				prefixesTable.decode(d, n.Value, n.Key.Pos, &c.Database)
			}
			d.driver(&c.Database)
		}},
	{"migrations", kindMapping, false, "the directory and format of migrations",
		func(d *decoder, p source.Pair, c *draft) {
			c.Migrations.Pos = p.Key.Pos
			migrationsTable.decode(d, p.Value, p.Key.Pos, &c.Migrations)
		}},
	{"relay", kindMapping, false, "settings shared by the relay and the enqueue functions",
		func(d *decoder, p source.Pair, c *draft) {
			relayTable.decode(d, p.Value, p.Key.Pos, &c.Relay)
		}},
	{"defaults", kindMapping, false, "default settings for events",
		func(d *decoder, p source.Pair, c *draft) {
			defaultsTable.decode(d, p.Value, p.Key.Pos, c)
		}},
	{"json", kindMapping, false, "JSON encoding settings",
		func(d *decoder, p source.Pair, c *draft) {
			jsonTable.decode(d, p.Value, p.Key.Pos, c)
		}},
	{"propagate", kindList, false,
		"the headers that follow the work through the context, such as [request-id, tenant]",
		(*decoder).propagate},
	{"scope", kindText, false,
		"the propagated header that keeps tenants' keys, ids and unique jobs apart, or none",
		func(_ *decoder, p source.Pair, c *draft) { c.scopeWord = wordOf(p.Value) }},
	{"first_tenant", kindText, false,
		"the tenant that keeps the ids and unique values that it had under scope: none",
		func(_ *decoder, p source.Pair, c *draft) { c.firstTenantWord = wordOf(p.Value) }},
	{"types", kindMapping, false, "named types", (*decoder).types},
	{"events", kindMapping, false, "events by name and version", (*decoder).events},
	{"consumers", kindMapping, false, "consumers by name", (*decoder).consumers},
	{"breaking", kindMapping, false, "accepted breaking changes",
		func(d *decoder, p source.Pair, c *draft) {
			breakingTable.decode(d, p.Value, p.Key.Pos, &c.Exceptions)
		}},
	{"export", kindMapping, false, "descriptions of the events for generate to write",
		func(d *decoder, p source.Pair, c *draft) {
			exportTable.decode(d, p.Value, p.Key.Pos, &c.Catalogue)
		}},
	{"legacy_defaults", kindBool, false,
		"false, to confirm that a project has left the defaults of release 0.2",
		func(_ *decoder, p source.Pair, c *draft) {
			isLegacy := p.Value.Text == "true"
			c.LegacyDefaults = &isLegacy
		}},
	{"include", kindList, false,
		"additional files with declarations, such as [events/*.yaml]",
		func(*decoder, source.Pair, *draft) {}}, // handled by Read
	{"imports", kindMapping, false,
		"other catalogues, whose events are handled or whose types are used",
		func(*decoder, source.Pair, *draft) {}}, // handled by Read
	{"queues", kindMapping, false, "job queues by name", (*decoder).queues},
	{"jobs", kindMapping, false, "jobs by name and version", (*decoder).jobs},
	{"endpoints", kindMapping, false, "idempotent endpoints by name", (*decoder).endpoints},
	{"topics", kindMapping, false, "the envelopes of topics, by name", (*decoder).topics},
	{"schemas", kindMapping, false, "the texts of recorded schemas that have no file, by file name",
		(*decoder).schemas},
}}

// copyTable has the top-level keys that the local copy of an imported catalogue can have.
var copyTable = func() table[draft] {
	t := table[draft]{what: "a catalogue"}
	for _, k := range catalogueTable.keys {
		if slices.Contains(contractKeys, k.name) || k.name == "imports" {
			t.keys = append(t.keys, k)
		}
	}
	return t
}()

var goTable = table[Go]{what: "go", keys: []key[Go]{
	{"package", kindText, true, "the name of the generated package",
		func(d *decoder, p source.Pair, g *Go) {
			d.goPackage(p.Value, &g.Package)
		}},
	{"dir", kindText, true, "the directory of the package, relative to the catalogue",
		func(d *decoder, p source.Pair, g *Go) {
			g.Pos = p.Value.Pos
			d.goDir(p, &g.Dir)
		}},
	{"examples", kindBool, false,
		"true: generate a testable example for each payload",
		func(_ *decoder, p source.Pair, g *Go) {
			g.Examples = p.Value.Text == "true"
		}},
	{"gorm", kindBool, false, "true: generate functions that convert GORM's transactions",
		func(_ *decoder, p source.Pair, g *Go) {
			g.GORM = p.Value.Text == "true"
		}},
	{"sqlx", kindBool, false, "true: generate a function that converts a transaction for sqlx",
		func(_ *decoder, p source.Pair, g *Go) { g.SQLX = p.Value.Text == "true" }},
	{"ent", kindText, false, "the directory of an ent package, to convert its transactions",
		func(d *decoder, p source.Pair, g *Go) {
			d.goDir(p, &g.Ent)
		}},
	{"types", kindMapping, false,
		"custom Go types for scalars: {decimal: github.com/shopspring/decimal.Decimal}",
		func(d *decoder, p source.Pair, g *Go) {
			d.goTypes(p.Value, g)
		}},
	{"strict_types", kindBool, false, alwaysOnDoc, (*decoder).alwaysOn},
	{"payloads", kindText, false, "the directory of a separate package for events and types",
		func(d *decoder, p source.Pair, g *Go) { d.goDir(p, &g.Payloads) }},
	{"initialisms", kindList, false, "further words that Go names have in capitals: [SKU, VAT]",
		(*decoder).initialisms},
	{"join_by_pool", kindBool, false, alwaysOnDoc, (*decoder).alwaysOn},
}}

// alwaysOnDoc describes the keys that catalogues have because init used to write them.
const alwaysOnDoc = "always true; the key can be removed"

func (d *decoder) alwaysOn(p source.Pair, _ *Go) {
	if p.Value.Text != "true" {
		d.add(diag.New(diag.ValueRange, p.Value.Pos, "go.%s cannot be turned off", p.Key.Text).
			WithHelp("remove the key"))
	}
}

var databaseTable = table[Database]{what: "database", keys: []key[Database]{
	{"engine", kindText, true, "the database engine: " + strings.Join(dialect.Engines(), ", "),
		func(d *decoder, p source.Pair, b *Database) {
			d.choose(p, engines, &b.Engine)
		}},
	{"driver", kindText, false, "the Go API: pgx, the default for postgresql, or database/sql",
		func(d *decoder, p source.Pair, b *Database) {
			d.choose(p, drivers, &b.Driver)
			b.DriverPos = p.Value.Pos
		}},
	{"schema", kindText, false, "the schema of the tables; default the connection's schema",
		func(_ *decoder, p source.Pair, b *Database) {
			b.Schema, b.SchemaPos = p.Value.Text, p.Value.Pos
		}},
	{"prefix", kindOptionalText, false, "a prefix for every table name",
		func(_ *decoder, p source.Pair, b *Database) {
			b.Prefix, b.PrefixPos = p.Value.Text, p.Value.Pos
		}},
	{"prefixes", kindMapping, false, "prefixes for the tables of single features: {jobs: queue_}",
		func(*decoder, source.Pair, *Database) {}}, // decoded once the engine is known
}}

var engines = dialect.Engines()

var migrationsTable = table[Migrations]{what: "migrations", keys: []key[Migrations]{
	{"dir", kindText, true, "the directory of the migrations, relative to the catalogue",
		func(d *decoder, p source.Pair, m *Migrations) {
			d.dir(p, &m.Dir)
		}},
	{"format", kindText, true, "the tool that applies them, such as goose, or plain for none",
		func(d *decoder, p source.Pair, m *Migrations) {
			d.choose(p, migrationFormats, &m.Format)
		}},
	{"sqlc", kindText, false, "hide or show outboxgen's tables when your sqlc reads the migrations",
		func(d *decoder, p source.Pair, m *Migrations) {
			d.choose(p, sqlcChoices, &m.SQLC)
		}},
}}

var sqlcChoices = []string{"hide", "show"}

var migrationFormats = []string{"goose", "golang-migrate", "dbmate", tern, "atlas", "plain"}

// tern migrates PostgreSQL only.
const tern = "tern"

// Engines returns the supported database engines.
func Engines() []string          { return slices.Clone(engines) }
func MigrationFormats() []string { return slices.Clone(migrationFormats) }

var relayTable = table[Relay]{what: "relay", keys: []key[Relay]{
	{"shards", kindInteger, false,
		"the number of outbox shards, from 1 to 1024; default 64",
		func(d *decoder, p source.Pair, r *Relay) {
			d.integer(p, 1, MaxShards, &r.Shards)
		}},
	{"retention", kindSpan, false, "how long published events are kept; default 0, not at all",
		func(d *decoder, p source.Pair, r *Relay) {
			d.span(p, MaxRetention, &r.Retention)
		}},
	{"dead_retention", kindSpan, false, "how long dead letters are kept; default 0, for ever",
		func(d *decoder, p source.Pair, r *Relay) {
			d.span(p, MaxRetention, &r.DeadRetention)
		}},
	{"mode", kindText, false, "how events are published: poll or debezium; default poll",
		(*decoder).relayMode},
}}

var defaultsTable = table[draft]{what: "defaults", keys: []key[draft]{
	{"topic", kindText, false, "the default topic for events",
		func(d *decoder, p source.Pair, c *draft) {
			checkTopic(wordOf(p.Value), false, d.add)
			c.defaultTopic = p.Value.Text
		}},
	{"retry", kindMapping, false, "the default retry policy for events",
		func(d *decoder, p source.Pair, c *draft) {
			retryTable.decode(d, p.Value, p.Key.Pos, &c.defaultRetry)
		}},
}}

var jsonTable = table[draft]{what: "json", keys: []key[draft]{
	{"case", kindText, false, "the naming style of members without a json_name; default snake_case",
		func(d *decoder, p source.Pair, c *draft) {
			d.choose(p, jsonCases, &c.jsonCase)
		}},
	{"allow_zero", kindBool, false, "true: the zero timestamp and uuid can be written",
		func(_ *decoder, p source.Pair, c *draft) { c.allowZero = p.Value.Text == "true" }},
}}

var jsonCases = []string{snakeCase, camelCase, pascalCase, kebabCase}

// catalogue decodes t into a draft. It returns nil if t is unreadable, empty, not a mapping, or in
// another version of the language.
func (d *decoder) catalogue(t *Text) *draft {
	ignored := d.ignored(t.directives)
	root, file := t.root, t.Name
	switch {
	case root == nil || root.Kind == source.Invalid:
		return nil
	case root.IsEmpty():
		d.add(diag.New(diag.ValueEmpty, diag.Pos{File: file}, "the catalogue is empty").
			WithHelp("start with: outboxgen: %d", LanguageVersion))
		return nil
	case root.Kind != source.Mapping:
		d.add(diag.New(diag.ValueKind, root.Pos, "a catalogue must be a mapping, not %s",
			root.Kind))
		return nil
	}
	if !d.readsVersion(root) {
		return nil
	}
	c := &draft{pos: root.Pos, ignored: ignored, isCopy: t.isCopy}
	c.File, c.Imports, c.refusedImports = file, t.Imports, t.refusedImports
	c.Relay.Shards = DefaultShards
	if t.isCopy {
		c.Go, d.spellings = t.settings, t.settings.Initialisms
		c.Imports = typeImports(t.Imports)
		copyTable.decode(d, root, root.Pos, c)
		d.contracts(c, t.customTypes)
		return c
	}
	d.goSettings(root, c)
	tableFor(t).decode(d, root, root.Pos, c)
	d.contracts(c, c.customTypesOfImports())
	return c
}

// goSettings reads the key go, on which the Go names of all declarations depend.
func (d *decoder) goSettings(root *source.Node, c *draft) {
	p := root.Get("go")
	if p == nil || p.Value.Kind != source.Mapping {
		return // The catalogue's table reports it.
	}
	before := len(d.list)
	goTable.decode(d, p.Value, p.Key.Pos, &c.Go)
	d.spellings = c.Go.Initialisms
	if c.Go.Payloads != "" && len(d.list) == before {
		d.payloadsDir(p.Value.Get("payloads").Value.Pos, c)
	}
}

// payloadsDir checks that go.payloads can hold a package that is named after the directory.
func (d *decoder) payloadsDir(pos diag.Pos, c *draft) {
	d.goPackage(&source.Node{Text: path.Base(c.Go.Payloads), Pos: pos}, new(string))
	taken := []string{".", "outboxdb", "internal/outboxstore"}
	isTaken := false
	for _, i := range c.Imports {
		taken = append(taken, i.Name)
		isTaken = isTaken || strings.EqualFold(path.Join(c.Go.Payloads, i.Name), c.Go.Dir)
	}
	for _, below := range taken {
		isTaken = isTaken || strings.EqualFold(path.Join(c.Go.Dir, below), c.Go.Payloads)
	}
	if isTaken {
		d.add(diag.New(diag.DirPath, pos, "%s has another generated package", c.Go.Payloads).
			WithHelp("choose a separate directory, such as api/payloads"))
	}
}

// readsVersion reports whether the catalogue is in the version of the language that Parse reads. If
// it is in another one, any further diagnostic would mislead.
func (d *decoder) readsVersion(root *source.Node) bool {
	p := root.Get("outboxgen")
	if p == nil || p.Value.Kind != source.Scalar || !isInteger(p.Value) || p.Value.Text == "1" {
		return true
	}
	d.add(diag.New(diag.LanguageVersion, p.Value.Pos,
		"this outboxgen reads version %d of the language, not %s", LanguageVersion, p.Value.Text).
		WithHelp("write outboxgen: %d, or install a newer outboxgen", LanguageVersion))
	return false
}
