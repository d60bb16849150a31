package gen

import (
	"bytes"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"text/template"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Render is the former name of Catalogue.
//
// Deprecated: Use [Scaffold.Catalogue].
func (s Scaffold) Render() ([]byte, error) { return s.Catalogue() }

// addDeprecated adds deprecated.gen.go, which keeps the Go names that outboxgen generated at commit
// 8041fb7b. Only a project that started with that commit gets the file. Such a project has the file
// already, or has a migration of the feature "bridge".
func (g *generator) addDeprecated() error {
	name := path.Join(g.catalogue.Go.Dir, "deprecated.gen.go")
	_, wanted := g.old.Files[name]
	wanted = wanted || slices.ContainsFunc(g.next.Migrations,
		func(m lock.Migration) bool { return m.Feature == "bridge" })
	if !wanted || g.catalogue.Database.Engine != "postgresql" || g.catalogue.Database.Driver != "" {
		return nil
	}
	taken := g.declared()
	t, err := template.New("deprecated.go.tmpl").Funcs(template.FuncMap{
		"free": func(name string) bool { return !taken[name] },
		// A consumer with lifts or imported events has no old form: commit 8041fb7b had neither.
		"adaptable": func(c *catalogue.Consumer) bool {
			return len(c.Lifts) == 0 && !slices.ContainsFunc(c.Handles,
				func(e *catalogue.Event) bool { return e.Import != nil })
		},
	}).ParseFS(embedded.Templates, "legacy/deprecated.go.tmpl")
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if err := t.Execute(&text, g.catalogue); err != nil {
		return err
	}
	data, err := format.Source(text.Bytes())
	if err == nil {
		g.add(name, data, output.Marker)
	}
	return err
}

// declared returns the names that the package's planned and hand-written files declare.
func (g *generator) declared() map[string]bool {
	names := map[string]bool{}
	dir := g.catalogue.Go.Dir
	for _, f := range g.plan.Files {
		if path.Dir(f.Path) == dir && path.Ext(f.Path) == ".go" {
			addDeclared(names, f.Data)
		}
	}
	files, _ := fs.Glob(g.Dir, path.Join(dir, "*.go")) // The directory's name was checked.
	for _, file := range files {
		data, err := fs.ReadFile(g.Dir, file)
		if err == nil && !output.HasMarker(data, output.Marker) {
			addDeclared(names, data)
		}
	}
	return names
}

// addDeclared adds to names the functions, types and methods that a Go file declares. A method is
// added as ".Name", without its receiver.
func addDeclared(names map[string]bool, source []byte) {
	f, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return // The compiler reports it.
	}
	for n := range ast.Preorder(f) {
		switch n := n.(type) {
		case *ast.TypeSpec:
			names[n.Name.Name] = true
		case *ast.FuncDecl:
			if n.Recv == nil {
				names[n.Name.Name] = true
			} else {
				names["."+n.Name.Name] = true
			}
		}
	}
}
