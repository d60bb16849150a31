package compat

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// Breaks is the set of dependants that a change breaks.
type Breaks uint8

// The dependants that a change can break.
const (
	OldReaders Breaks = 1 << iota // deployed readers of new events
	NewReaders                    // the next release, reading stored events
	Source                        // Go code that uses the generated package
	Topology                      // the routing from producers to consumers
	Storage                       // the tables
)

// wire is the set for a change after which neither release can read all of the other's events.
const wire = OldReaders | NewReaders

var breaksNames = []string{"old readers", "new readers", "source", "topology", "storage"}

// Names returns the names of the members, such as "old readers".
func (b Breaks) Names() []string {
	var names []string
	for i, name := range breaksNames {
		if b&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Change is one difference between two catalogues.
type Change struct {
	// Subject names the changed item, such as order.placed@1.note, Money.amount or relay.shards.
	Subject string
	Text    string // a one-line description
	Rule    string // the diag rule that it violates, or ""
	// Severity is that of the rule. Only an Error is breaking.
	Severity diag.Severity
	Breaks   Breaks
	Help     string // a suggested fix, or ""
	Reaches  string // for a shared type, the affected events, topics and consumers
	// Accepted is the exception that allows the change, or nil.
	Accepted *catalogue.Exception
	// Consumers handle the changed events. Only NameConsumers sets the field.
	Consumers []Consumer

	// at and was are the paths of keys to the changed item in the new and in the old catalogue. If
	// was is nil, the old path is the same as at.
	at, was []string
	// spent are the exceptions that the old catalogue already had.
	spent []string
	// reserved marks the removal of an enum value or union variant that is now listed as reserved.
	// Compare makes such a removal a warning, unless it breaks a reader.
	reserved bool
}

// nowhere is the value of Change.was for an item that the old catalogue does not have.
var nowhere = []string{}

// Breaking reports whether the change is breaking and no exception allows it.
func (c Change) Breaking() bool {
	return c.Rule != "" && c.Severity == diag.Error && c.Accepted == nil
}

// Compare returns the differences between two models: breaking changes, then warnings, then
// compatible changes, each sorted by subject.
func Compare(old, next lock.Model) []Change {
	c := &comparer{old: old, next: next, before: versions(old), after: versions(next)}
	c.pairs = newTypePairs()
	c.protos = protoscan.Cache{}
	c.avros = avroCache{}
	c.oldBodies = bodies(old)
	c.nextBodies = bodies(next)
	c.indexEvents()
	c.consumerNames = c.renamedConsumers()

	c.compareSettings()
	c.compareScope()
	c.compareTypes()
	c.compareEvents()
	c.compareSchemas()
	c.compareConsumers()
	c.compareQueues()
	c.compareJobs()
	c.compareEndpoints()
	c.compareBodies()
	c.compareMethods()
	c.reportNewPersonalData()

	Since(old, c.changes)
	for i := range c.changes {
		change := &c.changes[i]
		change.Text = escape.Line(change.Text)
		change.Help = escape.Line(change.Help)
		if change.reserved && change.Breaks&wire == 0 {
			change.Severity = diag.Warning
		}
	}
	sortChanges(c.changes)
	return c.changes
}

func sortChanges(changes []Change) {
	slices.SortStableFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Subject, b.Subject))
	})
}

// OfImport attributes changes in another service's catalogue to its import.
func OfImport(name string, changes []Change) []Change {
	changes = slices.DeleteFunc(changes, func(c Change) bool {
		return c.Rule == diag.FieldDefaultNotZero // Only producers are affected.
	})
	for i := range changes {
		c := &changes[i]
		c.Subject, c.Text = name+":"+c.Subject, name+": "+c.Text
		c.at, c.was = []string{"imports", name}, nil
	}
	return changes
}

func (c Change) rank() int {
	if c.Rule == "" {
		return int(diag.Info) + 1
	}
	return int(c.Severity)
}

// comparer collects the changes from one model to the next.
type comparer struct {
	old, next lock.Model
	changes   []Change

	oldBodies, nextBodies map[string]body

	before, after map[string][]int    // the versions of each event in the old and in the new model
	reached       map[string][]string // the events and bodies that use a type in the old model
	renamed       map[string]string   // the new names of renamed types, by their old names
	consumerNames map[string]string   // the new names of renamed consumers, by their old names
	eventNames    map[string]string   // events of the new model, by their previous names
	hasConsumer   map[string]bool     // events that a consumer of the new model handles
	pairs         *typePairs
	protos        protoscan.Cache // the .proto files of both models
	avros         avroCache
	// structural compares named types by their content even if their names are equal.
	structural bool
}

// addCompatible adds a change that breaks nobody.
func (c *comparer) addCompatible(at []string, subject, text string) {
	c.changes = append(c.changes, Change{Subject: subject, Text: text, at: at})
}

// addViolation adds a change that breaks a rule.
func (c *comparer) addViolation(rule string, whom Breaks, at []string, subject, text, help string) {
	c.changes = append(c.changes, Change{
		Subject: subject, Text: text, Rule: rule, Severity: diag.SeverityOf(rule), Breaks: whom,
		Help: help, at: at,
	})
}

// last returns the change that was added last.
func (c *comparer) last() *Change { return &c.changes[len(c.changes)-1] }

// keys returns the keys of either map, sorted.
func keys[V any](a, b map[string]V) []string {
	all := maps.Clone(a)
	if all == nil {
		all = map[string]V{}
	}
	maps.Copy(all, b)
	return slices.Sorted(maps.Keys(all))
}

// without returns the elements of a that b lacks.
func without(a, b []string) []string {
	inB := setOf(slices.Values(b))
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return inB[s] })
}

func setOf(names iter.Seq[string]) map[string]bool {
	set := map[string]bool{}
	for name := range names {
		set[name] = true
	}
	return set
}

// below returns the path to a key below a place in the catalogue.
func below(at []string, keys ...string) []string { return slices.Concat(at, keys) }

// was describes a changed value for a message, in the form "next, but was old".
func was(old, next string) string {
	none := func(s string) string { return cmp.Or(s, "not set") }
	return none(next) + ", but was " + none(old)
}

func list(names []string) string { return strings.Join(names, ", ") }
