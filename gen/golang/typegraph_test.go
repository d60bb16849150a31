package golang_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"testing"

	"github.com/outboxgen/outboxgen/gen/golang"
)

// typeGraph says which of a generated package's types can hold which others.
type typeGraph struct {
	holds     map[string][]string // the names in a type's declaration, or a union's variants
	fields    map[string][]string
	isUnion   map[string]bool
	receivers map[string][]string // by method; it omits pointers, because values are logged too
}

// parseTypes reads the declarations of the files in the directory events.
func parseTypes(t *testing.T, files []golang.File) typeGraph {
	g := typeGraph{
		holds: map[string][]string{}, fields: map[string][]string{},
		isUnion: map[string]bool{}, receivers: map[string][]string{},
	}
	var specs []*ast.TypeSpec
	for _, f := range files {
		if path.Dir(f.Path) != "events" || path.Ext(f.Path) != ".go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), f.Path, f.Content,
			parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.TypeSpec:
				specs = append(specs, node)
			case *ast.FuncDecl:
				g.addMethod(node)
				return false
			}
			return true
		})
	}

	for _, spec := range specs {
		g.addType(spec.Name.Name, spec.Type)
	}
	return g
}

func (g typeGraph) addMethod(f *ast.FuncDecl) {
	if f.Recv == nil {
		return
	}
	if receiver, isValue := f.Recv.List[0].Type.(*ast.Ident); isValue {
		g.receivers[f.Name.Name] = append(g.receivers[f.Name.Name], receiver.Name)
	}
}

// addType needs all methods, because a union's variants are the types that have its sealing method.
func (g typeGraph) addType(name string, declaration ast.Expr) {
	ast.Inspect(declaration, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.InterfaceType:
			g.isUnion[name] = true
			for _, method := range node.Methods.List {
				if len(method.Names) > 0 && !method.Names[0].IsExported() {
					g.holds[name] = append(g.holds[name], g.receivers[method.Names[0].Name]...)
				}
			}
			return false
		case *ast.Field:
			for _, field := range node.Names {
				g.fields[name] = append(g.fields[name], field.Name)
			}
			g.addType(name, node.Type)
			return false
		case *ast.SelectorExpr: // a type of another package
			return false
		case *ast.Ident:
			g.holds[name] = append(g.holds[name], node.Name)
		}
		return true
	})
}

// reachedFrom returns the given types, and all that they can hold at any depth.
func (g typeGraph) reachedFrom(names ...string) map[string]bool {
	reached := map[string]bool{}
	var visit func([]string)
	visit = func(names []string) {
		for _, name := range names {
			if !reached[name] {
				reached[name] = true
				visit(g.holds[name])
			}
		}
	}
	visit(names)
	return reached
}
