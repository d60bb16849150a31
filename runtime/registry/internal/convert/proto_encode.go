package convert

import (
	"errors"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// encode appends the fields of a message.
func (m *protoMessage) encode(b []byte, v any) (_ []byte, err error) {
	object, ok := v.(map[string]any)
	if m.known.expand != nil {
		object, err = m.known.expand(v)
	} else if !ok {
		err = errObject
	}
	if err != nil {
		return nil, err
	}
	for name, number := range m.removed {
		value, isPresent := object[name]
		if i, isRenamed := m.byNumber[protowire.Number(number)]; isRenamed && isPresent {
			object[m.fields[i].name] = value
		}
		delete(object, name)
	}
	used, chosen := 0, []protoreflect.OneofDescriptor(nil)
	for _, f := range m.fields {
		member := object[f.name]
		switch isSet := member != nil || f.isValue() && m.hasNullValue(object, f); {
		case !isSet && f.required:
			err = errMissing
		case !isSet:
		case f.oneof != nil && slices.Contains(chosen, f.oneof):
			err = errors.New("another member of its oneof is also set")
		default:
			if used++; f.oneof != nil {
				chosen = append(chosen, f.oneof)
			}
			b, err = f.encode(b, member)
		}
		if err != nil && m.known.expand == nil {
			return nil, within(f.name, err)
		} else if err != nil {
			return nil, err
		}
	}
	if used == len(object) {
		return b, nil
	}
	return b, refuseOthers(object, func(name string) bool {
		return m.descriptor.Fields().ByName(protoreflect.Name(name)) != nil
	})
}

// hasNullValue reports whether an object's nil for the Value f stands for null, and not for an
// unset field. The field is unset if it is absent, or if another member of its oneof has a value.
// Of several nulls in a oneof, the first is set.
func (m *protoMessage) hasNullValue(object map[string]any, f *protoField) bool {
	_, isPresent := object[f.name]
	displaces := func(g *protoField) bool {
		value, has := object[g.name]
		isEarlierNull := has && g.isValue() && g.Index() < f.Index()
		return g.oneof == f.oneof && (value != nil || isEarlierNull)
	}
	return isPresent && (f.oneof == nil || !slices.ContainsFunc(m.fields, displaces))
}

func (f *protoField) encode(b []byte, v any) ([]byte, error) {
	switch _, isObject := v.(map[string]any); {
	case f.isMap, f.listsEntries && isObject:
		return f.encodeMap(b, v)
	case f.isList:
		return f.encodeList(b, v)
	}
	start := len(b)
	b, err := f.encodeOne(b, v)
	if err != nil || f.hasPresence {
		return b, err
	}
	value := b[start+protowire.SizeTag(f.number):]
	if !slices.ContainsFunc(value, func(c byte) bool { return c != 0 }) {
		return b[:start], nil // a zero value is implied
	}
	return b, nil
}

func (f *protoField) encodeList(b []byte, v any) (_ []byte, err error) {
	list, ok := v.([]any)
	if !ok {
		return nil, errList
	}
	each, packed := f.encodeOne, f.packed && len(list) > 0
	if packed {
		b, each = protowire.AppendTag(b, f.number, protowire.BytesType), f.encodeValue
	}
	start := len(b)
	for _, element := range list {
		if b, err = each(b, element); err != nil {
			return nil, within("[]", err)
		}
	}
	if packed {
		b = insertLength(b, start)
	}
	return b, nil
}

func (f *protoField) encodeMap(b []byte, v any) (_ []byte, err error) {
	object, ok := v.(map[string]any)
	if !ok {
		return nil, errObject
	}
	keys, values := f.message.fields[0], f.message.fields[1]
	for _, name := range slices.Sorted(maps.Keys(object)) {
		b = protowire.AppendTag(b, f.number, protowire.BytesType)
		start := len(b)
		if b, err = keys.encodeOne(b, keys.mapKey(name)); err != nil {
			return nil, errors.New("a key is not of type " + keys.kind.String())
		}
		if b, err = values.encodeOne(b, object[name]); err != nil {
			return nil, within("[]", err)
		}
		b = insertLength(b, start)
	}
	return b, nil
}

// mapKey returns the JSON value of a key, or nil if readers would spell the key differently.
func (f *protoField) mapKey(name string) any {
	switch {
	case f.kind == protoreflect.StringKind:
		return name
	case name == "true" || name == "false":
		return name == "true"
	}
	if whole, _, err := decimal(name); err != nil || whole == "-0" {
		return nil
	}
	return name
}

// insertLength inserts the length of the bytes that follow an offset.
func insertLength(b []byte, start int) []byte {
	var space [10]byte
	return slices.Insert(b, start, protowire.AppendVarint(space[:0], uint64(len(b)-start))...)
}

// encodeOne appends a tag and a value.
func (f *protoField) encodeOne(b []byte, v any) ([]byte, error) {
	return f.encodeValue(protowire.AppendTag(b, f.number, f.wire), v)
}

func (f *protoField) encodeValue(b []byte, v any) ([]byte, error) {
	switch f.kind {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return f.encodeMessage(b, v)
	case protoreflect.StringKind:
		if s, ok := v.(string); ok {
			return protowire.AppendString(b, s), nil
		}
		return nil, errString
	case protoreflect.BytesKind:
		data, err := fromBase64(v)
		return protowire.AppendBytes(b, data), err
	}
	switch n, err := f.bits(v); f.wire {
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(b, uint32(n)), err
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(b, n), err
	default:
		return protowire.AppendVarint(b, n), err
	}
}

func (f *protoField) encodeMessage(b []byte, v any) ([]byte, error) {
	if v == nil && f.Message().FullName() != dynamicValue {
		return nil, errors.New("is null")
	}
	start := len(b)
	switch b, err := f.message.encode(b, v); {
	case err != nil:
		return nil, err
	case f.wire == protowire.StartGroupType:
		return protowire.AppendTag(b, f.number, protowire.EndGroupType), nil
	default:
		return insertLength(b, start), nil
	}
}

// bits returns the wire representation of a number, bool or enum.
func (f *protoField) bits(v any) (uint64, error) {
	switch k := f.kind; {
	case k == protoreflect.BoolKind:
		return boolean(v)
	case k == protoreflect.EnumKind:
		name, _ := v.(string)
		if value := f.Enum().Values().ByName(protoreflect.Name(name)); value != nil {
			return uint64(value.Number()), nil
		}
		if n, isRemoved := f.removed[name]; isRemoved {
			return uint64(n), nil
		}
		if n, err := signed(v, 32); err == nil && !f.Enum().IsClosed() {
			return uint64(n), nil
		}
		return 0, errSymbol
	case k == protoreflect.FloatKind:
		x, err := float(v, 32)
		return uint64(math.Float32bits(float32(x))), err
	case k == protoreflect.DoubleKind:
		x, err := float(v, 64)
		return math.Float64bits(x), err
	case isUnsigned(k):
		return unsigned(v, bitsOf(k))
	case isZigZag(k):
		n, err := signed(v, bitsOf(k))
		return protowire.EncodeZigZag(n), err
	default:
		n, err := signed(v, bitsOf(k))
		return uint64(n), err
	}
}
