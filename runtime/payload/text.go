package payload

import (
	"encoding"
	"reflect"
	"strings"
)

// RegisterText is like [Register] for a type with MarshalText and UnmarshalText methods.
func RegisterText[T, As any, P interface {
	*T
	encoding.TextMarshaler
	encoding.TextUnmarshaler
}]() struct{} {
	return Register[T, As]()
}

// textCodec returns the codec of a custom type whose text is a value of a built-in scalar.
func textCodec(scalar reflect.Type) codec {
	as := codecOf(scalar)
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		text, err := marshalText(v)
		if err != nil {
			return encodeInvalid(b, v, depth) // The error may quote the value.
		}
		x := reflect.New(scalar).Elem()
		if err := as.decode(stringNode(text), x); err != nil {
			return nil, err
		}
		return as.encode(b, x, depth)
	}
	decode := func(n node, v reflect.Value) error {
		x := reflect.New(scalar).Elem()
		if err := as.decode(n, x); err != nil {
			return err
		}
		if text, ok := n.unquote(); ok && unmarshalText(v, text) == nil {
			return nil
		}
		// The type may know only the spelling that Marshal writes.
		v.SetZero()
		usual, err := as.encode(nil, x, 0)
		text, _ := node{text: string(usual)}.unquote()
		if err != nil || unmarshalText(v, text) != nil {
			return decodeInvalid(n, v)
		}
		return nil
	}
	return codec{encode, decode}
}

// marshalText returns the text of v, which has a MarshalText method or else is a string.
func marshalText(v reflect.Value) (string, error) {
	if m, ok := v.Addr().Interface().(encoding.TextMarshaler); ok {
		text, err := m.MarshalText()
		return string(text), err
	}
	return v.String(), validate(v)
}

// unmarshalText sets v, which has an UnmarshalText method or else is a string.
func unmarshalText(v reflect.Value, text string) error {
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	v.SetString(strings.Clone(text))
	return validate(v)
}

// parsedTypes holds the custom types that are read with UnmarshalText, which can refuse a value.
var parsedTypes = map[reflect.Type]bool{}

// holdsParsedType reports whether t is in parsedTypes, or is a pointer, list or map of such a type.
func holdsParsedType(t reflect.Type) bool {
	switch kind := t.Kind(); {
	case parsedTypes[t]:
		return true
	case kind == reflect.Struct && isNullable(reflect.PointerTo(t)):
		return holdsParsedType(t.Field(0).Type)
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map:
		return t.Name() == "" && holdsParsedType(t.Elem()) // A named type can contain itself.
	}
	return false
}

// readingBack returns a codec that refuses to write a value that it cannot decode, because a
// consumer would park the event.
func readingBack(c codec) codec {
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		out, err := c.encode(b, v, depth)
		if err != nil {
			return out, err
		}
		return out, c.decode(node{text: string(out[len(b):])}, reflect.New(v.Type()).Elem())
	}
	return codec{encode, c.decode}
}

// Text returns the text form of v, for an event key. It returns "" if v is invalid, which
// enqueueing reports.
func Text(v encoding.TextMarshaler) string {
	text, err := v.MarshalText()
	if err != nil {
		return ""
	}
	return string(text)
}
