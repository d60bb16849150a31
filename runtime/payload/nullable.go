package payload

import "reflect"

// Nullable is a member for which null and absent mean different things, such as "remove the note"
// and "leave the note alone". A nil pointer to a Nullable is an absent member.
type Nullable[T any] struct {
	Value *T // nil for null
}

// Null returns a member that is null.
func Null[T any]() *Nullable[T] { return new(Nullable[T]) }

// Value returns a member that is v.
func Value[T any](v T) *Nullable[T] { return &Nullable[T]{Value: &v} }

// Get returns the value, or nil if the member is null or absent.
func (n *Nullable[T]) Get() *T {
	if n == nil {
		return nil
	}
	return n.Value
}

func (*Nullable[T]) nullable() {}

// isNullable reports whether a type is a pointer to a Nullable.
func isNullable(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[interface{ nullable() }]())
}

func encodeNullable(b []byte, v reflect.Value, depth int) ([]byte, error) {
	return encodePointer(b, v.Field(0), depth)
}

func decodeNullable(n node, v reflect.Value) error { return decodePointer(n, v.Field(0)) }
