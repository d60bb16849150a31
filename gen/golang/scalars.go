package golang

import (
	"github.com/dave/jennifer/jen"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// scalars has the Go code for each type in package gen/scalar. The types' codecs are in
// runtime/payload.
var scalars = map[catalogue.Scalar]scalarRow{
	catalogue.Bool:    {goType: jen.Bool},
	catalogue.String:  {goType: jen.String, keyText: asItIs, length: "Length"},
	catalogue.Int32:   {goType: jen.Int32, keyText: formatInt32},
	catalogue.Int64:   {goType: jen.Int64, keyText: formatInt64},
	catalogue.Uint32:  {goType: jen.Uint32, keyText: formatInt32},
	catalogue.Uint64:  {goType: jen.Uint64, keyText: formatUint64},
	catalogue.Float64: {goType: jen.Float64},
	catalogue.Decimal: {goType: qualified(payloadPath, "Decimal"), hasMethods: true},
	catalogue.UUID: {goType: qualified(uuidPath, "UUID"), hasMethods: true,
		keyText: callString},
	catalogue.Timestamp: {goType: qualified("time", "Time"), hasMethods: true},
	catalogue.Date: {goType: qualified(payloadPath, "Date"), hasMethods: true,
		keyText: callString},
	catalogue.Duration: {goType: qualified("time", "Duration"), hasMethods: true},
	catalogue.Bytes:    {goType: byteSlice, hasNil: true, length: "Size"},
	catalogue.JSON: {goType: qualified("encoding/json", "RawMessage"), hasMethods: true,
		hasNil: true},
	catalogue.Never: {goType: qualified(payloadPath, "Never"), hasMethods: true},
}

type scalarRow struct {
	goType func() *jen.Statement
	// hasNil reports that the Go type can be nil, so an optional field needs no pointer.
	hasNil bool
	// hasMethods reports that the Go type has methods. A named scalar is then an alias for it,
	// because a defined type would lose those methods.
	hasMethods bool
	// keyText makes an expression that converts a key to a string. It is nil if the type cannot be
	// a key.
	keyText func(value *jen.Statement) jen.Code
	// length is the function of runtime/payload that checks a length, or "".
	length string
}

// byteSlice makes:
//
//	[]byte
func byteSlice() *jen.Statement { return jen.Index().Byte() }

// qualified returns a function that makes the name of a type in a package:
//
//	uuid.UUID
func qualified(path, name string) func() *jen.Statement {
	return func() *jen.Statement { return jen.Qual(path, name) }
}

// asItIs returns value unchanged, for a key that is already a string:
//
//	e.OrderID
func asItIs(value *jen.Statement) jen.Code { return value }

// callString makes:
//
//	e.OrderID.String()
func callString(value *jen.Statement) jen.Code { return value.Dot("String").Call() }

// formatInt64 makes:
//
//	strconv.FormatInt(e.OrderID, 10)
func formatInt64(value *jen.Statement) jen.Code {
	return jen.Qual("strconv", "FormatInt").Call(value, jen.Lit(10))
}

// formatUint64 makes:
//
//	strconv.FormatUint(e.OrderID, 10)
func formatUint64(value *jen.Statement) jen.Code {
	return jen.Qual("strconv", "FormatUint").Call(value, jen.Lit(10))
}

// formatInt32 makes:
//
//	strconv.FormatInt(int64(e.OrderID), 10)
func formatInt32(value *jen.Statement) jen.Code { return formatInt64(jen.Int64().Call(value)) }

// keyText makes an expression that converts a key to a string. It returns nil if the type cannot be
// a key.
func keyText(r catalogue.Ref, value *jen.Statement) jen.Code {
	row := scalars[r.Base()]
	own := r.Go
	if r.Named != nil {
		own = r.Named.Go
	}
	switch {
	case row.keyText != nil && own != nil && own.IsText:
		return payload("Key").Call(jen.Op("&").Add(value))
	case row.keyText == nil:
		return nil
	case (r.Named != nil || own != nil) && !row.hasMethods: // Convert to the underlying type.
		value = row.goType().Call(value)
	}
	return row.keyText(value)
}

// hasNil reports whether r's Go type can be nil, so that an optional field needs no pointer.
func hasNil(r catalogue.Ref) bool {
	isUnion := r.Named != nil && r.Named.Union != nil // an interface
	return r.Kind == catalogue.KindList || r.Kind == catalogue.KindMap || isUnion ||
		scalars[r.Base()].hasNil
}
