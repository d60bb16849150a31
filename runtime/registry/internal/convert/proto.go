package convert

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/outboxgen/outboxgen/internal/protoscan"
	"github.com/outboxgen/outboxgen/internal/shape"
)

// protoFile is a compiled .proto file.
type protoFile struct {
	file     protoreflect.FileDescriptor
	messages map[protoreflect.FullName]*protoMessage // its own, and those that they use
}

type protoMessage struct {
	descriptor protoreflect.MessageDescriptor
	fields     []*protoField
	byNumber   map[protowire.Number]int // indexes in fields
	shape      *shape.Type
	known      knownType        // zero for an ordinary message
	removed    map[string]int32 // the numbers of former fields
	isAdapted  bool             // the fields that no event reads have no readBy
}

// protoField copies the properties that every message needs, since the compiler's descriptors
// compute them on each call.
type protoField struct {
	protoreflect.FieldDescriptor
	name                                         string
	number                                       protowire.Number
	kind                                         protoreflect.Kind
	isMap, isList, packed, hasPresence, required bool

	wire    protowire.Type // of one value
	message *protoMessage  // of a map, its entry
	oneof   protoreflect.OneofDescriptor
	symbols map[protoreflect.EnumNumber]string // of an enum
	removed map[string]int32                   // the numbers of its former values

	listsEntries bool // the field is a list that has the encoding of a map
	conflicts    bool // a value cannot be read with the recorded schema
	emptyIsNull  bool // every event that reads the list or map refuses an empty one
	omitsUnset   bool // it is a Value, and every event that reads it lets it be absent
	readBy       eventNames
}

// isValue reports whether the field is a single google.protobuf.Value, for which null differs from
// being unset.
func (f *protoField) isValue() bool {
	return f.message != nil && !f.isList && f.message.descriptor.FullName() == dynamicValue
}

// ParseProtobuf compiles a .proto file, as [protoscan.Compile] describes.
func ParseProtobuf(ctx context.Context, text string, references []Source) (Schema, error) {
	texts := map[string]string{}
	for _, r := range slices.Backward(references) { // The first file with a name is used.
		texts[r.Name] = r.Text
	}
	compiled, err := protoscan.Compile(ctx, text, texts)
	if err != nil {
		return nil, err
	}

	f := &protoFile{file: compiled, messages: map[protoreflect.FullName]*protoMessage{}}
	f.addAll(f.file.Messages())
	return f, nil
}

// Record implements Schema. The encoding starts with the indexes that lead to the message.
func (f *protoFile) Record(name string) (*Record, error) {
	if f.file.Messages().Len() == 0 {
		return nil, errors.New("it has no messages")
	}
	m := f.messages[protoreflect.FullName(name)]
	if name == "" {
		m = f.messages[f.file.Messages().Get(0).FullName()]
	}
	if m == nil || m.descriptor.ParentFile().Path() != f.file.Path() {
		return nil, fmt.Errorf("it has no message %s", name)
	}
	var indexes []int
	for d := protoreflect.Descriptor(m.descriptor); d.Parent() != nil; d = d.Parent() {
		indexes = append(indexes, d.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		indexes = nil
	}
	prefix := appendLong(nil, int64(len(indexes)))
	for _, i := range slices.Backward(indexes) {
		prefix = appendLong(prefix, int64(i))
	}
	encode := func(b []byte, v any, _ []byte) ([]byte, error) {
		return m.encode(append(b, prefix...), v)
	}
	name = string(m.descriptor.FullName())
	return &Record{Name: name, Shape: m.shape, proto: m, encode: encode, Indexes: prefix}, nil
}

// locate reads the indexes that Record writes.
func (f *protoFile) locate(body []byte) (m *protoMessage, rest []byte, err error) {
	count, size := binary.Varint(body)
	if size <= 0 || count < 0 {
		return nil, nil, errTruncated
	}
	rest, within := body[size:], f.file.Messages()
	for range max(count, 1) {
		var index int64
		if count > 0 {
			if index, size = binary.Varint(rest); size <= 0 {
				return nil, nil, errTruncated
			}
			rest = rest[size:]
		}
		if index < 0 || index >= int64(within.Len()) {
			return nil, nil, errors.New("its message index is not in the schema")
		}
		m = f.messages[within.Get(int(index)).FullName()]
		within = m.descriptor.Messages()
	}
	return m, rest, nil
}

func (f *protoFile) addAll(messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		f.add(messages.Get(i))
		f.addAll(messages.Get(i).Messages())
	}
}

func (f *protoFile) add(d protoreflect.MessageDescriptor) *protoMessage {
	if m := f.messages[d.FullName()]; m != nil {
		return m
	}
	m := &protoMessage{descriptor: d, byNumber: map[protowire.Number]int{},
		shape: &shape.Type{Kind: shape.Struct}, known: knownTypeOf(d)}
	f.messages[d.FullName()] = m
	members := m.shape
	if m.known.shape != nil {
		m.shape = m.known.shape
	}
	for i := range d.Fields().Len() {
		fd := d.Fields().Get(i)
		field := &protoField{
			FieldDescriptor: fd, name: string(fd.Name()), number: fd.Number(), kind: fd.Kind(),
			isMap: fd.IsMap(), isList: fd.IsList(), packed: fd.IsPacked(), wire: wireOf(fd.Kind()),
			hasPresence: fd.HasPresence(), required: fd.Cardinality() == protoreflect.Required,
		}
		if fd.Message() != nil {
			field.message = f.add(fd.Message())
			field.listsEntries = field.isList && field.wire == protowire.BytesType &&
				isEntry(fd.Message())
		}
		if fd.Enum() != nil {
			field.symbols = symbolsOf(fd.Enum())
		}
		if o := fd.ContainingOneof(); o != nil && !o.IsSynthetic() {
			field.oneof = o
		}
		m.fields, m.byNumber[fd.Number()] = append(m.fields, field), i
		members.Fields = append(members.Fields, f.describe(field))
	}
	return m
}

// symbolsOf returns the first name of each of an enum's numbers.
func symbolsOf(enum protoreflect.EnumDescriptor) map[protoreflect.EnumNumber]string {
	symbols := map[protoreflect.EnumNumber]string{}
	for i := range enum.Values().Len() {
		v := enum.Values().Get(i)
		symbols[v.Number()] = cmp.Or(symbols[v.Number()], string(v.Name()))
	}
	return symbols
}

func wireOf(k protoreflect.Kind) protowire.Type {
	switch k {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

func (f *protoFile) describe(field *protoField) shape.Field {
	member := shape.Field{Name: field.name, Type: f.valueShape(field), Absent: shape.Zero}
	switch {
	case field.isMap:
		member.Type = f.mapShape(field.Message())
	case field.isList:
		member.Type = &shape.Type{Kind: shape.List, Elem: member.Type}
		if field.listsEntries {
			member.Type.Alternatives = []*shape.Type{f.mapShape(field.Message())}
		}
	case field.required:
		member.Absent = shape.Required
	case field.oneof != nil:
		member.Absent = shape.Optional
	case field.hasPresence:
		member.Type, member.Absent = nullable(member.Type), shape.Null
	}
	return member
}

func (f *protoFile) mapShape(entry protoreflect.MessageDescriptor) *shape.Type {
	t := &shape.Type{Kind: shape.Map, Elem: f.valueShape(entry.Fields().Get(1))}
	if key := entry.Fields().Get(0).Kind(); key != protoreflect.StringKind {
		t.Loss = "must have keys of type " + key.String()
	}
	return t
}

// valueShape describes one value of a field.
func (f *protoFile) valueShape(d protoreflect.FieldDescriptor) *shape.Type {
	if d.Message() != nil {
		return f.add(d.Message()).shape
	}
	return scalarShape(d)
}

func scalarShape(d protoreflect.FieldDescriptor) *shape.Type {
	switch k := d.Kind(); k {
	case protoreflect.BoolKind:
		return &shape.Type{Kind: shape.Bool}
	case protoreflect.StringKind:
		return &shape.Type{Kind: shape.String}
	case protoreflect.BytesKind:
		return &shape.Type{Kind: shape.Bytes}
	case protoreflect.EnumKind:
		t := &shape.Type{Kind: shape.Enum}
		for i := range d.Enum().Values().Len() {
			t.Values = append(t.Values, string(d.Enum().Values().Get(i).Name()))
		}
		return t
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return floatShape(bitsOf(k))
	default:
		if isUnsigned(k) {
			return unsignedShape(bitsOf(k))
		}
		return signedShape(bitsOf(k))
	}
}

func bitsOf(k protoreflect.Kind) int {
	switch k {
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Uint32Kind,
		protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return 32
	}
	return 64
}

func isUnsigned(k protoreflect.Kind) bool {
	return k == protoreflect.Uint32Kind || k == protoreflect.Uint64Kind ||
		k == protoreflect.Fixed32Kind || k == protoreflect.Fixed64Kind
}

func isZigZag(k protoreflect.Kind) bool {
	return k == protoreflect.Sint32Kind || k == protoreflect.Sint64Kind
}

// isEntry reports whether a list of these messages has the encoding of a map. Karapace prints a map
// as such a list, without the option map_entry.
func isEntry(m protoreflect.MessageDescriptor) bool {
	if m.Fields().Len() != 2 {
		return false
	}
	key, value := m.Fields().Get(0), m.Fields().Get(1)
	keyKinds := []shape.Kind{shape.String, shape.Integer, shape.Bool}
	return key.Number() == 1 && value.Number() == 2 && key.Message() == nil && !key.IsList() &&
		value.Cardinality() != protoreflect.Repeated &&
		slices.Contains(keyKinds, scalarShape(key).Kind)
}
