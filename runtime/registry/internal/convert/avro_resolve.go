package convert

import (
	"cmp"
	"errors"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// promotions lists the other types as which Avro can read a writer's type.
var promotions = map[string][]string{
	"int": {"long", "float", "double"}, "long": {"float", "double"}, "float": {"double"},
	"string": {"bytes"}, "bytes": {"string"},
}

// counterpart returns the branch of t that reads a writer's type, or t if t is not a union.
func (t *avroType) counterpart(writer *avroType) *avroType {
	if t == nil || t.kind != "union" {
		return t
	}
	for _, matches := range []func(*avroType) bool{
		func(b *avroType) bool { return b.name == writer.name },
		func(b *avroType) bool { return slices.Contains(b.aliases, writer.name) },
		func(b *avroType) bool { return slices.Contains(writer.aliases, b.name) },
		func(b *avroType) bool { return b.shortName() == writer.shortName() },
		func(b *avroType) bool { return slices.Contains(promotions[writer.kind], b.kind) },
	} {
		if i := slices.IndexFunc(t.branches, matches); i >= 0 {
			return t.branches[i]
		}
	}
	return nil
}

// resolver copies a writer's types so that they decode as a reader's types do.
type resolver struct {
	copies map[[2]*avroType]*avroType // records can be recursive
	// recorded is false if the reader is only another version, which shows where bytes are text.
	recorded bool
}

func newResolver(recorded bool) resolver {
	return resolver{map[[2]*avroType]*avroType{}, recorded}
}

// resolve gives a writer's type the names and the forms of a reader's type, which may be nil.
func (r resolver) resolve(t, reader *avroType) *avroType {
	key := [2]*avroType{t, reader}
	isBranch := t.kind != "union" && reader != nil && reader.kind == "union"
	if isBranch {
		reader = reader.counterpart(t)
	}
	if reader == nil {
		return t
	}
	if r.copies[key] != nil {
		return r.copies[key]
	}
	c := *t
	r.copies[key] = &c
	if isBranch && r.recorded {
		c.name = reader.name // the name becomes the union's tag
	}
	switch {
	case t.kind == "union":
		r.branches(&c, reader)
	case t.kind == "record":
		r.fields(&c, reader)
	case t.elem != nil:
		c.elem = r.resolve(t.elem, reader.elem)
	case t.kind == "bytes" && t.shape.Kind == shape.Bytes && reader.kind == "string" &&
		(r.recorded || t.mayBeText):
		c.kind, c.shape = reader.kind, reader.shape
	case r.recorded:
		c.takeLogicalType(reader)
	}
	return &c
}

// branches resolves the branches of t, which is a copy.
func (r resolver) branches(t, reader *avroType) {
	written := t.branches
	t.branches = slices.Clone(written)
	for i, b := range written {
		match := reader.counterpart(b)
		isOther := func(o *avroType) bool { return o != b && match != nil && o.name == match.name }
		// A new record must not pass for another branch that the writer still has.
		if b.kind != "record" || !slices.ContainsFunc(written, isOther) {
			t.branches[i] = r.resolve(b, reader)
		}
	}
}

// fields resolves the fields of t, which is a copy, and adds the reader's other defaults.
func (r resolver) fields(t, reader *avroType) {
	t.fields = slices.Clone(t.fields)
	for n, want := range reader.fields {
		i := slices.IndexFunc(t.fields, func(f avroField) bool { return f.name == want.name })
		if i < 0 && r.recorded {
			i = slices.IndexFunc(t.fields, func(f avroField) bool {
				return !reader.has(f.name) && (slices.Contains(want.formerNames, f.name) ||
					slices.Contains(f.formerNames, want.name))
			})
		}
		switch {
		case i >= 0:
			f := &t.fields[i]
			f.formerNames = append(slices.Clip(f.formerNames), f.name) // for further events
			f.name, f.avroType = want.name, r.resolve(f.avroType, want.avroType)
		case r.recorded && reader.shape.Fields[n].Absent == shape.Defaulted:
			if _, err := want.fallback(); err == nil {
				want.unwritten = true
				t.fields = append(t.fields, want)
			}
		}
	}
}

// takeLogicalType gives a scalar, which is a copy, the reader's logical type if it has none.
func (t *avroType) takeLogicalType(reader *avroType) {
	isPlain := t.shape.Kind == shape.Integer || t.shape.Kind == shape.Bytes
	fits := t.kind == reader.kind && t.size == reader.size ||
		t.kind == "int" && reader.kind == "long"
	switch {
	case t.kind == "string" && reader.kind == "bytes" && reader.shape.Kind == shape.Bytes,
		isPlain && fits && t.meaning == "":
		t.kind, t.shape, t.scale = reader.kind, reader.shape, reader.scale
		t.unit, t.connectUnit = reader.unit, reader.connectUnit
	case t.meaning != "" && reader.meaning != "":
		t.otherUnit = unitOf(t.meaning) != unitOf(reader.meaning)
	}
}

// unitOf returns the unit in the name of a logical type or of one of Debezium's types. Debezium's
// names leave out milliseconds.
func unitOf(meaning string) string {
	for _, unit := range []string{"micro", "nano", "date"} {
		if strings.Contains(strings.ToLower(meaning), unit) {
			return unit
		}
	}
	return "milli"
}

func (t *avroType) has(field string) bool {
	return slices.ContainsFunc(t.fields, func(f avroField) bool { return f.name == field })
}

// nameIn returns the name that a struct of the catalogue has for a field of t.
func (t *avroType) nameIn(ours *shape.Type, f avroField) string {
	for _, former := range f.formerNames {
		if ours.Field(f.name) == nil && ours.Field(former) != nil && !t.has(former) {
			return former
		}
	}
	return f.name
}

// Debezium marks its times with the property connect.name instead of a logical type.
var connectUnits = map[string]time.Duration{
	"io.debezium.time.Timestamp":      time.Millisecond,
	"io.debezium.time.MicroTimestamp": time.Microsecond,
	"io.debezium.time.NanoTimestamp":  time.Nanosecond,
}

// variableDecimal is the name of Debezium's record for a decimal that carries its own scale, and
// the kind of such a record when it is read as a decimal.
const variableDecimal = "io.debezium.data.VariableScaleDecimal"

// addAlternatives notes the other types as which a catalogue can read t.
func (t *avroType) addAlternatives(n *avro.SchemaNode) {
	var all []*shape.Type
	name, _ := n.Props["connect.name"].(string)
	t.meaning = cmp.Or(n.LogicalType, name)
	switch {
	case t.name == variableDecimal && len(t.fields) == 2 &&
		t.fields[0].kind == "int" && t.fields[1].kind == "bytes":
		all = []*shape.Type{{Kind: shape.Decimal}}
	case t.kind == "string" || plainShape(n) == nil:
		return
	case t.shape.Kind != plainShape(n).Kind:
		all = []*shape.Type{plainShape(n)}
	case t.kind == "long" && connectUnits[name] != 0:
		t.connectUnit = connectUnits[name]
		all = []*shape.Type{{Kind: shape.Timestamp}, {Kind: shape.Zoneless}}
	case t.kind == "int" && name == "io.debezium.time.Date":
		all = []*shape.Type{{Kind: shape.Date}}
	}
	if t.shape.Kind == shape.Decimal && t.scale == 0 { // Avro has no other type for a uint64.
		most, _ := new(big.Int).SetString(strings.Repeat("9", min(t.precision, maxDigits)), 10)
		all = append(all,
			&shape.Type{Kind: shape.Integer, Min: new(big.Int).Neg(most), Max: most, Quoted: true})
	}
	t.shape.Alternatives = all
}

// wrongUnit is the kind of a time that the catalogue would read as a number of other units.
const wrongUnit = "wrong unit"

var errUnit = errors.New("its unit of time is not the one that the catalogue expects")

// readAs makes t, which is a copy, decode to the form of a type of the catalogue.
func (t *avroType) readAs(ours *shape.Type) {
	unit := cmp.Or(t.unit, t.connectUnit)
	switch other := alternative(t.shape, ours); {
	case t.kind == "union":
	case t.kind == "bytes" && t.shape.Kind == shape.Bytes && isText(ours):
		t.mayBeText = true
	case ours.Kind == shape.Integer && t.otherUnit,
		ours.Unit != 0 && unit != 0 && ours.Unit != unit:
		t.kind = wrongUnit
	case other != nil && t.name == variableDecimal:
		t.kind, t.fields = variableDecimal, nil
	case other != nil:
		t.shape, t.unit = other, t.connectUnit
	}
}

// alternative returns the alternative of a schema's type that has the kind of ours, or nil.
func alternative(theirs, ours *shape.Type) *shape.Type {
	for _, other := range theirs.Alternatives {
		if other.Kind == ours.Kind {
			return other
		}
	}
	return nil
}

// isText reports whether the values of a catalogue's type are strings other than base64.
func isText(ours *shape.Type) bool {
	return form(ours) == "string" && ours.Kind != shape.Bytes
}
