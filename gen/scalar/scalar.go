// Package scalar describes the catalogue's built-in types in one table, which the checker, the
// comparison, the emitters, the exporter and the importer read.
//
// Go code for a type comes from the table in gen/golang, and its codec is in runtime/payload.
// CONTRIBUTING.md lists the steps for adding a type.
package scalar

import (
	"math"
	"slices"
)

// Type describes one built-in type.
type Type struct {
	Name    string
	Aliases string // its names in other languages, in lower case, for suggestions

	// JSON is the JSON type of a value: boolean, number or string. It is empty for json and never,
	// which have no single type. Avro and Protobuf carry those two as JSON text.
	JSON  string
	Avro  string // the Avro schema
	Proto string // the Protobuf type

	Bits     int // the size of an integer, or 0 for any other type
	Unsigned bool
	// Shortest and Longest bound the length of a type's text in JSON, if its format does that.
	Shortest, Longest int

	// CustomBases lists the Go types from which a custom type without methods can be declared.
	// Diagnostics suggest the first.
	CustomBases []string
	// IsGoAlias means that a named scalar of this type is an alias in Go. It then has no methods of
	// its own, and needs a wrapper in a union.
	IsGoAlias bool
	// IsLater marks every type that was added after the first release. Older catalogues may have an
	// object whose only field has the type's name, so {NAME: T} must not be read as a map.
	IsLater bool

	IsKey      bool // an event's key can have this type, because each value has one text
	HasValues  bool // constants and defaults can have this type
	HasLength  bool // min_length and max_length apply
	HasPattern bool // pattern and format apply
}

// All has every built-in type, in the order of the documentation.
var All = []Type{
	{
		Name: "bool", Aliases: "boolean",
		JSON: "boolean", Avro: `"boolean"`, Proto: "bool",
		CustomBases: []string{"bool"}, HasValues: true,
	},
	{
		Name: "string", Aliases: "text str varchar",
		JSON: "string", Avro: `"string"`, Proto: "string",
		CustomBases: []string{"string"},
		IsKey:       true, HasValues: true, HasLength: true, HasPattern: true,
	},
	{
		Name: "int32", Aliases: "int16", Bits: 32,
		JSON: "number", Avro: `"int"`, Proto: "int32",
		CustomBases: []string{"int32", "int", "rune"}, IsKey: true, HasValues: true,
	},
	{
		Name: "int64", Aliases: "int integer long bigint", Bits: 64,
		JSON: "number", Avro: `"long"`, Proto: "int64",
		CustomBases: []string{"int64", "int", "time.Duration"}, IsKey: true, HasValues: true,
	},
	{
		Name: "uint32", Aliases: "uint8 uint16", Bits: 32, Unsigned: true,
		JSON: "number", Avro: `"long"`, Proto: "uint32",
		CustomBases: []string{"uint32", "uint"}, IsLater: true, IsKey: true, HasValues: true,
	},
	{
		Name: "uint64", Aliases: "uint unsigned", Bits: 64, Unsigned: true,
		JSON: "number", Proto: "uint64",
		Avro:        `{"type":"bytes","logicalType":"decimal","precision":20,"scale":0}`,
		CustomBases: []string{"uint64", "uint"}, IsLater: true, IsKey: true, HasValues: true,
	},
	{
		Name: "float64", Aliases: "float double",
		JSON: "number", Avro: `"double"`, Proto: "double",
		CustomBases: []string{"float64"}, HasValues: true,
	},
	{
		// Schemas carry a decimal as a string, so that another digit needs no new schema.
		Name: "decimal", Aliases: "number numeric money",
		JSON: "string", Avro: `"string"`, Proto: "string",
		CustomBases: []string{"string"}, IsGoAlias: true, HasValues: true,
	},
	{
		Name: "uuid", Aliases: "guid", Shortest: 36, Longest: 36,
		JSON: "string", Avro: `{"type":"string","logicalType":"uuid"}`, Proto: "string",
		CustomBases: []string{"uuid.UUID", "string"}, IsGoAlias: true, IsKey: true,
	},
	{
		// The shortest text is 2006-01-02T15:04:05Z, and the longest adds nine decimal places.
		Name: "timestamp", Aliases: "datetime time timestamptz", Shortest: 20, Longest: 30,
		JSON: "string", Proto: "google.protobuf.Timestamp",
		Avro:        `{"type":"long","logicalType":"timestamp-micros"}`,
		CustomBases: []string{"time.Time", "string"}, IsGoAlias: true,
	},
	{
		Name: "date", Shortest: 10, Longest: 10,
		JSON: "string", Avro: `{"type":"int","logicalType":"date"}`, Proto: "string",
		CustomBases: []string{
			"payload.Date", "string", "struct{Year int; Month time.Month; Day int}",
		},
		IsGoAlias: true, IsKey: true,
	},
	{
		Name: "duration", Aliases: "interval",
		JSON: "string", Avro: `"string"`, Proto: "string",
		CustomBases: []string{"time.Duration", "string", "int64"}, IsGoAlias: true,
	},
	{
		Name: "bytes", Aliases: "blob bytea",
		JSON: "string", Avro: `"bytes"`, Proto: "bytes",
		HasLength: true,
	},
	{Name: "json", Aliases: "object any jsonb", IsGoAlias: true},
	{Name: "never", Aliases: "null nil void", IsGoAlias: true},
}

// Named returns the type with a name, or the zero Type if there is none.
func Named[S ~string](name S) Type {
	i := slices.IndexFunc(All, func(t Type) bool { return t.Name == string(name) })
	if i < 0 {
		return Type{}
	}
	return All[i]
}

// IsInteger reports whether t is a signed or unsigned integer type.
func (t Type) IsInteger() bool { return t.Bits > 0 }

// IsNumber reports whether t's values are numbers, to which min, max and multiple_of apply.
func (t Type) IsNumber() bool { return t.JSON == "number" }

// Range returns the least and the greatest value of an integer type.
func (t Type) Range() (least int64, greatest uint64) {
	unusedBits := 64 - t.Bits
	if t.Unsigned {
		return 0, math.MaxUint64 >> unusedBits
	}
	return math.MinInt64 >> unusedBits, math.MaxInt64 >> unusedBits
}
