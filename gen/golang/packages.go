package golang

import (
	"path"
	"reflect"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// packages returns a generator for each package: first that of go.dir, then those of go.payloads
// and of the imports.
func (o Options) packages(c *catalogue.Catalogue) ([]*generator, error) {
	importPath, err := o.ImportPath(c.Go.Dir)
	if err != nil {
		return nil, err
	}
	root := o.newGenerator(c, importPath)
	all := []*generator{root}
	if c.Go.Payloads != "" {
		root.payloadsPath, err = o.ImportPath(c.Go.Payloads)
		if err != nil {
			return nil, err
		}
		all = append(all, o.newGenerator(inDir(c, c.Go.Payloads), root.payloadsPath))
	}
	return append(all, o.importedPackages(root, root)...), nil
}

// inDir returns a copy of c whose Go package is in dir and is named after dir.
func inDir(c *catalogue.Catalogue, dir string) *catalogue.Catalogue {
	moved := *c
	moved.Go.Dir, moved.Go.Package = dir, path.Base(dir)
	return &moved
}

// importedPackages returns the generators of the imports of parent, at any depth.
func (o Options) importedPackages(root, parent *generator) (all []*generator) {
	for _, i := range parent.catalogue.Imports {
		if i.Contract == nil {
			continue
		}
		g := o.newGenerator(i.Contract, parent.importedPath(i))
		if parent != root {
			g.equalTypes = root.equalTypesOf(i.Contract)
		}
		all = append(append(all, g), o.importedPackages(root, g)...)
		// If go.payloads has moved the import's package, generate aliases in its usual place, so
		// that handlers which import that path still compile.
		if usual := path.Join(parent.importPath, i.Name); usual != g.importPath {
			aliases := o.newGenerator(inDir(i.Contract, parent.path(i.Name)), usual)
			aliases.payloadsPath = g.importPath
			all = append(all, aliases)
		}
	}
	return all
}

// equalTypesOf compares nested, the copy of an import's own import, with g's direct imports of the
// same service. It maps each type that both define identically to the direct import's package. The
// two become one Go type, so that a handler can pass the common.Money of another service's event to
// an event of its own.
func (g *generator) equalTypesOf(nested *catalogue.Catalogue) map[*catalogue.Type]string {
	equal, theirs := map[*catalogue.Type]string{}, lock.Normalise(nested)
	for _, i := range g.catalogue.Imports {
		if len(i.Types) == 0 || i.Contract.Service != nested.Service ||
			nestingOf(i.Contract) > nestingOf(nested) { // An alias could cause an import cycle.
			continue
		}
		ours := lock.Normalise(i.Contract)
		for _, t := range nested.Types {
			field := map[string]lock.Field{"": {Type: t.Name}}
			if reflect.DeepEqual(ours.TypesIn(field), theirs.TypesIn(field)) {
				equal[t] = g.importedPath(i)
			}
		}
	}
	for _, t := range nested.Types {
		if t.Union != nil && equal[t] == "" {
			for _, m := range t.Union.Members {
				delete(equal, m.Type) // The union's method can be added only to a local type.
			}
		}
	}
	return equal
}

// nestingOf returns how deeply a catalogue's imports are nested, which is 0 if it has none.
func nestingOf(c *catalogue.Catalogue) (levels int) {
	for _, i := range c.Imports {
		levels = max(levels, 1+nestingOf(i.Contract))
	}
	return levels
}
