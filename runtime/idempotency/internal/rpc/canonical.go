package rpc

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Stored fingerprints depend on the forms in this file, so every later release must produce them.

// maxDepth bounds the copying that a request can cause. Deeper messages are compared as encoded.
const maxDepth = 32

// canonical returns the wire format of a message with fields sorted by number and map entries by
// content. Protobuf's deterministic encoding does not suit, because it may change between builds
// and puts unknown fields last. This form is the same before and after a release declares a field.
//
// A server cannot tell whether an unknown field is a message or a map, which a client may encode in
// another order each time. The alternative form therefore also sorts whatever looks like one. It is
// nil if all fields are known.
func canonical(
	wire []byte, message protoreflect.MessageDescriptor, ignore []string,
) (form, alternative []byte) {
	var s sorter
	form = s.sort(wire, message, ignore, 0)
	if s.sawUnknown {
		s.guess = true
		alternative = s.sort(wire, message, ignore, 0)
	}
	return form, alternative
}

type sorter struct{ guess, sawUnknown bool }

// field is one record of the wire format. The value has no length prefix.
type field struct {
	number protowire.Number
	kind   protowire.Type
	value  []byte
}

// sort returns the canonical form of a message, whose descriptor is nil if the type is unknown.
func (s *sorter) sort(
	wire []byte, message protoreflect.MessageDescriptor, ignore []string, depth int,
) []byte {
	fields, ok := split(wire)
	if !ok || depth == maxDepth {
		return wire
	}
	slices.SortStableFunc(fields, func(a, b field) int { return cmp.Compare(a.number, b.number) })
	out := make([]byte, 0, len(wire))
	for rest := fields; len(rest) > 0; {
		var values []field
		values, rest = cutField(rest)
		var declared protoreflect.FieldDescriptor
		if message != nil {
			declared = message.Fields().ByNumber(values[0].number)
		}
		ignored, below := descend(ignore, declared)
		if ignored {
			continue
		}
		inner, known := messageOf(declared, fields)
		s.sawUnknown = s.sawUnknown || !known
		guess := s.guess && !known
		for i, v := range values {
			if v.kind == protowire.BytesType && (inner != nil || guess) {
				values[i].value = s.sort(v.value, inner, below, depth+1)
			}
		}
		if known && declared.IsMap() || guess && looksLikeMap(values) {
			slices.SortFunc(values, func(a, b field) int { return bytes.Compare(a.value, b.value) })
		}
		out = appendFields(out, values)
	}
	return out
}

// split returns the records of a message, and reports whether wire is one.
func split(wire []byte) (fields []field, ok bool) {
	for len(wire) > 0 {
		number, kind, size := protowire.ConsumeField(wire)
		if size < 0 {
			return nil, false
		}
		_, _, tagSize := protowire.ConsumeTag(wire)
		value := wire[tagSize:size]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		fields = append(fields, field{number, kind, value})
		wire = wire[size:]
	}
	return fields, true
}

func appendFields(out []byte, fields []field) []byte {
	for _, f := range fields {
		out = protowire.AppendTag(out, f.number, f.kind)
		if f.kind == protowire.BytesType {
			out = protowire.AppendVarint(out, uint64(len(f.value)))
		}
		out = append(out, f.value...)
	}
	return out
}

// cutField separates the records with the first field number from the others.
func cutField(sorted []field) (values, rest []field) {
	n := 1
	for n < len(sorted) && sorted[n].number == sorted[0].number {
		n++
	}
	return sorted[:n], sorted[n:]
}

// messageOf returns the type of the message in a field, or nil if the field is a scalar or unknown.
func messageOf(
	declared protoreflect.FieldDescriptor, siblings []field,
) (_ protoreflect.MessageDescriptor, known bool) {
	if declared == nil {
		return nil, false
	}
	if declared.FullName() != "google.protobuf.Any.value" {
		return declared.Message(), true
	}
	packed, err := protoregistry.GlobalTypes.FindMessageByURL(string(siblings[0].value))
	if err != nil {
		return nil, false
	}
	return packed.Descriptor(), true
}

// looksLikeMap reports whether each record holds exactly a key and a value.
func looksLikeMap(values []field) bool {
	return !slices.ContainsFunc(values, func(v field) bool {
		entry, _ := split(v.value)
		return len(entry) != 2 || entry[0].number != 1 || entry[1].number != 2
	})
}

// descend reports whether a field is ignored, and returns the paths to ignore within the field.
func descend(ignore []string, f protoreflect.FieldDescriptor) (ignored bool, below []string) {
	for _, path := range ignore {
		name, rest, nested := strings.Cut(path, ".")
		if f == nil || name != string(f.Name()) && name != f.JSONName() {
			continue
		}
		if !nested {
			return true, nil
		}
		below = append(below, rest)
	}
	return false, below
}
