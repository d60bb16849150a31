package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A user must find each field and method with go doc: under its type, or under an exported type of
// a public package that the type embeds or is an alias of.
func TestGoDocShowsEveryFieldAndMethod(t *testing.T) {
	t.Parallel()
	var packages []*types.Package
	shown := map[string]bool{}
	goPath := linkIntoGoPath(t)
	for _, pkg := range publicPackages(t) {
		if !servesGeneratedCode(pkg) {
			packages = append(packages, pkg)
			addShownMembers(t, shown, pkg.Path(), goDoc(t, goPath, pkg.Path()))
		}
	}

	checked := 0
	for _, pkg := range packages {
		for _, object := range exportedNames(pkg) {
			if _, ok := object.(*types.TypeName); !ok {
				continue
			}
			for _, member := range membersOf(object.Type()) {
				checked++
				name := pkg.Name() + "." + object.Name() + "." + member.Name()
				if !isShown(shown, object.Type(), member.Name()) {
					t.Errorf("go doc lacks %s, which %s declares", name, member.Pkg().Path())
				}
			}
		}
	}
	if checked < 1000 {
		t.Errorf("only %d fields and methods were checked", checked)
	}
}

// isShown reports whether go doc shows a member under a type, or under one to which it leads.
func isShown(shown map[string]bool, typ types.Type, member string) bool {
	named, ok := withoutPointer(typ).(*types.Named)
	if !ok || named.Obj().Pkg() == nil || !named.Obj().Exported() {
		return false
	}
	if shown[named.Obj().Pkg().Path()+"."+named.Obj().Name()+"."+member] {
		return true
	}

	switch underlying := named.Underlying().(type) {
	case *types.Interface:
		for embedded := range underlying.EmbeddedTypes() {
			if isShown(shown, embedded, member) {
				return true
			}
		}
	case *types.Struct:
		for field := range underlying.Fields() {
			if field.Embedded() && field.Exported() && isShown(shown, field.Type(), member) {
				return true
			}
		}
	}
	return false
}

// linkIntoGoPath returns a GOPATH that has the repository. There, go doc prints the same as in the
// workspace, but takes a tenth of the time, because it need not load the modules.
func linkIntoGoPath(t *testing.T) string {
	t.Helper()
	repository, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}

	goPath := t.TempDir()
	link := filepath.Join(goPath, "src", root)
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(repository, link); err != nil {
		t.Fatal(err)
	}
	return goPath
}

func goDoc(t *testing.T, goPath, importPath string) string {
	t.Helper()
	cmd := exec.Command("go", "doc", "-all", importPath)
	cmd.Env = append(cmd.Environ(), "GO111MODULE=off", "GOPATH="+goPath)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go doc %s: %v", importPath, err)
	}
	return string(out)
}

var (
	// The output of go doc indents comments, so only declarations start in the first column.
	shownMethod = regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)(?:\[.*?\])?\) (\w+)`)
	shownType   = regexp.MustCompile(`(?m)^type .*(?:\{\n(?s:.*?)^\}|\})$`)
)

// addShownMembers adds PATH.Type.Member for each field and method in a package's documentation.
func addShownMembers(t *testing.T, shown map[string]bool, importPath, doc string) {
	t.Helper()
	for _, match := range shownMethod.FindAllStringSubmatch(doc, -1) {
		shown[importPath+"."+match[1]+"."+match[2]] = true
	}

	source := "package p\n" + strings.Join(shownType.FindAllString(doc, -1), "\n")
	file, err := parser.ParseFile(token.NewFileSet(), importPath, source, 0)
	if err != nil {
		t.Fatalf("read the output of go doc: %v", err)
	}
	for _, declaration := range file.Decls {
		spec := declaration.(*ast.GenDecl).Specs[0].(*ast.TypeSpec)
		for _, name := range declaredMembers(spec.Type) {
			shown[importPath+"."+spec.Name.Name+"."+name] = true
		}
	}
}

// embeddedName matches the name of the field that embeds a type such as *outbox.Message.
var embeddedName = regexp.MustCompile(`(\w+)(?:\[.*\])?$`)

func declaredMembers(typ ast.Expr) (names []string) {
	var fields []*ast.Field
	switch typ := typ.(type) {
	case *ast.StructType:
		fields = typ.Fields.List
	case *ast.InterfaceType:
		fields = typ.Methods.List
	}

	for _, field := range fields {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
		if field.Names == nil {
			names = append(names, captures(embeddedName, types.ExprString(field.Type))...)
		}
	}
	return names
}
