// Package customtype checks a team's Go type against the scalar that it stands for.
//
// It reads only the type's own package and those to which an alias leads, because loading all
// dependencies would be slow and can need the network. It reports nothing if the answer depends on
// another package. The Go compiler and payload.Register then apply the same rules.
package customtype

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/beside"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

var directive = regexp.MustCompile(`(?m)^//go:generate .*`)

// Check returns the diagnostics of a catalogue's custom types. sources returns the Go files of a
// package, or none if it cannot find them.
func Check(c *catalogue.Catalogue, sources func(importPath string) [][]byte) (list diag.List) {
	k := &checker{
		catalogue: c, sources: sources,
		packages: map[string]declarations{}, firstOf: map[typeName]*catalogue.GoType{},
	}
	for _, name := range slices.Sorted(maps.Keys(c.Go.Types)) {
		t := c.Go.Types[name]
		list.Add(k.checkDeclaration(t)...)
		list.Add(k.checkAlias(t)...)
	}
	return list
}

type checker struct {
	catalogue *catalogue.Catalogue
	sources   func(importPath string) [][]byte
	packages  map[string]declarations        // those that have been read, by import path
	firstOf   map[typeName]*catalogue.GoType // the first custom type that leads to each Go type
}

func (k *checker) load(importPath string) declarations {
	p, isLoaded := k.packages[importPath]
	if !isLoaded {
		p = parse(k.sources(importPath))
		k.packages[importPath] = p
	}
	return p
}

// checkDeclaration reports a defined type that lacks the underlying type or methods of its scalar.
func (k *checker) checkDeclaration(t *catalogue.GoType) diag.List {
	if builtIn(typeName{t.Path, t.Name}) != "" {
		return nil
	}
	p := k.load(t.Path)
	spec := p.types[t.Name]
	if spec == nil || spec.Assign.IsValid() {
		return nil
	}
	writes, reads := p.methods[t.Name+".MarshalText"], p.methods[t.Name+".UnmarshalText"]
	// The codec does not call AppendText, so it would read a text that it had not written.
	hasOwnText := writes || reads && p.methods[t.Name+".AppendText"]
	underlying := p.underlying(spec.Type)
	bases := scalar.Named(t.Scalar).CustomBases
	fits := slices.Contains(bases, underlying)
	help := fmt.Sprintf("declare it as: type %s %s", t.Name, bases[0])
	switch {
	case underlying == "", t.IsText && writes && reads, fits && !(t.IsText && hasOwnText):
		return nil
	case !t.IsText:
	case writes:
		help = fmt.Sprintf("it has MarshalText, so add: func (*%s) UnmarshalText([]byte) error",
			t.Name)
	case reads:
		help = fmt.Sprintf("add: func (%s) MarshalText() ([]byte, error)", t.Name)
	default:
		help = "add the methods MarshalText and UnmarshalText, or " + help
	}
	d := diag.New(diag.GoType, t.Pos, "the Go type %s cannot stand for %s", t.Name, t.Scalar)
	if t.IsText && p.hasGenerator { // A code generator may not have written the methods yet.
		d.Severity = diag.Warning
	}
	return diag.List{d.WithHelp("%s", help)}
}

// declarations describes a package.
type declarations struct {
	types        map[string]*declaration // nil for a type that several files declare
	methods      map[string]bool         // such as SKU.MarshalText
	hasGenerator bool                    // a go:generate line runs a tool other than outboxgen
}

// declaration is a type with the imports of its file.
type declaration struct {
	*ast.TypeSpec
	imports []*ast.ImportSpec
}

func parse(sources [][]byte) declarations {
	p := declarations{types: map[string]*declaration{}, methods: map[string]bool{}}
	for _, source := range sources {
		f, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
		if err != nil {
			return declarations{} // The compiler reports it.
		}
		for _, name := range beside.Declared(source) {
			p.methods[name] = true
		}
		for _, line := range directive.FindAllString(string(source), -1) {
			p.hasGenerator = p.hasGenerator || !strings.Contains(line, "outboxgen")
		}
		p.addTypes(f)
	}
	return p
}

func (p declarations) addTypes(f *ast.File) {
	ast.Inspect(f, func(n ast.Node) bool {
		if spec, ok := n.(*ast.TypeSpec); ok {
			name := spec.Name.Name
			if _, twice := p.types[name]; twice {
				p.types[name] = nil
			} else {
				p.types[name] = &declaration{spec, f.Imports}
			}
		}
		_, isLocal := n.(*ast.BlockStmt)
		return !isLocal
	})
}

// underlying returns the text of the type that x is declared from, or "" if it is unknown or can
// have methods from elsewhere.
func (p declarations) underlying(x ast.Expr) string {
	for range len(p.types) { // Invalid declarations can form a cycle.
		if spec := p.types[types.ExprString(x)]; spec != nil {
			x = spec.Type
		}
	}
	text, isKnown := types.ExprString(x), false
	switch x := x.(type) {
	case *ast.Ident:
		isKnown = types.Universe.Lookup(text) != nil
	case *ast.SelectorExpr:
		isKnown = text == "uuid.UUID" || text == "time.Time" || text == "time.Duration"
	case *ast.StructType:
		isEmbedded := func(f *ast.Field) bool { return f.Names == nil }
		isKnown = !slices.ContainsFunc(x.Fields.List, isEmbedded)
	case *ast.ArrayType:
		isKnown = x.Len == nil // An array may be a UUID.
	case *ast.MapType, *ast.StarExpr, *ast.FuncType, *ast.InterfaceType:
		isKnown = true
	}
	if !isKnown {
		return ""
	}
	return text
}
