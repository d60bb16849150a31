package protoscan

import (
	"cmp"
	"slices"
	"strings"
)

// Schema is an event's definition, with the files that it imports directly or through others.
type Schema struct {
	Definition *File
	// Missing lists the imports that are neither among the references nor built in.
	Missing []string

	references map[string]string // by path
	files      []*File           // starting with Definition
	byPath     map[string]*File  // nil for a missing file
}

// Cache holds parsed files, by path and text, so that the events of one file share the work.
type Cache map[[2]string]*File

func (c Cache) parse(path, text string) *File {
	key := [2]string{path, text}
	f := c[key]
	if f == nil {
		f = Parse(text)
		f.Path = path
		c[key] = f
	}
	return f
}

// reference has the fields of catalogue.SchemaReference.
type reference = struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Load reads a definition, and those of its references that it imports.
func Load[R ~reference](cache Cache, definition string, references []R) *Schema {
	texts := map[string]string{}
	for _, r := range references {
		texts[reference(r).Name] = reference(r).Text
	}

	s := &Schema{Definition: cache.parse("", definition), references: texts}
	s.byPath = map[string]*File{}
	s.files = []*File{s.Definition}
	for n := 0; n < len(s.files); n++ {
		for _, i := range s.files[n].Imports {
			s.add(cache, i.Path, cmp.Or(texts[i.Path], builtInFile(i.Path)))
		}
	}
	return s
}

func (s *Schema) add(cache Cache, path, text string) {
	if _, isKnown := s.byPath[path]; isKnown {
		return
	}
	if text == "" {
		s.byPath[path] = nil
		s.Missing = append(s.Missing, path)
		return
	}
	f := cache.parse(path, text)
	s.byPath[path] = f
	s.files = append(s.files, f)
}

// named returns the types of all files that have a full name.
func (s *Schema) named(fullName string) (all []*Type) {
	for _, f := range s.files {
		all = append(all, f.byName[fullName]...)
	}
	return all
}

// Reach returns some types, followed by those that their fields lead to.
func (s *Schema) Reach(roots []*Type) []*Type {
	reached, isReached := slices.Clone(roots), map[*Type]bool{nil: true}
	for _, t := range roots {
		isReached[t] = true
	}
	for n := 0; n < len(reached); n++ {
		for _, m := range reached[n].Members {
			if t := s.Resolve(reached[n], m); !isReached[t] {
				isReached[t] = true
				reached = append(reached, t)
			}
		}
	}
	return reached
}

// Resolve returns the type of a field of owner. It returns nil for a scalar or an enum value, and
// if no file that the owner's file imports declares the type.
func (s *Schema) Resolve(owner *Type, m Member) *Type {
	if m.IsScalar() {
		return nil
	}
	scope := owner.FullName()
	name, isAbsolute := strings.CutPrefix(m.TypeName, ".")
	if isAbsolute {
		scope = ""
	}
	for {
		for _, t := range s.named(qualify(scope, name)) {
			if t.File == owner.File || s.imports(owner.File, t.File) {
				return t
			}
		}
		if scope == "" {
			return nil
		}
		scope = scope[:max(0, strings.LastIndex(scope, "."))]
	}
}

// imports reports whether a file can use the types of another, which it imports directly or through
// public imports.
func (s *Schema) imports(user, target *File) bool {
	visible := []*File{user}
	for n := 0; n < len(visible); n++ {
		for _, i := range visible[n].Imports {
			f := s.byPath[i.Path]
			if f != nil && (n == 0 || i.IsPublic) && !slices.Contains(visible, f) {
				visible = append(visible, f)
			}
		}
	}
	return slices.Contains(visible, target)
}

var scalars = strings.Fields(`bool string bytes float double int32 int64 uint32 uint64 sint32 sint64
	fixed32 fixed64 sfixed32 sfixed64`)

// IsScalar reports whether the member is an enum value, or a field that names no message or enum.
func (m Member) IsScalar() bool { return m.TypeName == "" || slices.Contains(scalars, m.TypeName) }
