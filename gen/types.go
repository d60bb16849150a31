package gen

import (
	"io/fs"
	"path"

	"github.com/outboxgen/outboxgen/gen/beside"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/golang"
	"github.com/outboxgen/outboxgen/gen/internal/customtype"
	"github.com/outboxgen/outboxgen/gen/output"
)

// planTypeFiles is like planFiles for a catalogue that has only types, and therefore no store.
func (g *generator) planTypeFiles(awaitGo func() ([]golang.File, error)) error {
	g.recordError(g.addGo(awaitGo()))
	if g.catalogue.Go.Dir != "" {
		g.recordError(g.checkEvents())
	}
	g.recordError(g.addExports())
	g.recordError(g.checkNeighbours())
	g.recordError(g.addLock())
	return g.failed
}

// checkCustomTypes reports the entries of go.types that cannot work.
func (g *generator) checkCustomTypes() {
	settings := g.catalogue.Go
	for _, name := range sortedKeys(settings.Types) {
		t := settings.Types[name]
		store, _ := g.ImportPath(settings.Dir) // emitGo reports the error.
		if t.Path == store && (settings.Payloads != "" || path.Ext(name) != "") {
			g.result.Diagnostics.Add(diag.New(diag.GoType, t.Pos,
				"%s is in the store's package, which imports the package that needs it", t.Name).
				WithHelp("move %s to another package", t.Name))
		}
	}

	if g.Package == nil {
		return
	}
	sources := func(importPath string) [][]byte {
		if dir := g.Package(importPath); dir != nil {
			return GoSources(dir, ".")
		}
		return nil
	}
	g.result.Diagnostics.Add(customtype.Check(g.catalogue, sources)...)
}

// declaredByTeam returns the names that the Go files in dir declare, apart from generated files.
func (g *generator) declaredByTeam(dir string) (names []string) {
	entries, _ := fs.ReadDir(g.Dir, dir) // It may not exist yet.
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if _, isGenerated := g.old.Files[name]; isGenerated || path.Ext(name) != ".go" {
			continue
		}
		data, err := fs.ReadFile(g.Dir, name)
		if err == nil && !output.HasMarker(data, output.Marker) {
			names = append(names, beside.Declared(data)...)
		}
	}
	return names
}
