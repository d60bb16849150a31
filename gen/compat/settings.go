package compat

import (
	"fmt"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// comparePrefixes reports a changed prefix of a feature that was in use.
func (c *comparer) comparePrefixes() {
	old, next := c.old.Database.Prefixes, c.next.Database.Prefixes
	for _, p := range []struct {
		feature, old, next string
		used               bool
	}{
		{"inbox", old.Inbox, next.Inbox, len(c.old.Consumers) > 0},
		{"jobs", old.Jobs, next.Jobs, len(c.old.Jobs) > 0},
		{"idempotency", old.Idempotency, next.Idempotency, len(c.old.Endpoints) > 0},
	} {
		if subject := "database.prefixes." + p.feature; p.used && p.old != p.next {
			c.addViolation(diag.TableSameName, Storage, strings.Split(subject, "."), subject,
				subject+" is "+was(p.old, p.next)+": the code will use different tables", "keep it")
		}
	}
}

// compareSettings compares the settings that apply to the whole catalogue.
func (c *comparer) compareSettings() {
	old, next := c.old, c.next
	for _, s := range []struct {
		subject, old, next, rule string
		breaks                   Breaks
		what, help               string
	}{
		{"service", old.Service, next.Service, diag.ServiceSame, Topology,
			"consumers that check the source will not recognise its events",
			"keep it, since it need not match the repository's name; or deploy every consumer " +
				"with both names under sources, and then add an exception (breaking.allow)"},
		{"relay.shards", fmt.Sprint(old.Relay.Shards), fmt.Sprint(next.Relay.Shards),
			diag.ShardsSame, Topology, "pending events of a key lose their order",
			"change it while the outbox is empty"},
		{"database.engine", old.Database.Engine, next.Database.Engine, diag.TableSameName, Storage,
			"pending events stay in the old database", "drain the outbox first"},
		{"database.schema", old.Database.Schema, next.Database.Schema, diag.TableSameName, Storage,
			"the code will use different tables",
			"keep it, or create new tables alongside the old ones"},
		{"database.prefix", old.Database.Prefix, next.Database.Prefix, diag.TableSameName, Storage,
			"the code will use different tables",
			"keep it, or create new tables alongside the old ones"},
		{"database.driver", old.Go.Driver, next.Go.Driver, diag.PackageSamePath, Source,
			"code that passes pools or transactions will not compile",
			"change that code in the same release; the tables need no migration"},
		{"go.package", old.Go.Package, next.Go.Package, diag.PackageSamePath, Source,
			"code that imports it will not compile", "change that code in the same release"},
		{"go.dir", old.Go.Dir, next.Go.Dir, diag.PackageSamePath, Source,
			"code that imports it will not compile", "change that code in the same release"},
	} {
		switch {
		case s.old == s.next:
		case old.Database.Engine == "" && s.old == "":
			// A catalogue of types alone has no tables, and may have no package, that could break.
			c.addCompatible(strings.Split(s.subject, "."), s.subject,
				s.subject+" is "+was(s.old, s.next))
		default:
			c.addViolation(s.rule, s.breaks, strings.Split(s.subject, "."), s.subject,
				fmt.Sprintf("%s is %s: %s", s.subject, was(s.old, s.next), s.what), s.help)
		}
	}
	c.comparePrefixes()
	c.comparePropagatedHeaders()
	c.comparePayloadsPackage()
	for name, r := range map[string][2]string{
		"retention":      {old.Relay.Retention, next.Relay.Retention},
		"dead_retention": {old.Relay.DeadRetention, next.Relay.DeadRetention},
	} {
		if r[0] != r[1] {
			subject := "relay." + name
			c.addCompatible([]string{"relay", name}, subject,
				subject+" is "+was(plain(r[0]), plain(r[1])))
		}
	}
	used := sync.OnceValue(c.usedTypes)
	for _, name := range keys(old.Go.Types, next.Go.Types) {
		before, after := old.Go.Types[name], next.Go.Types[name]
		if before != after && used()[name] {
			c.addViolation(diag.FieldSameGoType, Source, []string{"go", "types", name}, name,
				fmt.Sprintf("%s in Go is %s", name, was(before, after)),
				"change the code that uses it in the same release")
		}
	}
	c.compareImports()
	c.reportNewTables()
}

// comparePayloadsPackage compares go.payloads. Adding the key breaks nothing, because the main
// package keeps aliases of the types that move.
func (c *comparer) comparePayloadsPackage() {
	old, next := c.old.Go.Payloads, c.next.Go.Payloads
	at, text := []string{"go", "payloads"}, "go.payloads is "+was(old, next)
	switch old {
	case next:
	case "":
		c.addCompatible(at, "go.payloads", text)
	default:
		c.addViolation(diag.PackageSamePath, Source, at, "go.payloads",
			text+": code that imports it will not compile", "change that code in the same release")
	}
}

// usedTypes returns the types that the old catalogue declares or uses.
func (c *comparer) usedTypes() map[string]bool {
	used := map[string]bool{}
	note := func(fields map[string]lock.Field) {
		for _, f := range fields {
			for _, name := range typeName.FindAllString(f.Type, -1) {
				used[name] = true
			}
		}
	}
	for name, t := range c.old.Types {
		used[name], used[t.Type] = true, true
		note(t.Fields)
	}
	for _, e := range c.old.Events {
		note(e.Fields)
	}
	for _, b := range c.oldBodies {
		note(b.fields)
	}
	return used
}

// reportNewTables says which tables are needed for the first time.
func (c *comparer) reportNewTables() {
	if len(c.old.Consumers) == 0 && len(c.next.Consumers) > 0 {
		c.addCompatible([]string{"consumers"}, "migrations", "needs a migration: the inbox tables")
	}
	if len(c.old.Jobs) == 0 && len(c.next.Jobs) > 0 {
		c.addCompatible([]string{"jobs"}, "migrations", "needs a migration: the job tables")
	}
	if len(c.old.Endpoints) == 0 && len(c.next.Endpoints) > 0 {
		c.addCompatible([]string{"endpoints"}, "migrations",
			"needs a migration: the idempotency key table")
	}
	if plain(c.old.Relay.Retention) == "" && plain(c.next.Relay.Retention) != "" {
		c.addCompatible([]string{"relay", "retention"}, "migrations",
			"needs a migration: the table of published events")
	}
}

// comparePropagatedHeaders warns of a removed name, which handlers and other services may read.
func (c *comparer) comparePropagatedHeaders() {
	const subject = "propagate"
	at := []string{subject}
	for _, name := range without(c.old.Propagate, c.next.Propagate) {
		c.addViolation(diag.HeadersSame, Topology, at, subject,
			fmt.Sprintf("header %s is no longer propagated", name),
			"check that no handler, in this service or another, reads it")
	}
	for _, name := range without(c.next.Propagate, c.old.Propagate) {
		c.addCompatible(at, subject, fmt.Sprintf("header %s is propagated", name))
	}
}
