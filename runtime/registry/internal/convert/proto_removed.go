package convert

import (
	"maps"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// NoteRemoved lets a Protobuf schema encode the members that only its earlier versions had; see
// shape.Payload.Removed. An enum value is written as its number. A field is omitted, unless its
// number has a new name. Call it before s is in use.
func NoteRemoved(s Schema, removed map[string]int32) {
	byOwner := map[string]map[string]int32{}
	for member, number := range removed {
		dot := strings.LastIndex(member, ".")
		if byOwner[member[:dot]] == nil {
			byOwner[member[:dot]] = map[string]int32{}
		}
		byOwner[member[:dot]][member[dot+1:]] = number
	}
	membersOf := func(d protoreflect.Descriptor) map[string]int32 {
		pkg := string(d.ParentFile().Package())
		return byOwner[strings.TrimPrefix(string(d.FullName()), pkg+".")]
	}
	for _, m := range s.(*protoFile).messages {
		// Messages of several packages can share a name, and only one may have lost the field.
		m.removed = maps.Clone(membersOf(m.descriptor))
		maps.DeleteFunc(m.removed, func(name string, _ int32) bool { return m.has(name) })
		for _, f := range m.fields {
			if f.Enum() != nil {
				f.removed = membersOf(f.Enum())
			}
		}
	}
}
