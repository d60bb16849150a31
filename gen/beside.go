package gen

import (
	"fmt"
	"path"

	"github.com/outboxgen/outboxgen/gen/beside"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/sql"
)

// checkEvents checks the hand-written files in the package of the generated events.
func (g *generator) checkEvents() error {
	for _, i := range g.catalogue.Imports {
		if i.Contract == nil {
			continue
		}
		err := g.checkBeside(i.Contract.Go.Dir, i.Name, func(string) string {
			return "move this file: the directory is reserved for the events of " + i.Name
		})
		if err != nil {
			return err
		}
	}
	if dir := g.catalogue.Go.Payloads; dir != "" {
		err := g.checkBeside(dir, path.Base(dir), func(string) string {
			return "choose another go.payloads, or name this file's package after its directory"
		})
		if err != nil {
			return err
		}
	}
	return g.checkBeside(g.catalogue.Go.Dir, g.catalogue.Go.Package, func(name string) string {
		if name == "main" {
			return "choose a separate go.dir: a command cannot be imported"
		}
		return fmt.Sprintf(
			"choose another go.dir, or write package: %s under go, or move this file", name,
		)
	})
}

// checkSQLC checks the hand-written files in the package of sqlc's output.
func (g *generator) checkSQLC() error {
	return g.checkBeside(g.sqlDir(), sql.Package,
		func(string) string {
			return "move this file: the directory is reserved for sqlc's " +
				"output"
		})
}

func (g *generator) checkBeside(dir, name string, help func(string) string) error {
	files := map[string][]byte{}
	for _, f := range g.plan.Files {
		if path.Dir(f.Path) == dir {
			files[path.Base(f.Path)] = f.Data
		}
	}
	list, sources := beside.Check(g.Dir, beside.Package{
		Name: name, Dir: dir, Files: files, Removed: g.isRemoved, Display: g.display,
		OtherPackage: help,
	})
	if len(list) == 0 {
		return nil
	}
	return &problems{list: list, sources: sources}
}

// isRemoved reports whether this run will remove a file: the last run generated it, this run does
// not, and it still has the marker of a generated file.
func (g *generator) isRemoved(name string, data []byte) bool {
	_, before := g.old.Files[name]
	_, now := g.next.Files[name]
	return before && !now &&
		(output.HasMarker(data, output.Marker) || output.HasMarker(data, output.MarkerSQLC))
}
