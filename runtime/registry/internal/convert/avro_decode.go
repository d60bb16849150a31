package convert

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// Decode implements Schema.
func (t *avroType) Decode(body []byte) ([]byte, string, error) {
	out, err := newOutput(body)
	d := avroDecoder{out, body}
	if err == nil {
		err = cmp.Or(d.value(t), d.reserve(0))
	}
	switch {
	case err != nil:
		return nil, "", err
	case len(d.rest) > 0:
		return nil, "", errors.New("bytes follow the end of the record")
	case t.implicit:
		return d.json, t.branches[0].name, nil
	case t.kind == "union":
		branch, _ := binary.Varint(body)
		return d.json, t.branches[branch].name, nil
	}
	return d.json, t.name, nil
}

type avroDecoder struct {
	output
	rest []byte
}

func (d *avroDecoder) long() (int64, error) {
	n, size := binary.Varint(d.rest)
	if size <= 0 {
		return 0, errTruncated
	}
	d.rest = d.rest[size:]
	return n, nil
}

// below reads an index or a length.
func (d *avroDecoder) below(limit int) (int, error) {
	n, err := d.long()
	if err != nil || n < 0 || n >= int64(limit) {
		return 0, errTruncated
	}
	return int(n), nil
}

var fixedSizes = map[string]int{"boolean": 1, "float": 4, "double": 8}

// take reads the bytes of a value that is not a varint.
func (d *avroDecoder) take(kind string, size int) (data []byte, err error) {
	if kind == "string" || kind == "bytes" {
		size, err = d.below(len(d.rest))
	} else if kind != "fixed" {
		size = fixedSizes[kind]
	}
	if err != nil || size > len(d.rest) {
		return nil, errTruncated
	}
	data, d.rest = d.rest[:size], d.rest[size:]
	return data, nil
}

func (d *avroDecoder) value(t *avroType) error {
	switch t.kind {
	case "null":
		d.raw("null")
		return nil
	case "record":
		if err := d.open("{"); err != nil {
			return err
		}
		return d.fields(t)
	case "union":
		return d.union(t)
	case undeclared:
		return errBranch
	case wrongUnit:
		return errUnit
	case variableDecimal:
		scale, err := d.long()
		if err != nil || scale != int64(int32(scale)) {
			return errTruncated
		}
		data, err := d.take("bytes", 0)
		return cmp.Or(err, d.decimal(data, int(scale)))
	case "array":
		return d.blocks(t, "[", "]")
	case "map":
		return d.blocks(t, "{", "}")
	case "int", "long":
		return d.integer(t)
	case "enum":
		i, err := d.below(len(t.shape.Values))
		if err == nil {
			d.name(t.shape.Values[i])
		}
		return err
	}
	return d.scalar(t)
}

func (d *avroDecoder) integer(t *avroType) error {
	n, err := d.long()
	if err != nil || t.kind == "int" && n != int64(int32(n)) {
		return errTruncated
	}
	written := false
	if t.shape.Kind == shape.Date {
		written = d.time(time.Unix(n*secondsPerDay, 0), time.DateOnly)
	} else if t.unit != 0 {
		perSecond := int64(time.Second / t.unit)
		written = d.time(time.Unix(n/perSecond, n%perSecond*int64(t.unit)), t.layout())
	}
	if !written {
		d.signed(n)
	}
	return nil
}

func (d *avroDecoder) scalar(t *avroType) error {
	switch data, err := d.take(t.kind, t.size); {
	case err != nil, t.kind == "boolean" && data[0] > 1:
		return errTruncated
	case t.kind == "string":
		return d.text(data)
	case t.kind == "boolean":
		d.boolean(data[0] == 1)
	case t.kind == "float":
		d.float(float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
	case t.kind == "double":
		d.float(math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
	case t.shape.Kind == shape.UUID:
		d.name(uuid.UUID(data).String())
	case t.shape.Kind == shape.Decimal:
		return d.decimal(data, t.scale)
	case t.shape.Kind == shape.Integer:
		return d.wholeDecimal(data)
	default:
		return d.bytes(data)
	}
	return nil
}

// fields completes an open object with the fields of a record.
func (d *avroDecoder) fields(t *avroType) error {
	for i := range t.fields {
		f := &t.fields[i]
		if err := d.member(f.name); err != nil {
			return err
		}
		start, rest := len(d.json), d.rest
		if f.unwritten {
			d.rest, _ = f.fallback() // the resolver has checked the error
		}
		if err := d.value(f.avroType); err != nil {
			return within(f.name, err)
		}
		if f.unwritten {
			d.rest = rest
		}
		if err := f.readBy.repeat(&d.output, f.name, start); err != nil {
			return err
		}
	}
	return d.close("}")
}

func (d *avroDecoder) union(t *avroType) (err error) {
	i := 0
	if !t.implicit {
		if i, err = d.below(len(t.branches)); err != nil {
			return err
		}
	}
	branch := t.branches[i]
	if t.tags == nil || branch.kind == "null" {
		return d.value(branch)
	}
	if err := d.open(`{"` + tagMember + `":`); err != nil {
		return err
	}
	if d.name(t.tags[i]); branch.kind == "record" {
		return d.fields(branch)
	}
	d.raw(`,"value":`)
	return cmp.Or(d.value(branch), d.close("}"))
}

// blocks reads an array or a map. It trusts no count: each item uses some of the output's limit.
func (d *avroDecoder) blocks(t *avroType, opening, closing string) error {
	if err := d.open(opening); err != nil {
		return err
	}
	for {
		count, err := d.long()
		if count < 0 { // the block's size follows
			_, err = d.below(len(d.rest))
			count = -count
		}
		switch {
		case err != nil || count < 0:
			return errTruncated
		case count == 0:
			return d.close(closing)
		case count > int64(d.limit):
			return errExpansion
		}
		for range count {
			if err := d.item(t); err != nil {
				return within("[]", err)
			}
		}
	}
}

func (d *avroDecoder) item(t *avroType) error {
	if err := d.next(); err != nil {
		return err
	}
	if t.kind == "map" {
		key, err := d.take("string", 0)
		if err := cmp.Or(err, d.text(key)); err != nil {
			return err
		}
		d.raw(":")
	}
	return d.value(t.elem)
}
