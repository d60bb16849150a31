package archtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// publicPackages returns the packages of the runtime that a user can import, from all modules.
func publicPackages(t *testing.T) []*types.Package {
	t.Helper()
	packages, err := loadOnce()
	if err != nil {
		t.Fatal(err)
	}
	if len(packages) < 30 {
		t.Fatalf("only %d public packages were found", len(packages))
	}
	return packages
}

var loadOnce = sync.OnceValues(func() ([]*types.Package, error) {
	return load(root + "/runtime/...")
})

// load type-checks the declarations of the public packages that match a pattern. It reads the
// libraries from source too, because compiling the brokers' clients would take over a minute.
func load(pattern string) ([]*types.Package, error) {
	listed, err := listPackages("-deps", "-json=ImportPath,Dir,GoFiles,DepOnly", pattern)
	if err != nil {
		return nil, err
	}

	l := loader{files: token.NewFileSet(), listed: listed, checked: map[string]*types.Package{}}

	var packages []*types.Package
	for _, path := range slices.Sorted(maps.Keys(listed)) {
		if listed[path].DepOnly || isInternal(path) {
			continue
		}
		pkg, err := l.Import(path)
		if err != nil {
			return nil, err
		}
		packages = append(packages, pkg)
	}
	return packages, nil
}

func isOurs(importPath string) bool { return strings.HasPrefix(importPath, root+"/") }

func isInternal(importPath string) bool { return strings.Contains(importPath+"/", "/internal/") }

// listedPackage is what go list prints about a package.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	DepOnly         bool
}

func listPackages(args ...string) (map[string]listedPackage, error) {
	out, err := goInWorkspace(append([]string{"list"}, args...)...)
	if err != nil {
		return nil, err
	}
	packages := map[string]listedPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages[p.ImportPath] = p
	}
	return packages, nil
}

// goInWorkspace runs go with the repository's go.work, so that it finds the nested modules.
func goInWorkspace(args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Dir = filepath.Join("..", "..")
	cmd.Env = append(cmd.Environ(), "GOWORK=auto", "CGO_ENABLED=0")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
	}
	return out, nil
}

// loader implements types.Importer.
type loader struct {
	files   *token.FileSet
	listed  map[string]listedPackage
	checked map[string]*types.Package
}

func (l loader) Import(path string) (*types.Package, error) {
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	if _, isListed := l.listed[path]; !isListed {
		path = "vendor/" + path // the standard library's copy
	}
	if pkg, ok := l.checked[path]; ok {
		return pkg, nil
	}

	var files []*ast.File
	for _, name := range l.listed[path].GoFiles {
		name = filepath.Join(l.listed[path].Dir, name)
		file, err := parser.ParseFile(l.files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}

	config := types.Config{Importer: l, IgnoreFuncBodies: true}
	pkg, err := config.Check(path, l.files, files, nil)
	l.checked[path] = pkg
	return pkg, err
}

// exportedNames returns a package's exported declarations, sorted by name.
func exportedNames(pkg *types.Package) []types.Object {
	var objects []types.Object
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) {
			objects = append(objects, pkg.Scope().Lookup(name))
		}
	}
	return objects
}

// membersOf returns the exported fields and methods that a variable of a type has, sorted by name.
// It follows aliases and embedded fields. It leaves out the members that libraries declare, because
// those change with the libraries' releases.
func membersOf(typ types.Type) []types.Object {
	names := map[string]bool{}
	addMemberNames(names, typ, map[types.Type]bool{})

	var members []types.Object
	for _, name := range slices.Sorted(maps.Keys(names)) {
		member, _, _ := types.LookupFieldOrMethod(typ, true, nil, name)
		if member != nil && member.Exported() && member.Pkg() != nil &&
			isOurs(member.Pkg().Path()) {
			members = append(members, member)
		}
	}
	return members
}

// addMemberNames adds the names that typ and its embedded types declare, even if they are hidden.
func addMemberNames(names map[string]bool, typ types.Type, seen map[types.Type]bool) {
	typ = withoutPointer(typ)
	if seen[typ] {
		return
	}
	seen[typ] = true

	if named, ok := typ.(*types.Named); ok {
		for method := range named.Methods() {
			names[method.Name()] = true
		}
	}
	switch underlying := typ.Underlying().(type) {
	case *types.Interface:
		for method := range underlying.Methods() {
			names[method.Name()] = true
		}
	case *types.Struct:
		for field := range underlying.Fields() {
			names[field.Name()] = true
			if field.Embedded() {
				addMemberNames(names, field.Type(), seen)
			}
		}
	}
}

func withoutPointer(typ types.Type) types.Type {
	if pointer, ok := types.Unalias(typ).(*types.Pointer); ok {
		typ = pointer.Elem()
	}
	return types.Unalias(typ)
}
