package golang

import (
	"path"
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// declaringPackage returns the import path of the package that declares t, or "" if g's own package
// does. Removing prefix from the Go names of t and its constants gives their names in that package.
func (g *generator) declaringPackage(t *catalogue.Type) (importPath, prefix string) {
	switch {
	case g.payloadsPath != "" && t.Owner == "":
		return g.payloadsPath, ""
	case t.Import != nil:
		return g.importedPath(t.Import), t.Import.GoName
	}
	return g.equalTypes[t], ""
}

// alias makes:
//
//	// CommonMoney is an alias for [common.Money].
//	type CommonMoney = common.Money
func alias(name, importPath, original, doc, deprecated string) jen.Code {
	summary := name + " is an alias for [" + path.Base(importPath) + "." + original + "]."
	return deprecatedComment(deprecated, summary, sentence(doc)).Line().
		Type().Id(name).Op("=").Qual(importPath, original)
}

// typeAliases makes aliases for a type of another package, and for its constants.
func typeAliases(t *catalogue.Type, importPath, prefix string) []jen.Code {
	original := strings.TrimPrefix(t.GoName, prefix)
	all := []jen.Code{alias(t.GoName, importPath, original, t.Doc, t.Deprecated)}
	if t.Union != nil && t.Union.Open {
		all = append(all, alias(unknownName(t), importPath, "Unknown"+original, "", ""))
	}
	if t.Enum == nil {
		return all
	}
	var constants []jen.Code
	for _, v := range t.Enum.Values {
		constants = append(constants,
			jen.Id(v.GoName).Op("=").Qual(importPath, strings.TrimPrefix(v.GoName, prefix)))
	}
	return append(all, comment("The values of "+t.GoName+".").Line().Const().Defs(constants...))
}
