// Package protoscan reads .proto files with protocompile. [Compile] serves the codec. [Parse] and
// [Load] give the generator and the importer the declarations of files whose imports may be
// missing, and [Schema.Check] gives the generator the codec's verdict.
package protoscan

import "strings"

// File is a .proto file.
type File struct {
	Path    string // by which it is imported; "" for an event's definition
	Text    string
	Package string
	Imports []Import
	Types   []*Type // in the order of the file

	RPCTypes    []string // the requests and responses of its services, as the file spells them
	Extensions  []Extension
	SyntaxError *SyntaxError // the first mistake that needs no other file to find, or nil

	version  string             // the value of syntax or edition, or ""
	messages []string           // the result of Messages
	byName   map[string][]*Type // by full name
}

// SyntaxError is a mistake in one file.
type SyntaxError struct {
	Place
	Text string
}

// Extension is an extend block.
type Extension struct {
	Place
	Extendee string // as the file spells it
}

// Import is an import of another file.
type Import struct {
	Place
	Path     string
	IsPublic bool
}

// Type is a message or an enum.
type Type struct {
	Place
	File          *File
	Local         string // its name without the package, such as Order.Line
	IsEnum        bool
	Members       []Member
	Reserved      [][2]int64 // inclusive ranges
	ReservedNames []string
}

// Member is a field or an enum value.
type Member struct {
	Place
	Name   string
	Number int64
	// Label is optional, required, repeated or "". For a map it has the key's type: map<string.
	Label       string
	TypeName    string // as the file spells it; of a map, that of its values
	Oneof       string // "" outside a oneof
	HasPresence bool   // a writer encodes a zero too
	IsRequired  bool   // by its label, or by an edition's feature
	IsDelimited bool   // if its type is a message, it is encoded as a group

	Default      *string // the value of the option default, or nil
	IsDeprecated bool
}

// FullName returns the type's name with its package.
func (t *Type) FullName() string { return qualify(t.File.Package, t.Local) }

// Numbered returns the last member with a number, or nil.
func (t *Type) Numbered(number int64) *Member {
	for i := len(t.Members) - 1; i >= 0; i-- {
		if t.Members[i].Number == number {
			return &t.Members[i]
		}
	}
	return nil
}

// Reserves reports whether all the numbers of a range are reserved.
func (t *Type) Reserves(first, last int64) bool {
	for _, r := range t.Reserved {
		if r[0] <= first && first <= r[1] {
			return last <= r[1] || t.Reserves(r[1]+1, last)
		}
	}
	return false
}

func qualify(scope, name string) string { return strings.TrimPrefix(scope+"."+name, ".") }

// index prepares the lookups that each of a file's events repeats.
func (f *File) index() {
	f.byName = map[string][]*Type{}
	for _, t := range f.Types {
		name := t.FullName()
		f.byName[name] = append(f.byName[name], t)
		if !t.IsEnum {
			f.messages = append(f.messages, name)
		}
	}
}

// Messages returns the full names of the file's messages, in the order of the file. The caller must
// not change them.
func (f *File) Messages() []string { return f.messages }

// Named returns the first type with a full name, or nil.
func (f *File) Named(fullName string) *Type {
	if all := f.byName[fullName]; all != nil {
		return all[0]
	}
	return nil
}

// NamedLocally returns the first type whose name without the package is local, or nil.
func (f *File) NamedLocally(local string) *Type { return f.Named(qualify(f.Package, local)) }
