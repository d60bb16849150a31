package catalogue

import (
	"slices"
	"strings"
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

// scalars has a row for each scalar type, in the order of the documentation. It holds all that the
// language knows of them; the table of the same name in gen/golang says what they are in Go.
var scalars = []scalarRow{
	{scalar: Bool, others: "boolean", form: "boolean", hasValues: true},
	{scalar: String, others: "text str varchar", form: "string", isKey: true, hasValues: true,
		hasLength: true, hasPattern: true},
	{scalar: Int32, others: "int16", form: "number", isKey: true, hasValues: true,
		limit: integerLimit(32)},
	{scalar: Int64, others: "int integer long bigint", form: "number",
		isKey: true, hasValues: true, limit: integerLimit(64)},
	{scalar: Uint32, others: "uint8 uint16", form: "number", isKey: true, hasValues: true,
		limit: unsignedLimit(32)},
	{scalar: Uint64, others: "uint unsigned", form: "number", isKey: true, hasValues: true,
		limit: unsignedLimit(64)},
	{scalar: Float64, others: "float double", form: "number", hasValues: true, limit: floatLimit},
	{scalar: Decimal, others: "number numeric money", hasValues: true},
	{scalar: UUID, others: "guid", isKey: true},
	{scalar: Timestamp, others: "datetime time timestamptz"},
	{scalar: Date, isKey: true},
	{scalar: Duration, others: "interval"},
	{scalar: Bytes, others: "blob bytea", form: "string", hasLength: true},
	{scalar: JSON, others: "object any jsonb"},
	{scalar: Never, others: "null nil void"},
}

type scalarRow struct {
	scalar Scalar
	others string // what people call it elsewhere, in lower case
	form   string // in JSON; "" for types whose names are aliases in Go

	isKey      bool // an event's key can be of it: each value has one text
	hasValues  bool // constants and defaults can be of it
	hasLength  bool // min_length and max_length fit it
	hasPattern bool // pattern and format fit it

	// limit reads the number of min, max or multiple_of as a Go literal, or says how to mend it. It
	// is nil if they do not fit the type.
	limit func(text string) (literal, help string)
}

// Scalars are all scalar types, in the order of the documentation.
var Scalars = func() []Scalar {
	var all []Scalar
	for _, row := range scalars {
		all = append(all, row.scalar)
	}
	return all
}()

// row returns what the language knows of s: nothing if there is no such type.
func (s Scalar) row() scalarRow {
	i := slices.Index(Scalars, s)
	if i < 0 {
		return scalarRow{}
	}
	return scalars[i]
}

// IsKey reports whether an event's key can be of type s.
func (s Scalar) IsKey() bool { return s.row().isKey }

// IsInteger reports whether s is a signed or unsigned integer type.
func (s Scalar) IsInteger() bool { return s == Int32 || s == Int64 || s == Uint32 || s == Uint64 }

// Takes reports whether the named constraint applies to type s.
func (s Scalar) Takes(constraint string) bool {
	switch row := s.row(); constraint {
	case "min_length", "max_length":
		return row.hasLength
	case "pattern", "format":
		return row.hasPattern
	case "min", "max", "multiple_of":
		return row.limit != nil
	default:
		return false
	}
}

func isScalarName(name string) bool { return slices.Contains(Scalars, Scalar(name)) }

// scalarCalled returns the scalar for a name from another language, such as bigint, or "".
func scalarCalled(name string) Scalar {
	for _, row := range scalars {
		if slices.Contains(strings.Fields(row.others), strings.ToLower(name)) {
			return row.scalar
		}
	}
	return ""
}

// anyScalar is the condition that holds for all of them.
func anyScalar(Scalar) bool { return true }

// scalarOf returns the scalar that an expression names; none for no expression.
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
