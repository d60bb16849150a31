package catalogue

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// Import is another catalogue, whose events consumers handle or whose types fields have.
type Import struct {
	Name string // also the name of its generated Go package
	From Location
	// Events are those that consumers handle or lift, sorted: payment.settled@1.
	Events []string
	// Types are the named types that the catalogue refers to, sorted: Money.
	Types []string
	// GoName starts the Go names of those types in this catalogue: Common. Text.Parse sets it.
	GoName string
	// Copy holds these events and types as last fetched, or is nil if they have not been
	// fetched.
	Copy *Text
	// Contract is Copy, resolved and checked. Text.Parse sets it.
	Contract *Catalogue
	Pos      diag.Pos // of the name

	// These fields hold the outcome of fetching the catalogue, if this run tried to.

	Offers  []string          // the events and types that the service has
	Renamed map[string]string // current names, keyed by former name
	Err     error             // why fetching failed
}

// Location locates another service's catalogue, by Module, by Ref or by File alone.
type Location struct {
	// File is the catalogue's path, relative to this catalogue or to the module or repository root.
	File   string
	Module string // as PATH@VERSION, or ""
	Git    string // the URL of a repository, or "" for this one
	Ref    string // a branch, tag or commit of the repository
}

// String describes the location for messages.
func (l Location) String() string {
	switch {
	case l.Module != "":
		return l.Module + "/" + l.File
	case l.Git != "":
		return l.Git + " " + l.Ref + ":" + l.File
	case l.Ref != "":
		return l.Ref + ":" + l.File
	default:
		return l.File
	}
}

// Used returns the events and types that the copy must have.
func (i *Import) Used() []string { return slices.Concat(i.Events, i.Types) }

// CopyName returns the path of an import's copy, from the catalogue's directory.
func (i *Import) CopyName() string { return path.Join("outboxgen.imports", i.Name+".yaml") }

// defaultCatalogue is the file that a module or git location refers to if it names none.
const defaultCatalogue = "outbox.yaml"

var importTable = table[Location]{what: "an import", keys: []key[Location]{
	{"file", kindText, false, "the catalogue's path from the root; default outbox.yaml",
		func(_ *decoder, p source.Pair, l *Location) { l.File = p.Value.Text }},
	{"module", kindText, false, "a Go module and its version: github.com/acme/payments@v1.4.0",
		func(d *decoder, p source.Pair, l *Location) {
			l.Module = d.matching(p, modulePattern, "github.com/acme/payments@v1.4.0")
		}},
	{"git", kindText, false, "the URL of a git repository; default this repository",
		func(d *decoder, p source.Pair, l *Location) {
			l.Git = d.matching(p, gitPattern, "https://git.example/acme/payments.git")
		}},
	{"ref", kindText, false, "a branch, tag or commit of the repository, such as main",
		func(d *decoder, p source.Pair, l *Location) {
			l.Ref = d.matching(p, refPattern, "main")
		}},
}}

// These patterns reject a leading hyphen, so that go and git cannot mistake a value for an option.
var (
	modulePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._~/-]*@v[0-9][A-Za-z0-9.+-]*$`)
	gitPattern    = regexp.MustCompile(`^[A-Za-z0-9./~][^\s]*$`)
	refPattern    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._/+-]*$`)
)

// matching returns the value of p if it matches pattern. Otherwise it reports the value, suggests
// example, and returns "".
func (d *decoder) matching(p source.Pair, pattern *regexp.Regexp, example string) string {
	if pattern.MatchString(p.Value.Text) {
		return p.Value.Text
	}
	d.add(diag.New(diag.ValueUnknown, p.Value.Pos, "%q cannot be %s", p.Value.Text, p.Key.Text).
		WithHelp("write something like %s", example))
	return ""
}

// imports reads the location of each imported catalogue, and collects the events and types that
// this catalogue uses from it.
func (t *Text) imports() []*Import {
	p := t.root.Get("imports")
	d := &decoder{}
	defer func() { t.problems.Add(d.list...) }()
	if p == nil || !d.fits(*p, kindMapping) {
		return nil
	}
	var all []*Import
	types := t.usedTypes()
	for _, entry := range p.Value.Pairs {
		i := &Import{Name: entry.Key.Text, Pos: entry.Key.Pos}
		ok := d.importName(entry.Key) && d.location(entry, importTable.what, &i.From)
		if ok && i.From == (Location{File: path.Base(t.Name)}) {
			d.add(diag.New(diag.ImportPlace, entry.Value.Pos, "%q is this catalogue itself",
				i.From.File).WithHelp("remove the import and refer to the events by name"))
			ok = false
		}
		if ok {
			i.Events, i.Types = t.eventsOf(i.Name), types[i.Name]
			all = append(all, i)
		} else {
			t.refusedImports = append(t.refusedImports, i.Name)
		}
	}
	return all
}

// location reads a catalogue's location: a path, or a mapping with a module or a git ref. It
// reports whether the location is valid. what describes the entry in messages.
func (d *decoder) location(entry source.Pair, what string, l *Location) bool {
	before := len(d.list)
	switch {
	case entry.Value.Kind != source.Mapping:
		if d.fits(entry, kindText) {
			l.File = entry.Value.Text
		}
	default:
		table[Location]{what, importTable.keys}.decode(d, entry.Value, entry.Key.Pos, l)
		if l.Module != "" && l.Ref+l.Git != "" || l.Module+l.Ref == "" && len(d.list) == before {
			d.add(diag.New(diag.ImportPlace, entry.Value.Pos,
				"%s needs either a module or a git ref", what).
				WithHelp("write {module: …@v1.4.0}, {git: …, ref: main}, or the path of a file"))
		}
		l.File = cmp.Or(l.File, defaultCatalogue)
	}
	if len(d.list) == before {
		d.importFile(entry.Value.Pos, what, *l)
	}
	return len(d.list) == before
}

// importFile checks the path of a catalogue.
func (d *decoder) importFile(pos diag.Pos, what string, l Location) {
	help := ""
	switch isRemote := l.Module+l.Ref != ""; {
	case strings.Contains(l.File, "://") || strings.Contains(l.File, "@"):
		help = "write {git: URL, ref: main} or {module: PATH@v1.4.0}"
	case strings.Contains(l.File, `\`):
		help = "use forward slashes, even on Windows"
	case path.IsAbs(l.File) || path.Clean(l.File) != l.File:
		help = "write a clean relative path, such as ../payments/outbox.yaml"
	case isRemote && !fs.ValidPath(l.File):
		help = "make it relative to the module or repository root"
	case path.Ext(l.File) == ".json" && what == listedService: // an AsyncAPI document
		return
	case path.Ext(l.File) != ".yaml" && path.Ext(l.File) != ".yml":
		help = "name the file: " + path.Join(l.File, defaultCatalogue)
	default:
		return
	}
	d.add(diag.New(diag.ImportPlace, pos, "%q is not the path of a catalogue", l.File).
		WithHelp("%s", help))
}

// eventsOf returns the events of an import that consumers handle or lift.
func (t *Text) eventsOf(name string) []string {
	var events []string
	consumers := t.root.Get("consumers")
	if consumers == nil {
		return nil
	}
	for _, consumer := range consumers.Value.Pairs {
		for _, key := range []string{"handles", "lifts"} {
			p := consumer.Value.Get(key)
			if p == nil {
				continue
			}
			for _, item := range p.Value.Items {
				if event, ok := strings.CutPrefix(item.Text, name+":"); ok {
					events = append(events, event)
				}
			}
		}
	}
	slices.Sort(events)
	return slices.Compact(events)
}

// contracts parses the local copy of each import, sets the import's Contract, and adds its types to
// c. It reports a copy that is needed but missing.
func (d *decoder) contracts(c *draft, custom customTypes) {
	for _, i := range c.Imports {
		switch {
		case i.Err != nil:
			d.add(diag.New(diag.ImportCopy, i.Pos, "%s cannot be fetched from %s: %v", i.Name,
				i.From, i.Err).WithHelp("check the location of its catalogue"))
			continue
		case i.Copy == nil && len(i.Used()) > 0:
			d.add(diag.New(diag.ImportCopy, i.Pos, "%s has not been fetched from %s", i.Name,
				i.From).WithHelp("run outboxgen generate"))
			continue
		case i.Copy == nil:
			continue
		}
		var list diag.List
		copied := i.copyFor(c.Go, custom)
		copied.isListed = d.dropsUnknown
		i.Contract, list = copied.Parse()
		d.list.Add(list...)
		if i.Contract == nil {
			continue
		}
		i.GoName = d.camel(i.Name)
		c.importedTypes = append(c.importedTypes, i.qualifiedTypes(copied)...)
		i.Contract.Database.Engine = c.Database.Engine
		for _, e := range i.Contract.Events {
			e.Import = i
		}
	}
}

// EventNames returns the names of the events that the text declares, such as order.placed@1.
func (t *Text) EventNames() []string { return t.namesIn("events") }

// Declared returns the names of the text's events and named types.
func (t *Text) Declared() []string { return append(t.EventNames(), t.namesIn("types")...) }

func (t *Text) namesIn(section string) []string {
	var names []string
	if t == nil || t.root == nil {
		return nil
	}
	if p := t.root.Get(section); p != nil {
		for _, entry := range p.Value.Pairs {
			names = append(names, entry.Key.Text)
		}
	}
	return names
}

// Renamed maps former event names to current ones.
func (t *Text) Renamed() map[string]string {
	names := map[string]string{}
	if t.root == nil {
		return names
	}
	if events := t.root.Get("events"); events != nil {
		for _, e := range events.Value.Pairs {
			if former := e.Value.Get("previous_names"); former != nil {
				for _, item := range former.Value.Items {
					names[item.Text] = e.Key.Text
				}
			}
		}
	}
	return names
}
