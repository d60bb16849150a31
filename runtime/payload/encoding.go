package payload

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// epochDigits has the decimal places of a second that each epoch encoding counts.
var epochDigits = map[string]int{
	"unix_seconds": 0, "unix_millis": 3, "unix_micros": 6, "unix_nanos": 9,
}

// fieldCodec returns the codec of a field whose tags affect the scalars inside any pointers, lists
// and maps. The function scalar returns the codec of those scalars.
func fieldCodec(t reflect.Type, scalar elements) codec {
	of := func(t reflect.Type) elements {
		c := fieldCodec(t.Elem(), scalar)
		return func(reflect.Type) codec { return c }
	}
	switch _, isScalar := scalars[t]; {
	case isScalar: // A custom type may be of any kind.
	case t.Kind() == reflect.Pointer:
		return of(t).pointer()
	case isNullable(reflect.PointerTo(t)):
		return nullableCodec(of(t.Field(0).Type).pointer())
	case t.Kind() == reflect.Slice:
		return of(t).list()
	case t.Kind() == reflect.Map:
		return of(t).entries()
	}
	return scalar(t)
}

// taggedCodec returns the codec of a struct's field, with the options in the field's tags.
func taggedCodec(f reflect.StructField) codec {
	encoding, allowZero := f.Tag.Get("encode"), f.Tag.Get("zero") != ""
	if _, options, _ := strings.Cut(f.Tag.Get("json"), ","); hasOption(options, "string") {
		encoding = "string"
	}
	if encoding == "" && !allowZero && !holdsParsedType(f.Type) {
		return codecOf(f.Type)
	}
	return fieldCodec(f.Type, func(t reflect.Type) codec {
		c := codecOf(t)
		if allowZero {
			c = withZero(c)
		}
		if parsedTypes[t] {
			c = readingBack(c)
		}
		return encoded(c, encoding)
	})
}

func encoded(c codec, encoding string) codec {
	switch digits, isEpoch := epochDigits[encoding]; {
	case encoding == "":
		return c
	case encoding == "string":
		return inText(c)
	case encoding == "zoneless":
		return zoneless(c)
	case isEpoch:
		return sinceEpoch(c, digits)
	}
	return codec{encodeInvalid, decodeInvalid}
}

// withZero returns a codec that also writes the zero time and the zero UUID.
func withZero(c codec) codec {
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		switch out, err := c.encode(b, v, depth); err {
		case errZeroTime:
			return append(b, `"0001-01-01T00:00:00Z"`...), nil
		case errZeroUUID:
			return append(b, `"00000000-0000-0000-0000-000000000000"`...), nil
		default:
			return out, err
		}
	}
	return codec{encode, c.decode}
}

// inText returns a codec that writes a number in quotes, and reads it with or without them.
func inText(c codec) codec {
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		b, err := c.encode(append(b, '"'), v, depth)
		return append(b, '"'), err
	}
	decode := func(n node, v reflect.Value) error {
		if text, ok := n.unquote(); ok {
			n.text = text
		}
		if n.kind() != kindNumber || !json.Valid([]byte(n.text)) ||
			strings.TrimSpace(n.text) != n.text {
			return problem("not a number in quotes")
		}
		return c.decode(n, v)
	}
	return codec{encode, decode}
}

// zoneless turns the codec of a timestamp into one for UTC times without the Z.
func zoneless(c codec) codec {
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		b, err := c.encode(b, v, depth)
		if err != nil {
			return nil, err
		}
		return append(b[:len(b)-len(`Z"`)], '"'), nil
	}
	decode := func(n node, v reflect.Value) error {
		if text, _ := n.unquote(); c.decode(stringNode(text+"Z"), v) != nil {
			return problem("not a time of the form 2006-01-02T15:04:05")
		}
		return nil
	}
	return codec{encode, decode}
}

// sinceEpoch turns the codec of a timestamp into one for Unix times. It writes whole units,
// rounding down, and also reads fractions.
func sinceEpoch(c codec, digits int) codec {
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		text, err := c.encode(nil, v, depth) // v may be of a custom type.
		if err != nil {
			return nil, err
		}
		t, err := parseTime(string(text[1 : len(text)-1]))
		if digits == 9 && !time.Unix(0, t.UnixNano()).Equal(t) {
			return nil, problem("outside the years 1678 to 2261, which 64-bit nanoseconds cover")
		}
		counts := [...]int64{t.Unix(), t.UnixMilli(), t.UnixMicro(), t.UnixNano()}
		return strconv.AppendInt(b, counts[digits/3], 10), err
	}
	isNot := problem("not a Unix time in the years 0 to 9999")
	decode := func(n node, v reflect.Value) error {
		if n.kind() != kindNumber {
			return isNot
		}
		integer, fraction, _ := strings.Cut(positional(n.text, -digits), ".")
		seconds, err := strconv.ParseInt(integer, 10, 40) // enough for the year 9999
		nanos, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64)
		if n.text[0] == '-' {
			nanos = -nanos
		}
		text := string(appendTime(nil, time.Unix(seconds, nanos)))
		if err != nil || c.decode(stringNode(text), v) != nil {
			return isNot
		}
		return nil
	}
	return codec{encode, decode}
}
