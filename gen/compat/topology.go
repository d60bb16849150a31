package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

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

// compareImports compares the imported services. Each import has its own Go package, so renaming an
// import breaks code.
func (c *comparer) compareImports() {
	old, next := c.old.Imports, c.next.Imports
	for _, name := range keys(old, next) {
		_, before := old[name]
		_, now := next[name]
		at, service := []string{"imports", name}, next[name].Service
		switch {
		case before && now && old[name] != next[name] && c.acceptsFormerService(name):
			c.addCompatible(at, name, fmt.Sprintf("import %s refers to %s", name,
				was(old[name].Service, service)))
		case before && now && old[name] != next[name]:
			c.addViolation(diag.ServiceSame, Topology, at, name,
				fmt.Sprintf("import %s refers to %s: consumers will park messages from the old "+
					"service", name,
					was(old[name].Service, service)),
				fmt.Sprintf("list both %s and %s under the sources of its consumers",
					old[name].Service, service))
		case before && now:
		case before && importOf(old[name].Service, next, old) != "":
			to := importOf(old[name].Service, next, old)
			c.addViolation(diag.PackageSamePath, Source, []string{"imports", to}, to,
				fmt.Sprintf("import %s and its package are renamed to %s: code that imports it "+
					"will not compile", name, to), "change that code in the same release")
			c.last().was = at
		case before:
			c.addCompatible(at, name,
				fmt.Sprintf("removes import %s of %s", name, old[name].Service))
		case importOf(service, old, next) == "":
			c.addCompatible(at, name, fmt.Sprintf("import %s refers to %s", name, service))
		}
	}
}

// importOf returns the name under which among imports a service, or "". It skips the names that are
// also in others.
func importOf(service string, among, others map[string]lock.Import) string {
	for _, name := range keys(among, nil) {
		if _, ok := others[name]; !ok && among[name].Service == service {
			return name
		}
	}
	return ""
}

// byNewName returns the names that the new catalogue has for events of the old one. It follows
// renamed events and renamed imports.
func (c *comparer) byNewName(events []string) []string {
	events = slices.Clone(events)
	for i, event := range events {
		name, rest, isForeign := strings.Cut(event, ":")
		if _, ok := c.next.Events[event]; !isForeign && !ok {
			events[i] = cmp.Or(c.renamedEvent(event), event)
		}
		if _, ok := c.next.Imports[name]; !isForeign || ok {
			continue
		}
		if to := importOf(c.old.Imports[name].Service, c.next.Imports, nil); to != "" {
			events[i] = to + ":" + rest
		}
	}
	return events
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

// formerConsumer returns what a consumer was called in the old catalogue, which may be the same.
func (c *comparer) formerConsumer(name string) string {
	for former, now := range c.consumerNames {
		if now == name {
			return former
		}
	}
	return name
}

func (c *comparer) compareConsumers() {
	renamed := c.consumerNames
	for _, name := range keys(c.old.Consumers, c.next.Consumers) {
		old, before := c.old.Consumers[name]
		next, now := c.next.Consumers[name]
		at := []string{"consumers", name}
		switch to, isRenamed := renamed[name]; {
		case isRenamed && identity(to, c.next.Consumers[to]) == identity(name, old):
			c.addCompatible([]string{"consumers", to}, to,
				fmt.Sprintf("consumer %s is renamed to %s; the "+
					"inbox and brokers keep using its original name", name, to))
			c.compareConsumer(to, name, old, c.next.Consumers[to])
		case isRenamed:
			help := "write previous_names: [" + list(formerNames(name, old)) + "] to keep its inbox"
			if len(c.next.Consumers[to].PreviousNames) > 0 {
				help = "keep " + name + " until it has no messages left: consumers cannot merge " +
					"inboxes"
			}
			c.addViolation(diag.ConsumerSameName, Topology|Source, []string{"consumers", to}, to,
				fmt.Sprintf("consumer %s is renamed to %s: redelivered events would be handled "+
					"twice",
					name, to),
				help)
			c.last().was = at
		case before && now:
			c.compareConsumer(name, name, old, next)
		case before && !slices.ContainsFunc(old.Handles, c.isThere):
			c.addCompatible(at, name, "removes consumer "+name+", whose events were removed")
		case before:
			c.addViolation(diag.ConsumerNoDelete, Topology|Source, at, name,
				fmt.Sprintf("removes consumer %s: its messages in transit will not be handled",
					name),
				"let it finish its backlog first, then add an exception (breaking.allow)")
			if !slices.ContainsFunc(without(handled(old), old.Retiring), c.isThere) {
				c.last().Severity, c.last().Help = diag.Warning, checkDrained
			}
		case !isTarget(renamed, name):
			c.addCompatible(at, name,
				fmt.Sprintf("adds consumer %s of %s", name, list(next.Handles)))
		}
	}
}

// isThere reports whether an event that a consumer handled still exists, possibly under a new name.
func (c *comparer) isThere(event string) bool {
	_, ok := c.next.Events[event]
	return ok || strings.Contains(event, ":") || c.renamedEvent(event) != ""
}

// formerNames returns the previous_names that a consumer needs after a rename: the existing ones
// and then name. The inbox uses the first of them, and code may use any.
func formerNames(name string, c lock.Consumer) []string {
	return append(slices.Clone(c.PreviousNames), name)
}

// identity returns the name by which the inbox knows a consumer.
func identity(name string, c lock.Consumer) string {
	if len(c.PreviousNames) > 0 {
		return c.PreviousNames[0]
	}
	return name
}

// renamedConsumers pairs each removed consumer with the new consumer that lists it as a previous
// name. Failing that, it chooses a new consumer that handles the same events, in any version.
func (c *comparer) renamedConsumers() map[string]string {
	byEvents := func(in, but map[string]lock.Consumer) map[string][]string {
		found := map[string][]string{}
		for _, name := range keys(in, nil) {
			if _, ok := but[name]; !ok {
				events := list(names(in[name].Handles))
				found[events] = append(found[events], name)
			}
		}
		return found
	}
	gone := byEvents(c.old.Consumers, c.next.Consumers)
	added := byEvents(c.next.Consumers, c.old.Consumers)
	renamed := map[string]string{}
	for name, next := range c.next.Consumers {
		for _, former := range next.PreviousNames {
			if _, was := c.old.Consumers[former]; was {
				renamed[former] = name
			}
		}
	}
	for events, names := range gone {
		if len(names) == 1 && len(added[events]) == 1 && renamed[names[0]] == "" {
			renamed[names[0]] = added[events][0]
		}
	}
	return renamed
}

// names returns the names of events without their versions, each once.
func names(events []string) []string {
	var all []string
	for _, event := range events {
		base, _ := splitVersion(event)
		all = append(all, base)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func isTarget(renamed map[string]string, name string) bool {
	for _, to := range renamed {
		if to == name {
			return true
		}
	}
	return false
}

// The defaults of a consumer's on_failure and unknown keys.
const holds, waits = "hold", "wait"

// handled returns the events that a consumer receives: those that it handles, and those that it
// lifts to a later version.
func handled(c lock.Consumer) []string { return slices.Concat(c.Handles, c.Lifts) }

// compareConsumer compares a consumer with its old declaration, which may have had another name.
func (c *comparer) compareConsumer(name, former string, old, next lock.Consumer) {
	at := []string{"consumers", name}
	known := append(slices.Clone(next.PreviousNames), name)
	if identity(former, old) != identity(name, next) {
		c.addViolation(diag.ConsumerSameName, Topology, below(at, "previous_names"), name,
			fmt.Sprintf("the inbox name of %s is %s: redelivered events would be handled twice",
				name,
				was(identity(name, old), identity(name, next))),
			"keep the first of its previous names")
	} else if gone := without(formerNames(former, old), known); len(gone) > 0 {
		c.addViolation(diag.ConsumerSameName, Source, below(at, "previous_names"), name,
			fmt.Sprintf("code can no longer refer to %s by its former name %s", name, list(gone)),
			"keep it for as long as code uses it")
	}
	if old.Deprecated != next.Deprecated {
		c.addCompatible(at, name, deprecation(name, next.Deprecated))
	}
	before := c.byNewName(handled(old))
	for _, event := range without(before, handled(next)) {
		if _, ok := c.next.Events[event]; !ok && !strings.Contains(event, ":") {
			c.checkRemovedVersion(name, at, event, next)
			continue // compareEvents reports the removal of the event itself.
		}
		c.reportDroppedSubscription(name, event, old, next)
	}
	c.reportAddedSubscriptions(name, before, handled(next))
	c.compareSince(name, old.Since, next.Since)
	c.compareExtraTopics(name, old.ExtraTopics, next.ExtraTopics)
	c.compareLifts(name, at, old, next)
	c.compareSources(name, old, next)
	if forgetsSooner(old.Retention, next.Retention) {
		c.addViolation(diag.ConsumerRetentionNoShrink, Topology, below(at, "retention"), name,
			fmt.Sprintf("%s remembers events for %s, not for %s: later redeliveries are "+
				"applied again", name, orEver(next.Retention), orEver(old.Retention)),
			"keep it longer than any redelivery or replay can take")
	}
	for _, s := range []struct{ key, old, next string }{
		{"max_attempts", number(old.MaxAttempts), number(next.MaxAttempts)},
		{"retry", old.Backoff, next.Backoff},
		{"on_failure", cmp.Or(old.OnFailure, holds), cmp.Or(next.OnFailure, holds)},
		{"unknown", cmp.Or(old.Unknown, waits), cmp.Or(next.Unknown, waits)},
		{"isolation", old.Isolation, next.Isolation},
		{"cancel_slow_after", old.CancelSlowAfter, next.CancelSlowAfter},
		{"batch", number(max(old.Batch, 1)), number(max(next.Batch, 1))},
		{"set", number(old.Set), number(next.Set)},
	} {
		if s.old != s.next {
			c.addCompatible(below(at, s.key), name,
				fmt.Sprintf("%s of %s is %s", s.key, name, was(s.old, s.next)))
		}
	}
	c.compareEmits(name, old, next)
	declaration{c, "consumers", name}.compareEmits("emits", old.Enqueues, next.Enqueues)
}

// checkRemovedVersion reports a removed version of an event that the consumer still handles in
// another version. Its remaining messages count as an unknown version. In contrast, the messages of
// an event that was removed completely are ignored.
func (c *comparer) checkRemovedVersion(name string, at []string, event string, next lock.Consumer) {
	base, _ := splitVersion(event)
	takesOther := slices.ContainsFunc(handled(next), func(other string) bool {
		is, _ := splitVersion(other)
		return is == base
	})
	if takesOther && c.old.Events[event].Deprecated != "" {
		c.addViolation(diag.ConsumerSubscriptionNoDelete, Topology, below(at, "handles"), name,
			fmt.Sprintf("%s no longer recognises %s: remaining messages wait and block their keys",
				name, event),
			fmt.Sprintf("check for them with outboxgen retire %s", event))
		c.last().Severity = diag.Warning
	}
}

// hasImpliedSources reports whether a consumer's sources were not declared, but follow from its
// events, some of which are imported.
func hasImpliedSources(m lock.Model, consumer lock.Consumer) bool {
	services, isForeign := []string{}, false
	for _, event := range handled(consumer) {
		service := m.Service
		if name, _, ok := strings.Cut(event, ":"); ok {
			service, isForeign = m.Imports[name].Service, true
		}
		services = append(services, service)
	}
	return isForeign && len(without(services, consumer.Sources)) == 0 &&
		len(without(consumer.Sources, services)) == 0
}

func forgetsSooner(old, next string) bool {
	return next != "" && (old == "" || duration(next) < duration(old))
}

// duration parses a duration from a model. It returns 0 for "".
func duration(s string) time.Duration {
	d, _ := time.ParseDuration(s)
	return d
}

func orEver(retention string) string {
	if retention == "" {
		return "ever"
	}
	return plain(retention)
}

// number formats n for a message. It returns "" for 0, which means that the key is not set.
func number(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

// plain formats a model's duration as a catalogue would have it: 72h0m0s becomes 72h. It returns ""
// for 0s, which means that the key is not set.
func plain(duration string) string {
	if duration == "0s" {
		return ""
	}
	if s, ok := strings.CutSuffix(duration, "m0s"); ok {
		duration = s + "m"
	}
	if s, ok := strings.CutSuffix(duration, "h0m"); ok {
		duration = s + "h"
	}
	return duration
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
