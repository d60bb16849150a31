// Package payload encodes and decodes generated structs as JSON.
//
// The names that only generated code calls are outside the compatibility promise. The exception is
// those that a go.payloads package uses, because another module may import that package and cannot
// regenerate it.
//
// Marshal and Unmarshal accept the same values, including unknown values of open enums, so that a
// consumer can forward any event it receives. The exceptions are the zero UUID and the zero time,
// which Marshal rejects because the field was probably left unset. Both check constraints with the
// generated Validate methods. Encoding is deterministic. All errors are of type *Error.
package payload

import (
	"bytes"
	"fmt"
	"reflect"
	"sync"
)

// Marshal returns the JSON of v, a generated struct or a pointer to one.
func Marshal(v any) ([]byte, error) {
	rv := reflect.Indirect(reflect.ValueOf(v))
	if rv.Kind() != reflect.Struct {
		return nil, problem(fmt.Sprintf("a %T is neither a struct nor a pointer to one", v))
	}
	scratch := scratches.Get().(*[]byte)
	defer scratches.Put(scratch)
	out, err := encodeStruct((*scratch)[:0], addressable(rv), 1)
	if err != nil {
		return nil, asError(err)
	}
	if cap(out) <= maxScratch {
		*scratch = out
	}
	return bytes.Clone(out), nil
}

// scratches has buffers to write payloads to, since their length is not known before.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

// maxScratch is the largest buffer that is kept, so that one large payload does not occupy memory
// for ever.
const maxScratch = 64 << 10

// Unmarshal decodes a payload into v, a pointer to a generated struct, and overwrites all its
// fields. After an error, *v is the zero value.
//
// A missing or null member is an error if it is required, and absent if it is optional. Unknown
// members are ignored. Names are case-sensitive; if a name is repeated, the last value is used.
// Other spellings of a value are accepted, such as 5.0 for an integer and 12.5 for a decimal.
//
// The size of the result is not limited, so that every stored event stays readable. Use
// UnmarshalLimited for untrusted input.
func Unmarshal(data []byte, v any) error { return unmarshal(data, v, parse) }

// UnmarshalLimited is Unmarshal for untrusted input, in which each {} can stand for a large struct.
// It returns ErrTooLarge if the lists, maps, pointers and unions of the result need more than
// 16 MiB plus eight times len(data). It also rejects JSON nested more than 1,000 levels deep.
func UnmarshalLimited(data []byte, v any) error { return unmarshal(data, v, parseLimited) }

func parseLimited(data []byte) (node, error) {
	n, err := parse(data)
	if err != nil {
		return n, err
	}
	if n.doc.depth > maxDepth {
		return n, errDepth
	}
	n.doc.budget = 16<<20 + 8*int64(len(data))
	return n, nil
}

// stacks has scratch space for documents, which is often larger than the decoded event.
var stacks = sync.Pool{New: func() any { return new([minStack]member) }}

const minStack = 16

func unmarshal(data []byte, v any, parse func([]byte) (node, error)) error {
	rv := reflect.ValueOf(v)
	if rv.Kind() != reflect.Pointer || rv.Elem().Kind() != reflect.Struct {
		return problem(fmt.Sprintf("a %T is not a pointer to a struct", v))
	}
	rv = rv.Elem()
	rv.SetZero()
	n, err := parse(data)
	if err == nil {
		stack := stacks.Get().(*[minStack]member)
		n.doc.stack = stack[:0]
		err = decodeStruct(n, rv)
		clear(stack[:])
		stacks.Put(stack)
	}
	if err != nil {
		rv.SetZero()
		return asError(err)
	}
	return nil
}
