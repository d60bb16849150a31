package archtest

import (
	"flag"
	"fmt"
	"go/types"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
)

var update = flag.Bool("update", false, "rewrite "+apiFile)

const (
	apiFile    = "testdata/api.txt"
	apiCommand = "go test ./internal/archtest -run TestAPIListingIsCurrent -update"
	apiHeader  = "# The runtime's exported names, with the fields and methods that aliases and " +
		"embedding add.\n# Rewrite this file with: " + apiCommand + "\n"
)

// The listing shows a reviewer each change to the API, including one in an internal package.
func TestAPIListingIsCurrent(t *testing.T) {
	t.Parallel()
	var listing strings.Builder
	listing.WriteString(apiHeader)
	for _, pkg := range publicPackages(t) {
		listing.WriteString("\n")
		for _, line := range describePackage(pkg) {
			listing.WriteString(line + "\n")
		}
	}

	got := []byte(listing.String())
	if *update {
		if err := os.WriteFile(apiFile, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(apiFile)
	if err != nil {
		t.Fatal(err)
	}
	if changes := diff.Diff(apiFile, want, "source", got); changes != nil {
		t.Errorf("the API has changed. If you meant that, run\n\t%s\n%s", apiCommand, changes)
	}
}

// go doc shows neither the fields nor the methods of such an alias.
func TestNoPublicTypeIsAnAliasOfAnInternalOne(t *testing.T) {
	t.Parallel()
	for _, pkg := range publicPackages(t) {
		if servesGeneratedCode(pkg) {
			continue
		}
		for _, object := range exportedNames(pkg) {
			name, ok := object.(*types.TypeName)
			if !ok || !name.IsAlias() {
				continue
			}
			if target := types.Unalias(name.Type()).String(); isInternal(target) {
				t.Errorf("%s.%s is an alias of %s", pkg.Path(), name.Name(), target)
			}
		}
	}
}

// servesGeneratedCode reports whether a package is runtime/store or below it. Those packages pass
// the store's internal types to generated code, and the manual names none of them.
func servesGeneratedCode(pkg *types.Package) bool {
	return isWithin(pkg.Path(), public+"/store")
}

// describePackage returns a line for each exported name, field and method. Each line starts with
// the full name, so that it makes sense in a diff.
func describePackage(pkg *types.Package) (lines []string) {
	prefix := strings.TrimPrefix(pkg.Path(), root+"/runtime/")
	for _, object := range exportedNames(pkg) {
		name := prefix + "." + object.Name()
		lines = append(lines, name+" "+describe(pkg, object))
		if _, ok := object.(*types.TypeName); ok {
			for _, member := range membersOf(object.Type()) {
				lines = append(lines, name+"."+member.Name()+" "+describe(pkg, member))
			}
		}
	}
	return lines
}

// describe returns the kind of a declaration, and its type as the package from would write it.
func describe(from *types.Package, object types.Object) string {
	typ := typeString(from, object.Type())
	switch object := object.(type) {
	case *types.Const:
		return fmt.Sprintf("const %s = %s", typ, object.Val().ExactString())
	case *types.TypeName:
		return "type" + typeParameters.FindString(typ) + " " + describeType(from, object)
	case *types.Var:
		switch {
		case object.Embedded():
			return "embedded " + typ
		case object.IsField():
			return "field " + typ
		}
		return "var " + typ
	}
	return typ
}

var typeParameters = regexp.MustCompile(`\[.*\]$`)

func describeType(from *types.Package, name *types.TypeName) string {
	if name.IsAlias() {
		return "= " + typeString(from, types.Unalias(name.Type()))
	}
	switch underlying := name.Type().Underlying().(type) {
	case *types.Struct:
		return "struct"
	case *types.Interface:
		if underlying.IsMethodSet() {
			return "interface"
		}
	}
	return typeString(from, name.Type().Underlying())
}

// typeString writes the path of an internal package, so that it stands out, and the name of others.
func typeString(from *types.Package, typ types.Type) string {
	return types.TypeString(typ, func(pkg *types.Package) string {
		switch {
		case pkg == from:
			return ""
		case isInternal(pkg.Path()):
			return strings.TrimPrefix(pkg.Path(), root+"/")
		}
		return pkg.Name()
	})
}
