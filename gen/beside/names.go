package beside

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strconv"
)

// systems lists pairs of GOOS and GOARCH. A file is checked if any of them compiles it, so that a
// collision on one system is reported on the others too.
var systems = [][2]string{
	{build.Default.GOOS, build.Default.GOARCH},
	{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "arm64"}, {"windows", "amd64"},
}

// isCompiled reports whether the go command compiles a file if it is given no tags. It does not if
// the name begins with a point or an underscore, if the build constraint asks for a tag, or if it
// is not a regular file.
func isCompiled(dir fs.FS, in, name string) bool {
	info, err := fs.Stat(dir, path.Join(in, name))
	if err != nil || !info.Mode().IsRegular() || path.Ext(name) != ".go" {
		return false
	}
	for _, system := range systems {
		ctx := build.Default
		ctx.GOOS, ctx.GOARCH, ctx.CgoEnabled, ctx.BuildTags = system[0], system[1], true, nil
		ctx.JoinPath = path.Join
		ctx.OpenFile = func(name string) (io.ReadCloser, error) { return dir.Open(name) }
		if ok, err := ctx.MatchFile(in, name); ok && err == nil {
			return true
		}
	}
	return false
}

// declaration is a name that a file declares. A method or field has its type's name as a prefix, as
// in Order.Validate.
type declaration struct {
	name  string
	ident ast.Node
}

// declarations returns the package-level names and the methods that a file declares. If fields is
// true, it adds the fields of structs, because a method cannot share a field's name.
func declarations(f *ast.File, fields bool) []declaration {
	var all []declaration
	add := func(prefix string, idents ...*ast.Ident) {
		for _, ident := range idents {
			if ident.Name != "_" {
				all = append(all, declaration{prefix + ident.Name, ident})
			}
		}
	}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv != nil {
				add(receiver(d.Recv)+".", d.Name)
			} else if d.Name.Name != "init" {
				add("", d.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch s := spec.(type) {
				case *ast.ValueSpec:
					add("", s.Names...)
				case *ast.TypeSpec:
					add("", s.Name)
					if t, ok := s.Type.(*ast.StructType); ok && fields {
						for _, field := range t.Fields.List {
							add(s.Name.Name+".", field.Names...)
						}
					}
				}
			}
		}
	}
	return all
}

// receiver returns the name of a method's type.
func receiver(list *ast.FieldList) string {
	if len(list.List) == 0 {
		return ""
	}
	t := list.List[0].Type
	if star, ok := t.(*ast.StarExpr); ok {
		t = star.X
	}
	if ident, ok := t.(*ast.Ident); ok {
		return ident.Name
	}
	return ""
}

var versionSuffix = regexp.MustCompile(`^(.*?)(/v[0-9]+|\.v[0-9]+)$`)

// imports returns the names under which a file imports packages. For an import without an explicit
// name, it assumes the last element of the path, ignoring a version suffix such as /v2.
func imports(f *ast.File) []declaration {
	var all []declaration
	for _, spec := range f.Imports {
		if spec.Name != nil {
			if spec.Name.Name != "_" && spec.Name.Name != "." {
				all = append(all, declaration{spec.Name.Name, spec.Name})
			}
			continue
		}
		importPath, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue
		}
		if m := versionSuffix.FindStringSubmatch(importPath); m != nil {
			importPath = m[1]
		}
		all = append(all, declaration{path.Base(importPath), spec.Path})
	}
	return all
}

// Declared returns the package-level names that a Go file declares, and its methods in the form
// Type.Method. It skips any part that does not parse.
func Declared(source []byte) (names []string) {
	f, _ := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	for _, d := range declarations(f, false) {
		names = append(names, d.name)
	}
	return names
}
