package convert

import (
	"cmp"
	"errors"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Decode implements Schema.
func (f *protoFile) Decode(body []byte) ([]byte, string, error) {
	out, err := newOutput(body)
	if err != nil {
		return nil, "", err
	}
	m, body, err := f.locate(body)
	if err != nil {
		return nil, "", err
	}
	d := protoDecoder{output: out}
	if err := cmp.Or(d.message(m, body), d.reserve(0)); err != nil {
		return nil, "", err
	}
	return d.json, string(m.descriptor.FullName()), nil
}

type protoDecoder struct {
	output
	// hasNonFinite reports that the current field has a Value that is NaN or infinite. Its JSON is
	// a string, which a reader could not tell from a Value that is a string.
	hasNonFinite bool
}

var errNonFinite = errors.New("has a google.protobuf.Value that is NaN or infinite")

// wireValue is one value on the wire.
type wireValue struct {
	wire protowire.Type
	bits uint64
	data []byte
}

// consumeValue returns the value at the start of b, and its size, which is negative on error.
func consumeValue(number protowire.Number, wire protowire.Type, b []byte) (v wireValue, n int) {
	switch v.wire = wire; wire {
	case protowire.VarintType:
		v.bits, n = protowire.ConsumeVarint(b)
	case protowire.Fixed32Type:
		bits, size := protowire.ConsumeFixed32(b)
		v.bits, n = uint64(bits), size
	case protowire.Fixed64Type:
		v.bits, n = protowire.ConsumeFixed64(b)
	case protowire.BytesType:
		v.data, n = protowire.ConsumeBytes(b)
	case protowire.StartGroupType:
		v.data, n = protowire.ConsumeGroup(number, b)
	default:
		n = -1
	}
	return v, n
}

// split returns the part of a message from each field's first value to its last, or nil if the
// field is not set. Its memory does not depend on the number of values.
func (m *protoMessage) split(b []byte) ([][]byte, error) {
	parts := make([][]byte, len(m.fields))
	for len(b) > 0 {
		number, _, n := protowire.ConsumeField(b)
		if n < 0 {
			return nil, errTruncated
		}
		if i, known := m.byNumber[number]; known {
			if parts[i] == nil {
				m.clearOneof(parts, m.fields[i].oneof)
				parts[i] = b
			}
			parts[i] = parts[i][:cap(parts[i])-cap(b)+n]
		}
		b = b[n:]
	}
	return parts, nil
}

func (m *protoMessage) clearOneof(parts [][]byte, o protoreflect.OneofDescriptor) {
	for i := 0; o != nil && i < o.Fields().Len(); i++ {
		parts[o.Fields().Get(i).Index()] = nil
	}
}

// each calls visit with each of the field's values in a result of split.
func (f *protoField) each(part []byte, visit func(wireValue) error) (err error) {
	for len(part) > 0 && err == nil {
		number, wire, size := protowire.ConsumeTag(part)
		v, n := consumeValue(number, wire, part[size:])
		switch part = part[size+n:]; {
		case number != f.number:
		case wire == f.wire:
			err = visit(v)
		case wire == protowire.BytesType && f.isList && f.message == nil:
			err = f.eachPacked(v.data, visit)
		default:
			err = errors.New("its wire type does not match the schema")
		}
	}
	return err
}

func (f *protoField) eachPacked(b []byte, visit func(wireValue) error) (err error) {
	for len(b) > 0 && err == nil {
		v, n := consumeValue(f.number, f.wire, b)
		if n < 0 {
			return errTruncated
		}
		b, err = b[n:], visit(v)
	}
	return err
}

func (d *protoDecoder) message(m *protoMessage, b []byte) error {
	parts, err := m.split(b)
	if err != nil {
		return err
	}
	if m.known.shape != nil && m.known.collapse == nil {
		return d.unwrapped(m, parts)
	}
	start := len(d.json)
	if err := d.open("{"); err != nil {
		return err
	}
	for i, f := range m.fields {
		if (f.oneof != nil || f.conflicts || f.omitsUnset) && parts[i] == nil {
			continue
		}
		if f.conflicts {
			return within(f.name, errNumber)
		}
		err := d.member(f.name)
		offset := len(d.json)
		if err := cmp.Or(err, d.field(f, parts[i]), d.checkFinite(m, f)); err != nil {
			return within(f.name, err)
		}
		if err := f.readBy.repeat(&d.output, f.name, offset); err != nil {
			return err
		}
	}
	if err = d.close("}"); m.known.collapse != nil {
		m.known.rewrite(&d.output, start)
	}
	return err
}

// checkFinite follows the decoding of a field. It refuses the field if an event reads it, and
// leaves the decision to an enclosing message if the events do not declare the fields of m.
func (d *protoDecoder) checkFinite(m *protoMessage, f *protoField) error {
	if d.hasNonFinite && f.readBy != nil {
		return errNonFinite
	}
	d.hasNonFinite = d.hasNonFinite && !m.isAdapted
	return nil
}

// unwrapped writes a message that stands for one of its fields.
func (d *protoDecoder) unwrapped(m *protoMessage, parts [][]byte) error {
	for i, f := range m.fields {
		if f.oneof == nil || parts[i] != nil && f.Enum() == nil {
			err := d.field(f, parts[i])
			if f.oneof != nil && f.kind == protoreflect.DoubleKind && d.json[len(d.json)-1] == '"' {
				d.hasNonFinite = true
			}
			return err
		}
	}
	d.raw("null")
	return nil
}

func (d *protoDecoder) field(f *protoField, part []byte) error {
	switch {
	case part == nil && (f.hasPresence || f.emptyIsNull):
		d.raw("null")
		return nil
	case f.isMap:
		return d.repeated(f, part, "{", "}", d.entry)
	case f.isList:
		return d.repeated(f, part, "[", "]", d.value)
	}
	return d.singular(f, part)
}

func (d *protoDecoder) repeated(
	f *protoField, part []byte, opening, closing string, write func(*protoField, wireValue) error,
) error {
	if err := d.open(opening); err != nil {
		return err
	}
	err := f.each(part, func(v wireValue) error { return cmp.Or(d.next(), write(f, v)) })
	if err != nil {
		return within("[]", err)
	}
	return d.close(closing)
}

// singular writes the last of a field's values, or for a message all of them merged.
func (d *protoDecoder) singular(f *protoField, part []byte) error {
	var last wireValue
	err := f.each(part, func(v wireValue) error {
		if f.message == nil || len(last.data) == 0 {
			last = v
			last.data = v.data[:len(v.data):len(v.data)] // so that append copies
			return nil
		}
		before := cap(last.data)
		if last.data = append(last.data, v.data...); cap(last.data) != before {
			d.limit -= cap(last.data)
		}
		return d.reserve(0)
	})
	if err != nil {
		return err
	}
	return d.value(f, last)
}

func (d *protoDecoder) entry(f *protoField, v wireValue) error {
	parts, err := f.message.split(v.data)
	if err != nil {
		return err
	}
	key, quote := f.message.fields[0], `"`
	if key.kind == protoreflect.StringKind {
		quote = ""
	}
	d.raw(quote)
	if err := d.singular(key, parts[0]); err != nil {
		return err
	}
	d.raw(quote + ":")
	return d.singular(f.message.fields[1], parts[1])
}

func (d *protoDecoder) value(f *protoField, v wireValue) error {
	switch k := f.kind; k {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return d.message(f.message, v.data)
	case protoreflect.StringKind:
		return d.text(v.data)
	case protoreflect.BytesKind:
		return d.bytes(v.data)
	case protoreflect.BoolKind:
		d.boolean(v.bits != 0)
	case protoreflect.EnumKind:
		if name := f.symbols[protoreflect.EnumNumber(v.bits)]; name != "" {
			d.name(name)
		} else {
			d.name(itoa(int(int32(v.bits))))
		}
	case protoreflect.FloatKind:
		d.float(float64(math.Float32frombits(uint32(v.bits))), 32)
	case protoreflect.DoubleKind:
		d.float(math.Float64frombits(v.bits), 64)
	default:
		d.integer(k, v.bits)
	}
	return nil
}

func (d *protoDecoder) integer(k protoreflect.Kind, bits uint64) {
	unused := 64 - bitsOf(k)
	switch {
	case isUnsigned(k):
		d.unsigned(bits << unused >> unused)
	case isZigZag(k):
		d.signed(protowire.DecodeZigZag(bits << unused >> unused))
	default:
		d.signed(int64(bits) << unused >> unused)
	}
}
