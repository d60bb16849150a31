package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// Listed is an entry in a list of services.
type Listed struct {
	Name string   // identifies the entry in messages, even if its catalogue cannot be read
	From Location // paths are relative to the list
	Pos  diag.Pos
}

// maxServices bounds the memory of a run, which holds every listed catalogue.
const maxServices = 2000

const listedService = "a listed service"

const servicesDoc = "a mapping of names to catalogues, such as orders: orders/outbox.yaml"

var servicesTable = table[[]Listed]{what: "a list of services", keys: []key[[]Listed]{
	{"services", kindMapping, true, servicesDoc, (*decoder).listed},
}}

// ParseServices reads a list of an organisation's catalogues, and uses file only in diagnostics. It
// returns no entries if the list has errors.
func ParseServices(file string, data []byte) ([]Listed, diag.List) {
	f, problems := source.Load(file, data)
	if f == nil {
		return nil, problems
	}
	d := &decoder{list: problems}
	var entries []Listed
	if f.Root.Get("services") == nil {
		d.add(diag.New(diag.KeyMissing, f.Root.Pos, `a list of services needs the key "services"`).
			WithHelp("it is %s", servicesDoc))
	} else {
		servicesTable.decode(d, f.Root, f.Root.Pos, &entries)
	}
	if d.list.HasErrors() {
		return nil, d.list
	}
	return entries, d.list
}

func (d *decoder) listed(p source.Pair, entries *[]Listed) {
	if n := len(p.Value.Pairs); n == 0 || n > maxServices {
		d.add(diag.New(diag.ValueRange, p.Key.Pos,
			"the list must have from 1 to %d services, not %d", maxServices, n))
		return
	}
	for _, pair := range p.Value.Pairs {
		entry := Listed{Name: pair.Key.Text, Pos: pair.Key.Pos}
		if d.location(pair, listedService, &entry.From) {
			*entries = append(*entries, entry)
		}
	}
}

// ParseListed is like Parse for another team's catalogue, which a later release may have written.
// It removes from t all but the events, types, subscriptions and exceptions, and any unknown keys.
func (t *Text) ParseListed() (*Catalogue, diag.List) {
	t.isListed, t.directives = true, nil
	// Unknown keys stay errors if an import was refused, or its subscriptions would go unnoticed.
	if len(t.refusedImports) == 0 {
		t.problems = slices.DeleteFunc(t.problems,
			func(d diag.Diagnostic) bool { return d.Rule == diag.KeyUnknown })
	}
	if t.root == nil {
		return t.Parse()
	}
	listedKeys := append([]string{"consumers", "propagate"}, contractKeys...)
	t.root.Pairs = only(t.root.Pairs, append([]string{"breaking"}, listedKeys...))
	reduce := func(entries []source.Pair, keys ...string) {
		for _, p := range entries {
			p.Value.Pairs = only(p.Value.Pairs, keys)
		}
	}
	reduce(only(t.root.Pairs, []string{"defaults"}), readersKeys...)
	reduce(pairsUnder(t.root, "events"), readersKeys...)
	reduce(pairsUnder(t.root, "consumers"), "handles", "lifts", "sources", "extra_topics")
	// An exception for a rule of a later release cannot apply to any finding of this one.
	hasLaterRule := func(exception *source.Node) bool {
		rule := exception.Get("rule")
		return rule != nil && !slices.ContainsFunc(diag.Rules(),
			func(r diag.Rule) bool { return r.ID == rule.Value.Text })
	}
	if p := t.root.Get("breaking"); p != nil && p.Value.Get("allow") != nil {
		allowed := p.Value.Get("allow").Value
		allowed.Items = slices.DeleteFunc(allowed.Items, hasLaterRule)
		if len(allowed.Items) == 0 {
			t.root.Pairs = only(t.root.Pairs, listedKeys)
		}
	}
	return t.Parse()
}
