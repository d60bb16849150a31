package members

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Package is the source of a package, for the members that reflection cannot list.
type Package []*ast.File

// Source reads a package without its tests. The directory is relative to the top of the repository.
func Source(t *testing.T, dir string) Package {
	t.Helper()
	top, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}

	for {
		if _, err := os.Stat(filepath.Join(top, "go.work")); err == nil {
			return Parse(t, filepath.Join(top, dir))
		}
		if filepath.Dir(top) == top {
			t.Fatal("the test does not run in the repository")
		}
		top = filepath.Dir(top)
	}
}

// Parse is like Source, for a directory that is absolute or relative to that of the test.
func Parse(t *testing.T, dir string) (p Package) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		if filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		p = append(p, file)
	}
	return p
}

// Constants returns the names of the constants of a type. A constant without a type or a value has
// the type of the one before it, as in a list that uses iota. Constants misses one whose type
// follows only from its value, such as Last + 1.
func (p Package) Constants(typeName string) (names []string) {
	for _, block := range declarations[*ast.GenDecl](p) {
		if block.Tok != token.CONST {
			continue
		}

		isOfType := false
		for _, spec := range block.Specs {
			constant := spec.(*ast.ValueSpec)
			if len(constant.Values) > 0 {
				isOfType = constant.Type != nil && types.ExprString(constant.Type) == typeName
			}
			for _, name := range constant.Names {
				if isOfType && name.Name != "_" {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

// Returning returns the names of the exported functions whose first result has a type, such as the
// constructors of options. It leaves out methods.
func (p Package) Returning(typeName string) (names []string) {
	for _, function := range declarations[*ast.FuncDecl](p) {
		results := function.Type.Results
		if function.Recv != nil || !function.Name.IsExported() || results.NumFields() == 0 {
			continue
		}
		if types.ExprString(results.List[0].Type) == typeName {
			names = append(names, function.Name.Name)
		}
	}
	return names
}

// declarations returns the package's top-level declarations of one kind.
func declarations[T ast.Decl](p Package) (found []T) {
	for _, file := range p {
		for _, declaration := range file.Decls {
			if wanted, ok := declaration.(T); ok {
				found = append(found, wanted)
			}
		}
	}
	return found
}
