package api

import (
	"bytes"
	"go/ast"
	"go/format"
	"go/token"
	"regexp"
	"slices"

	"golang.org/x/tools/txtar"
)

// prune reduces a package to its exported declarations and those they mention, without bodies.
func prune(files []*ast.File) {
	used, kept := mentions{}, map[ast.Decl]bool{}
	for before := -1; before < len(kept); {
		before = len(kept)
		for _, f := range files {
			for _, d := range f.Decls {
				if !kept[d] && used.needs(d) {
					kept[d] = true
					used.add(d)
				}
			}
		}
	}
	for _, f := range files {
		f.Decls = slices.DeleteFunc(f.Decls, func(d ast.Decl) bool { return !kept[d] })
		keepImports(f)
	}
}

// mentions is a set of identifiers.
type mentions map[string]bool

// add drops the function bodies from a declaration and adds the identifiers that remain.
func (m mentions) add(d ast.Decl) {
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			n.Body = &ast.BlockStmt{}
		case *ast.FuncLit:
			n.Body.List = nil
		case *ast.Ident:
			m[n.Name] = n.Name != "_"
		}
		return true
	})
}

func (m mentions) has(name *ast.Ident) bool { return name.IsExported() || m[name.Name] }

func (m mentions) needs(d ast.Decl) bool {
	if f, ok := d.(*ast.FuncDecl); ok {
		if f.Recv != nil {
			for n := range ast.Preorder(f.Recv.List[0].Type) {
				if receiver, ok := n.(*ast.Ident); ok {
					return m.has(receiver) && m.has(f.Name)
				}
			}
		}
		return m.has(f.Name)
	}
	return slices.ContainsFunc(d.(*ast.GenDecl).Specs, func(s ast.Spec) bool {
		switch s := s.(type) {
		case *ast.TypeSpec:
			return m.has(s.Name)
		case *ast.ValueSpec:
			return slices.ContainsFunc(s.Names, m.has)
		}
		return false
	})
}

// packageName finds the name in a quoted import path such as "pgx/v5", "yaml.v3" or "nats.go".
var packageName = regexp.MustCompile(`(\w+)(?:[./]v\d+|\.go)?"$`)

// keepImports declares the imports that a pruned file still uses.
func keepImports(f *ast.File) {
	qualifiers := mentions{}
	for n := range ast.Preorder(f) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := selector.X.(*ast.Ident); ok {
				qualifiers[x.Name] = true
			}
		}
	}
	for _, spec := range slices.Backward(f.Imports) {
		name := packageName.FindStringSubmatch(spec.Path.Value)[1]
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if qualifiers[name] || name == "." {
			d := &ast.GenDecl{Tok: token.IMPORT, Specs: []ast.Spec{spec}}
			f.Decls = append([]ast.Decl{d}, f.Decls...)
		}
	}
}

// record adds pruned files to the tree's archive.
func (t *Tree) record(files []*ast.File) error {
	for i, f := range files {
		if i > 0 && len(f.Decls) == 0 {
			continue
		}
		var text bytes.Buffer
		if err := format.Node(&text, t.fset, f); err != nil {
			return err
		}
		t.recorded.Files = append(t.recorded.Files, txtar.File{
			Name: t.fset.File(f.Pos()).Name(),
			Data: bytes.ReplaceAll(text.Bytes(), []byte("\n\n"), []byte("\n")),
		})
	}
	return nil
}
