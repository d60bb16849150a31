package catalogue

// typeSet is a set of types that includes the types within them, at any depth.
type typeSet map[*Type]bool

// add adds t, which may be nil.
func (s typeSet) add(t *Type) {
	if t == nil || s[t] {
		return
	}
	s[t] = true
	s.addFields(t.Fields)
	if t.Union != nil {
		for _, m := range t.Union.Members {
			s.add(m.Type)
		}
	}
}

func (s typeSet) addFields(fields []*Field) {
	for _, f := range fields {
		s.add(innermost(f.Type).Named)
	}
}
