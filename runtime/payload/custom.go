package payload

import (
	"cmp"
	"encoding"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/google/uuid"
)

// Register makes Marshal and Unmarshal treat T, a custom type under go.types, as the built-in
// scalar As. If As is a string in JSON, they use T's MarshalText and UnmarshalText methods. A type
// without these methods must have the underlying type of As or be a string, and is checked by its
// Validate method if it has one. An int or uint can stand for an integer of either size.
//
// T should not be an alias of a built-in scalar other than As, because the two cannot be told
// apart. Register then logs a warning. If either T or As is string, it changes nothing, so that
// other fields keep their rules.
//
// Register panics if T cannot stand for As. It must be called during initialisation, and returns a
// value so that generated code can call it in a variable declaration.
func Register[T, As any]() struct{} {
	t, as := reflect.TypeFor[T](), reflect.TypeFor[As]()
	_, writes := any(new(T)).(encoding.TextMarshaler)
	_, reads := any(new(T)).(encoding.TextUnmarshaler)
	isText := as.Kind() == reflect.String || basicTypes[as.Kind()] != as
	fits := t.Kind() == as.Kind() && t.ConvertibleTo(as)
	isString := t == basicTypes[reflect.String] || as == basicTypes[reflect.String]

	var c codec
	switch {
	case t == as, !isText && fits: // codecOf treats T like a named scalar.
		return struct{}{}
	case !isText && (t.Kind() == reflect.Int && reflect.Zero(as).CanInt() ||
		t.Kind() == reflect.Uint && reflect.Zero(as).CanUint()):
		scalars[t] = convertingCodec(as)
		return struct{}{}
	case isText && writes && reads, isText && !writes && t.Kind() == reflect.String:
		c = textCodec(as)
	case fits && !writes && reads:
		c = codec{convertingCodec(as).encode, textCodec(as).decode}
	case fits && !writes:
		c = convertingCodec(as)
	default:
		panic(fmt.Sprintf("payload: the custom type %s cannot stand for %s: give it both "+
			"MarshalText and UnmarshalText, or that underlying type and neither method", t, as))
	}

	if slices.Contains(builtInTypes, t) {
		warnOfAlias(t)
		// Any other alias, such as an int64 for a duration, would lose its form in JSON.
		if isString {
			return struct{}{}
		}
	}
	scalars[t] = c
	parsedTypes[t] = reads
	return struct{}{}
}

// builtInTypes are the scalars that fields have without go.types, and that an alias can register.
var builtInTypes = []reflect.Type{
	reflect.TypeFor[string](), reflect.TypeFor[int64](), reflect.TypeFor[Decimal](),
	reflect.TypeFor[uuid.UUID](), reflect.TypeFor[time.Time](), reflect.TypeFor[Date](),
	reflect.TypeFor[time.Duration](),
}

func warnOfAlias(t reflect.Type) {
	slog.Warn("payload: a type under go.types is an alias of a built-in scalar, so their fields "+
		"cannot have different rules; declare it without =", "scalar", t.String())
}

// RegisterEnum makes Marshal and Unmarshal treat T, a custom type under go.types, as a generated
// enum with these values. They ignore T's methods. If several packages register T, it has the
// values of all, and is open if any says so. It must be called as [Register] is. For an alias of a
// built-in scalar, it only logs a warning.
func RegisterEnum[T ~string | ~int64 | ~int](open bool, values ...T) struct{} {
	t := reflect.TypeFor[T]()
	if slices.Contains(builtInTypes, t) {
		warnOfAlias(t)
		return struct{}{}
	}

	e := cmp.Or(customEnums[t], &customEnum{values: map[any]bool{}})
	e.open = e.open || open
	for _, v := range values {
		e.values[v] = true
	}
	customEnums[t], scalars[t] = e, codec{encodeIntegerEnum, decodeIntegerEnum}
	if t.Kind() == reflect.String {
		scalars[t] = codec{encodeEnum, decodeEnum}
	}
	return struct{}{}
}

// customEnum holds what a generated enum says through its methods.
type customEnum struct {
	values map[any]bool
	open   bool
}

var customEnums = map[reflect.Type]*customEnum{}

// convertingCodec returns the codec of a custom type that Go can convert to a built-in scalar.
func convertingCodec(scalar reflect.Type) codec {
	as := codecOf(scalar)
	encode := func(b []byte, v reflect.Value, depth int) ([]byte, error) {
		x := reflect.New(scalar).Elem()
		if err := convert(x, v); err != nil {
			return nil, err
		}
		if err := validate(v); err != nil {
			return nil, err
		}
		return as.encode(b, x, depth)
	}
	decode := func(n node, v reflect.Value) error {
		x := reflect.New(scalar).Elem()
		if err := as.decode(n, x); err != nil {
			return err
		}
		if err := convert(v, x); err != nil {
			return err
		}
		return validate(v)
	}
	return codec{encode, decode}
}

func convert(to, from reflect.Value) error {
	if to.CanInt() && to.OverflowInt(from.Int()) || to.CanUint() && to.OverflowUint(from.Uint()) {
		return problem("outside the range of " + to.Type().String())
	}
	to.Set(from.Convert(to.Type()))
	return nil
}

// Key is like [Text] for any registered type that is a string in JSON.
func Key[T any](v *T) string {
	if m, ok := any(v).(encoding.TextMarshaler); ok {
		return Text(m)
	}
	data, err := withZero(codecOf(reflect.TypeFor[T]())).encode(nil, reflect.ValueOf(v).Elem(), 0)
	if err != nil {
		return ""
	}
	text, _ := node{text: string(data)}.unquote()
	return text
}

// Each applies the catalogue's constraints to a field of a custom type. It calls check with each
// value in *v, which may be a pointer, list or map, after converting the value to the scalar As.
func Each[T, As any](field string, v *T, check func(As) error) error {
	data, err := codecOf(reflect.TypeFor[T]()).encode(nil, reflect.ValueOf(v).Elem(), 0)
	var n node
	if err == nil {
		n, err = parse(data)
	}
	if err == nil {
		err = checkScalars(n, check)
	}
	if err != nil {
		return asError(within(field, err))
	}
	return nil
}

func checkScalars[As any](n node, check func(As) error) error {
	switch n.kind() {
	case kindNull:
	case kindList:
		i := 0
		for element := range n.children {
			if err := checkScalars(element, check); err != nil {
				return within(fmt.Sprintf("[%d]", i), err)
			}
			i++
		}
	case kindObject:
		for _, value := range n.members {
			if err := checkScalars(value, check); err != nil {
				return within("[*]", err)
			}
		}
	default:
		var x As
		if err := codecOf(reflect.TypeFor[As]()).decode(n, reflect.ValueOf(&x).Elem()); err != nil {
			return err
		}
		return check(x)
	}
	return nil
}
