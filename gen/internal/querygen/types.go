package main

import (
	"cmp"
	"strings"
)

// goType is the Go type of a value, as the store's code or a driver has it.
type goType string

const (
	id         goType = "storage.ID"
	ids        goType = "[]storage.ID"
	instant    goType = "time.Time"
	bytesType  goType = "[]byte"
	pgUUID     goType = "pgtype.UUID"
	pgNullText goType = "pgtype.Text"
	pgNullTime goType = "pgtype.Timestamptz"
)

// driverTypes has the Go type that sqlc gives to each SQL type, with the settings in
// templates/ENGINE/sqlc.yaml.tmpl. A question mark follows a type that differs if it can be NULL.
var driverTypes = map[*engine]map[string]goType{
	postgres: {
		"bool": "bool", "int4": "int32", "int8": "int64", "bigint": "int64",
		"text": "string", "text?": pgNullText, "bytea": bytesType, "jsonb": bytesType,
		"uuid": pgUUID, "timestamptz": instant, "timestamptz?": pgNullTime,
	},
	mysql: {
		"bool": "bool", "int": "int64", "integer": "int64", "bigint": "int64",
		"bigint signed": "int64", "text": "string", "var_string": "string", "varbinary": "string",
		"mediumblob": "string", "mediumblob?": "*string",
		"binary": bytesType, "blob": bytesType, "longblob": bytesType,
	},
	sqlite: {
		"bool": "bool", "int": "int64", "integer": "int64",
		"text": "string", "text?": "*string", "blob": bytesType,
	},
}

func (c column) sqlType() string {
	return strings.TrimPrefix(strings.ToLower(c.Type.Name), "pg_catalog.")
}

func (c column) isList() bool { return c.IsArray || c.IsSlice }

// driverType returns the type in which the driver takes or returns c, or "" if it is unknown.
func (c column) driverType(e *engine) goType {
	t := driverTypes[e][c.sqlType()]
	switch {
	case t != "" && c.isList():
		return "[]" + t
	case !c.NotNull:
		return cmp.Or(driverTypes[e][c.sqlType()+"?"], t)
	}
	return t
}

// meaningOf returns the type that the store's code uses for a field. The first engine that has the
// field decides, because PostgreSQL's types say the most and SQLite's the least. MySQL's binary
// columns hold ids, and also reveal those that PostgreSQL takes as text.
func meaningOf(f *field) goType {
	for _, e := range engines {
		c, ok := f.on[e]
		if !ok {
			continue
		}

		isBinary := f.on[mysql].sqlType() == "binary"
		isID := c.sqlType() == "uuid" || isBinary && c.sqlType() != "bytea"
		switch t := c.driverType(e); {
		case isID && c.isList():
			return ids
		case isID:
			return id
		case t == "int32":
			return "int"
		case t == pgNullText:
			return "string"
		case t == pgNullTime:
			return instant
		default:
			return t
		}
	}
	return ""
}

// typeNames has the name of each type in the names of conversions.
var typeNames = map[goType]string{
	id: "ID", ids: "IDs", "query.IDFilter": "IDFilter", "query.IDOrAny": "IDOrAny",
	instant: "Time", "bool": "Bool", "int": "Int", "int32": "Int32", "int64": "Int64",
	"string": "Text", "*string": "NullText", bytesType: "Bytes",
	"[]int32": "Int32s", "[]int64": "Int64s", "[]string": "Texts", "[][]byte": "Blobs",
	pgUUID: "UUID", "[]" + pgUUID: "UUIDs", pgNullText: "PgText", pgNullTime: "PgTime",
}

// bind returns the expression that converts a parameter for a driver. An id or a time is optional
// if any engine accepts NULL for it, and its zero value then stands for none on all of them.
func (f *field) bind(e *engine, value string) string {
	name := typeNames[f.goType]
	if f.isNullable() && (f.goType == id || f.goType == instant) {
		name = "Optional" + name
	}
	return f.convert(e, name+"To", value)
}

// read returns the expression that converts a scanned column for the store.
func (f *field) read(e *engine, value string) string {
	return f.convert(e, typeNames[f.goType]+"From", value)
}

// convert calls a function such as convert.TimeToInt64. Those for pgx's types are in the engine's
// own package, so that other engines' programs do not import pgx.
func (f *field) convert(e *engine, prefix, value string) string {
	driverType := f.on[e].driverType(e)
	if driverType == f.goType {
		return value
	}

	call := prefix + typeNames[driverType] + "(" + value + ")"
	if strings.Contains(string(driverType), "pgtype.") {
		return call
	}
	return "convert." + call
}
