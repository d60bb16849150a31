package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/scalar"
)

// Scalar is a built-in type, by its name in the catalogue.
type Scalar string

// The scalar types.
const (
	Bool      Scalar = "bool"
	String    Scalar = "string"
	Int32     Scalar = "int32"
	Int64     Scalar = "int64"
	Uint32    Scalar = "uint32"
	Uint64    Scalar = "uint64"
	Float64   Scalar = "float64"
	Decimal   Scalar = "decimal"
	UUID      Scalar = "uuid"
	Timestamp Scalar = "timestamp"
	Date      Scalar = "date"
	Duration  Scalar = "duration"
	Bytes     Scalar = "bytes"
	JSON      Scalar = "json"
	Never     Scalar = "never"
)

// Scalars are all scalar types, in the order of the documentation.
var Scalars = func() []Scalar {
	var all []Scalar
	for _, row := range scalar.All {
		all = append(all, Scalar(row.Name))
	}
	return all
}()

// row returns the description of s, which is zero if there is no such type.
func (s Scalar) row() scalar.Type { return scalar.Named(s) }

// form returns the JSON type by which an untagged union recognises a named scalar of type s. It
// returns "" if such a scalar is an alias in Go, and so cannot be a variant by itself.
func (s Scalar) form() string {
	if s.row().IsGoAlias {
		return ""
	}
	return s.row().JSON
}

// limit converts the value of min, max or multiple_of to a Go literal of the numeric type s. If the
// text is invalid, it returns advice instead.
func (s Scalar) limit(text string) (literal, help string) {
	switch row := s.row(); {
	case row.Unsigned:
		return unsignedLimit(text, row.Bits)
	case row.IsInteger():
		return integerLimit(text, row.Bits)
	default:
		return floatLimit(text)
	}
}

// IsKey reports whether an event's key can be of type s.
func (s Scalar) IsKey() bool { return s.row().IsKey }

// IsInteger reports whether s is a signed or unsigned integer type.
func (s Scalar) IsInteger() bool { return s.row().IsInteger() }

// Takes reports whether the named constraint applies to type s.
func (s Scalar) Takes(constraint string) bool {
	switch row := s.row(); constraint {
	case "min_length", "max_length":
		return row.HasLength
	case "pattern", "format":
		return row.HasPattern
	case "min", "max", "multiple_of":
		return row.IsNumber()
	default:
		return false
	}
}

func isScalarName(name string) bool { return slices.Contains(Scalars, Scalar(name)) }

// scalarCalled returns the scalar for a name from another language, such as bigint, or "".
func scalarCalled(name string) Scalar {
	for _, row := range scalar.All {
		if slices.Contains(strings.Fields(row.Aliases), strings.ToLower(name)) {
			return Scalar(row.Name)
		}
	}
	return ""
}

// anyScalar is the condition for scalarsThat that selects every scalar.
func anyScalar(Scalar) bool { return true }

// scalarOf returns the scalar that x names, or "" if x is nil.
func scalarOf(x *typeExpr) Scalar {
	if x == nil {
		return ""
	}
	return Scalar(x.name)
}

// scalarsThat returns the names of the scalars that a condition holds for.
func scalarsThat(condition func(Scalar) bool) []string {
	var names []string
	for _, s := range Scalars {
		if condition(s) {
			names = append(names, string(s))
		}
	}
	return names
}
