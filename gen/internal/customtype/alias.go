package customtype

import (
	"go/ast"
	"go/types"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

// typeName identifies a Go type. The path of a predeclared type is "".
type typeName struct{ path, name string }

func (n typeName) String() string { return strings.TrimPrefix(n.path+"."+n.name, ".") }

const payloadPackage = "github.com/outboxgen/outboxgen/runtime/payload"

// builtIn returns the scalar whose default Go type is t, or "" if there is none.
func builtIn(t typeName) catalogue.Scalar {
	if t.path == "" && scalar.Named(t.name).IsInteger() {
		return catalogue.Scalar(t.name)
	}
	return otherBuiltIns[t]
}

// otherBuiltIns has the results of builtIn, except for the integers that have the same name in Go
// and in a catalogue.
var otherBuiltIns = map[typeName]catalogue.Scalar{
	{"", "bool"}:    catalogue.Bool,
	{"", "string"}:  catalogue.String,
	{"", "rune"}:    catalogue.Int32,
	{"", "float64"}: catalogue.Float64,

	{"github.com/google/uuid", "UUID"}: catalogue.UUID,
	{"time", "Time"}:                   catalogue.Timestamp,
	{"time", "Duration"}:               catalogue.Duration,
	{payloadPackage, "Date"}:           catalogue.Date,
	{payloadPackage, "Decimal"}:        catalogue.Decimal,
}

// checkAlias reports a custom type that, after following aliases, is the same Go type as a built-in
// scalar or as a custom type with another meaning. The codec finds a field's rules by its Go type,
// so it could not tell the two apart.
func (k *checker) checkAlias(t *catalogue.GoType) diag.List {
	target := k.resolve(t)
	if k.firstOf[target] == nil {
		k.firstOf[target] = t
	}

	taken := k.firstOf[target].Meaning
	base := builtIn(target)
	isBuiltIn := base != ""
	if isBuiltIn {
		taken = string(base)
	}
	if taken == t.Meaning {
		return nil
	}

	d := diag.New(diag.GoType, t.Pos,
		"%s cannot have the rules of %s, because it is the Go type %s, which stands for %s",
		t.Name, t.Meaning, target, taken).
		WithHelp("declare a type of its own, without =, or remove the entry from go.types")
	// An alias of a built-in type gets only a warning, unless it adds rules that would also apply
	// to other fields of that type.
	addsRules := t.IsEnum || t.IsText && t.Scalar != catalogue.String
	if isBuiltIn && !(addsRules && k.hasOtherFields(k.catalogue, t, base)) {
		d.Severity = diag.Warning
	}
	return diag.List{d}
}

// hasOtherFields reports whether a catalogue or its imports have a field, not of the custom type t,
// that is read and written as a built-in scalar.
func (k *checker) hasOtherFields(
	c *catalogue.Catalogue, t *catalogue.GoType, base catalogue.Scalar,
) bool {
	isOther := func(f *catalogue.Field) bool {
		r := f.Type
		for r.Elem != nil {
			r = *r.Elem
		}
		if r.Go == nil {
			return r.Base() == base
		}
		return r.Go.Meaning != t.Meaning && builtIn(k.resolve(r.Go)) == base
	}

	var fields []*catalogue.Field
	for _, declared := range c.Types {
		fields = append(fields, declared.Fields...)
	}
	for _, e := range c.Events {
		fields = append(fields, e.Fields...)
	}
	return slices.ContainsFunc(fields, isOther) ||
		slices.ContainsFunc(c.Imports, func(i *catalogue.Import) bool {
			return i.Contract != nil && k.hasOtherFields(i.Contract, t, base)
		})
}

// resolve follows a custom type's aliases as far as their declarations can be found.
func (k *checker) resolve(t *catalogue.GoType) typeName {
	at := typeName{t.Path, t.Name}
	seen := map[typeName]bool{} // Invalid declarations can form a cycle.
	for at.path != "" && builtIn(at) == "" && !seen[at] {
		seen[at] = true
		if d := k.load(at.path).types[at.name]; d != nil && d.Assign.IsValid() {
			at = k.targetOf(at, d)
		}
	}
	return at
}

// targetOf returns the type on the right of an alias's declaration. It returns the alias itself if
// that type has no name, or cannot be found.
func (k *checker) targetOf(alias typeName, d *declaration) typeName {
	qualifier, name, isQualified := strings.Cut(types.ExprString(ast.Unparen(d.Type)), ".")
	if !isQualified {
		qualifier, name = ".", qualifier
		if _, isDeclared := k.load(alias.path).types[name]; isDeclared {
			return typeName{alias.path, name}
		}
		if types.Universe.Lookup(name) != nil {
			return typeName{"", name}
		}
	}

	for _, i := range d.imports {
		path, _ := strconv.Unquote(i.Path.Value) // The file has been parsed.
		// A package's name need not be the last part of its path, as in go-money/v2.
		isMeant := isQualified && strings.Contains(path, qualifier)
		if i.Name != nil {
			isMeant = i.Name.Name == qualifier
		}
		target := typeName{path, name}
		if isMeant && (builtIn(target) != "" || k.load(path).types[name] != nil) {
			return target
		}
	}
	return alias
}
