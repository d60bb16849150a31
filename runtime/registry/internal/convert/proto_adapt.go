package convert

import (
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/outboxgen/outboxgen/internal/shape"
)

var errNumber = errors.New("its number or type conflicts with the recorded schema")

// protoAdapter copies a writer's messages so that they decode to the JSON that an event declares.
type protoAdapter struct {
	copies    map[protoAdaptation]*protoMessage // messages can be recursive
	recorded  bool                              // numbers alone identify fields
	unmatched bool
}

type protoAdaptation struct {
	writer, reader *protoMessage
	ours           *shape.Type
}

func newProtoAdapter(recorded bool) *protoAdapter {
	return &protoAdapter{copies: map[protoAdaptation]*protoMessage{}, recorded: recorded}
}

// adapt implements Adapt and Borrow. reader may be nil.
func (f *protoFile) adapt(
	record string, event *shape.Payload, reader *protoMessage, recorded bool,
) (_ *protoFile, doubtful []string) {
	messages := maps.Clone(f.messages)
	for name, m := range f.messages {
		if record != "" && record != string(name) {
			continue
		}
		a := newProtoAdapter(recorded)
		messages[name] = a.message(m, reader, event.Root)
		if a.unmatched {
			doubtful = append(doubtful, string(name))
		}
	}
	return &protoFile{file: f.file, messages: messages}, doubtful
}

// numbered returns the field with the number of f, or nil. m may be nil.
func (m *protoMessage) numbered(f *protoField) *protoField {
	if m != nil {
		if i, ok := m.byNumber[f.number]; ok {
			return m.fields[i]
		}
	}
	return nil
}

func (m *protoMessage) has(name string) bool {
	return m != nil && slices.ContainsFunc(m.fields, func(f *protoField) bool {
		return f.name == name
	})
}

func (a *protoAdapter) message(m, reader *protoMessage, ours *shape.Type) *protoMessage {
	key := protoAdaptation{m, reader, ours}
	if m.descriptor.FullName() == googleDecimal && withoutNull(ours).Kind == shape.Decimal {
		c := *m // An event that declares a string gets the writer's spelling.
		c.known.collapse = collapseDecimalText
		return &c
	}
	if m.known.shape == nil && packedTag(withoutNull(ours), m.shape) != "" {
		// A variant's message lacks the tag, which is no sign of a renamed field.
		defer func(before bool) { a.unmatched = before }(a.unmatched)
		ours = variantsAsFields(withoutNull(ours))
	}
	if m.known.shape != nil || withoutNull(ours).Kind != shape.Struct {
		return m
	}
	if a.copies[key] != nil {
		return a.copies[key]
	}
	c, hasUnread := *m, false
	c.isAdapted = true
	a.copies[key], c.fields, ours = &c, nil, withoutNull(ours)
	for _, original := range m.fields {
		f, r := *original, reader.numbered(original)
		switch {
		case r == nil:
			f.conflicts = f.conflicts ||
				a.recorded && reader.has(f.name) && ours.Field(f.name) != nil
		case r.name == f.name:
		case a.recorded:
			f.name, f.conflicts = r.name, !f.encodesLike(r) && ours.Field(r.name) != nil
		case ours.Field(f.name) == nil && ours.Field(r.name) != nil && !m.has(r.name) &&
			f.encodesLike(r):
			f.name = r.name
		default:
			r = nil
		}
		if member := ours.Field(f.name); member != nil {
			f.emptyIsNull = member.NeverEmpty && (f.readBy == nil || f.emptyIsNull)
			f.omitsUnset = f.isValue() && member.Absent == shape.Optional &&
				(f.readBy == nil || f.omitsUnset)
			f.readBy = f.readBy.with(f.name)
			a.field(&f, r, withoutNull(member.Type))
		} else {
			hasUnread = true
		}
		c.fields = append(c.fields, &f)
	}
	isUnset := func(f shape.Field) bool { return !c.has(f.Name) }
	a.unmatched = a.unmatched || hasUnread && slices.ContainsFunc(ours.Fields, isUnset)
	return &c
}

// variantsAsFields returns a struct with the fields in which a packed union has its variants.
func variantsAsFields(union *shape.Type) *shape.Type {
	t := &shape.Type{Kind: shape.Struct}
	for _, v := range union.Fields {
		t.Fields = append(t.Fields, shape.Field{Name: shape.VariantField(v.Name), Type: v.Type})
	}
	return t
}

// encodesLike reports whether the same bytes mean the same value in both fields.
func (f *protoField) encodesLike(g *protoField) bool {
	return f.wire == g.wire && isZigZag(f.kind) == isZigZag(g.kind) &&
		(f.message == nil) == (g.message == nil)
}

// field adapts the values of f, which is a copy. reader may be nil.
func (a *protoAdapter) field(f, reader *protoField, ours *shape.Type) {
	var inner *protoMessage
	if reader != nil {
		inner = reader.message
	}
	if ours.Kind == shape.Map && (f.isMap || f.listsEntries) {
		entry, value := *f.message, *f.message.fields[1]
		a.field(&value, inner.numbered(&value), withoutNull(ours.Elem))
		entry.fields = []*protoField{entry.fields[0], &value}
		f.isMap, f.isList, f.message = true, false, &entry
		return
	}
	if f.isList && ours.Kind == shape.List {
		ours = withoutNull(ours.Elem)
	}
	switch {
	case f.isMap:
	case f.message != nil:
		f.message = a.message(f.message, inner, ours)
	default:
		a.scalar(f, reader, ours)
	}
}

// scalar adapts a field that is not a message. reader may be nil.
func (a *protoAdapter) scalar(f, reader *protoField, ours *shape.Type) {
	var read protoreflect.Kind
	if reader != nil {
		read = reader.kind
		if a.recorded && !reader.hasPresence { // the reader takes an absent value for zero
			f.hasPresence = false
		}
	}
	switch {
	case f.kind == protoreflect.BytesKind && read == protoreflect.StringKind &&
		(a.recorded || isText(ours)),
		f.kind == protoreflect.StringKind && read == protoreflect.BytesKind && a.recorded:
		f.kind = read
	case f.kind == protoreflect.BytesKind && isText(ours):
		a.unmatched = true
	case f.kind == protoreflect.EnumKind && ours.Kind == shape.Integer:
		f.kind = protoreflect.Int32Kind
	case f.kind == protoreflect.EnumKind:
		a.enum(f, reader, ours)
	case f.kind == protoreflect.Int32Kind && read == protoreflect.EnumKind && isText(ours):
		f.kind, f.symbols = read, reader.symbols
	}
}

func (a *protoAdapter) enum(f, reader *protoField, ours *shape.Type) {
	f.symbols = maps.Clone(f.symbols)
	matched := 0
	for number, name := range f.symbols {
		if reader != nil && reader.symbols[number] != "" {
			other := reader.symbols[number]
			if a.recorded ||
				!slices.Contains(ours.Values, name) && slices.Contains(ours.Values, other) {
				f.symbols[number] = other
			}
		}
		if slices.Contains(ours.Values, f.symbols[number]) {
			matched++
		}
	}
	a.unmatched = a.unmatched || matched < min(len(f.symbols), len(ours.Values))
}
