package exporter

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// PersonalFields returns the dotted paths of the pii fields in and below fields. A named type is
// expanded once, since types that refer to each other have exponentially many paths.
func PersonalFields(fields []*catalogue.Field) []string {
	return personalFields(fields, "", map[*catalogue.Type]bool{})
}

func personalFields(
	fields []*catalogue.Field, prefix string, seen map[*catalogue.Type]bool,
) (paths []string) {
	for _, f := range fields {
		r, path := f.Type, prefix+f.Name
		for r.Elem != nil {
			r = *r.Elem
		}
		switch t := r.Named; {
		case f.PII:
			paths = append(paths, path)
		case t == nil || !t.Personal:
		case seen[t]:
			paths = append(paths, path+" (as in "+t.Name+")")
		default:
			seen[t] = true
			inner := slices.Clone(t.Fields)
			if t.Union != nil {
				for _, m := range t.Union.Members {
					inner = append(inner,
						&catalogue.Field{Name: m.Type.Name, Type: catalogue.Ref{Named: m.Type}})
				}
			}
			paths = append(paths, personalFields(inner, path+".", seen)...)
		}
	}
	return paths
}
