package gen

import (
	"bytes"
	"fmt"
	"go/format"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"text/template"
	"time"

	"github.com/outboxgen/outboxgen/gen/beside"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/internal/canonical"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/output"
)

const handlersFile = "outbox_handlers.gen.go"

// HandlersView describes the generated Handlers type.
type HandlersView struct {
	Package, Type     string
	Consumers, Queues []handlerField
	Routes            []*catalogue.Endpoint
	Scoped            bool     // a route has "scope: caller"
	Imported          []string // versioned names of events that only other services have
	Tx                dialect.GoType
	HasHandlers       bool // the catalogue has a consumer, a job or an endpoint
	RetainsEvents     bool // the catalogue has a relay.retention
	taken             takenNames
}

type handlerField struct{ Name, GoName, Field string }

// takenNames is a set of Go names in one scope.
type takenNames map[string]bool

// free returns the first of the names that is not taken. If all are taken, it returns the last name
// with a number appended, such as ServiceHandlers2.
func (taken takenNames) free(names ...string) string {
	for _, name := range names {
		if !taken[name] {
			return name
		}
	}
	for n := 2; ; n++ {
		if name := names[len(names)-1] + strconv.Itoa(n); !taken[name] {
			return name
		}
	}
}

// NewHandlersView describes the Handlers type of a catalogue. others holds the sources of the
// package's other files, and the view avoids the names that they declare.
func NewHandlersView(c *catalogue.Catalogue, others [][]byte) HandlersView {
	v := HandlersView{Package: c.Go.Package, Imported: importedTypes(c), taken: takenNames{}}
	v.Tx = dialect.Of(c.Database.Engine).Driver(c.Database.Driver).Tx
	v.HasHandlers = len(c.Consumers)+len(c.Jobs)+len(c.Endpoints) > 0
	v.RetainsEvents = c.Relay.Retention > 0
	for _, source := range others {
		for _, name := range beside.Declared(source) {
			v.taken[name] = true
		}
	}
	for _, t := range c.Types {
		v.taken[t.GoName] = true
	}
	v.Type = v.taken.free("Handlers", "ServiceHandlers")
	fields := takenNames{
		"API": true, "Scope": true, "Middleware": true, "Elsewhere": true, "Bind": true,
	}
	field := func(name, goName, kind string) handlerField {
		f := handlerField{name, goName, fields.free(goName, goName+kind)}
		fields[f.Field] = true
		return f
	}
	for _, r := range c.Consumers {
		v.Consumers = append(v.Consumers, field(r.Identity(), r.GoName, "Consumer"))
	}
	for _, q := range c.Queues {
		if len(q.Jobs) > 0 {
			v.Queues = append(v.Queues, field(q.Name, q.GoName, "Queue"))
		}
	}
	for _, e := range c.Endpoints {
		if e.Path != "" {
			v.Routes, v.Scoped = append(v.Routes, e), v.Scoped || e.Scope != "none"
		}
	}
	return v
}

func importedTypes(c *catalogue.Catalogue) []string {
	names := map[string]bool{}
	for _, i := range c.Imports {
		if i.Contract != nil {
			for _, e := range i.Contract.Events {
				names[e.TypeName()] = true
			}
		}
	}
	for _, e := range c.Events {
		delete(names, e.TypeName())
	}
	return slices.Sorted(maps.Keys(names))
}

// importSpec returns the import spec for a path. The spec has an alias if the generated package
// declares the name that the import would otherwise have.
func (v HandlersView) importSpec(importPath string) string {
	if name := path.Base(importPath); v.taken[name] {
		return v.taken.free(name) + " " + strconv.Quote(importPath)
	}
	return strconv.Quote(importPath)
}

// addHandlers adds the file with the Handlers type. It must run after the package's other files
// have been planned, because it avoids the names that they declare.
func (g *generator) addHandlers() error {
	dir := g.catalogue.Go.Dir
	others := slices.DeleteFunc(GoSources(g.Dir, dir),
		func(source []byte) bool { return output.HasMarker(source, output.Marker) })
	for _, f := range g.plan.Files {
		if path.Dir(f.Path) == dir && path.Ext(f.Path) == ".go" &&
			bytes.Contains(f.Data, []byte("Handlers")) { // parsing every file would be slow
			others = append(others, f.Data)
		}
	}
	v, name := NewHandlersView(g.catalogue, others), path.Join(dir, handlersFile)
	// Fields follow the catalogue's order, so that branches merge. If the existing file differs
	// only in the order of its fields, that order is kept.
	before, _ := fs.ReadFile(g.Dir, name)
	_, before = canonical.CutHeader(before)
	data, err := v.orderedAs(before).render()
	if err == nil && !canonical.Equal(name, before, data) {
		data, err = v.render()
	}
	if err == nil {
		g.add(name, data, output.Marker)
	}
	return err
}

// orderedAs returns v with its fields in the order that they have in source.
func (v HandlersView) orderedAs(source []byte) HandlersView {
	places := map[string]int{}
	for i, word := range bytes.Split(source, []byte(`"`)) {
		places[string(word)] = i
	}
	byPlace := func(a, b handlerField) int { return places[a.Field] - places[b.Field] }
	v.Consumers = slices.SortedStableFunc(slices.Values(v.Consumers), byPlace)
	v.Queues = slices.SortedStableFunc(slices.Values(v.Queues), byPlace)
	return v
}

func (v HandlersView) render() ([]byte, error) {
	t, err := template.New("handlers.go.tmpl").
		Funcs(template.FuncMap{"free": v.taken.free, "import": v.importSpec}).
		ParseFS(embedded.Templates, "handlers/handlers.go.tmpl")
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if err := t.Execute(&text, v); err != nil {
		return nil, err
	}
	return format.Source(text.Bytes())
}

// GoSources returns the readable Go files in dir, except handlersFile.
func GoSources(files fs.FS, dir string) (sources [][]byte) {
	entries, _ := fs.ReadDir(files, dir) // it may not exist yet
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if path.Ext(name) != ".go" || e.Name() == handlersFile {
			continue
		}
		if info, err := fs.Stat(files, name); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if data, err := fs.ReadFile(files, name); err == nil {
			sources = append(sources, data)
		}
	}
	return sources
}

// startingPoints returns a note for each new consumer that says which event it starts with. It
// skips a consumer if no earlier events can exist: this is the first run, and the consumer handles
// only the service's own events.
func (g *generator) startingPoints() (notes []string) {
	known := map[string]bool{}
	for name, c := range g.old.Model.Consumers {
		known[append(slices.Clip(c.PreviousNames), name)[0]] = true
	}
	hasHistory := func(e *catalogue.Event) bool {
		return g.old.Catalogue != "" || e.Import != nil || e.External
	}
	for _, c := range g.catalogue.Consumers {
		switch {
		case known[c.Identity()], !slices.ContainsFunc(c.Handles, hasHistory):
		case c.Since.IsZero():
			notes = append(notes, fmt.Sprintf("consumer %s starts with the oldest event that the "+
				"broker has; to skip earlier events, set since to a time", c.Name))
		default:
			notes = append(notes, fmt.Sprintf("consumer %s starts with the events enqueued "+
				"since %s", c.Name, c.Since.Format(time.RFC3339Nano)))
		}
	}
	return notes
}
