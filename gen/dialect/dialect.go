// Package dialect describes each database engine to the compiler: naming limits, quoting and the
// driver's Go types. All other differences are in the engine's templates.
//
// The package is part of the generator, and is outside the compatibility promise.
package dialect

import (
	"slices"
	"strings"
)

// Dialect describes a database engine.
type Dialect struct {
	Engine string // name in the catalogue and of the template folder, such as "postgresql"
	Name   string // display name, such as "PostgreSQL"

	// MaxIdentifier is the maximum length of a table or index name, in bytes. MaxPrefix is the
	// maximum length of the catalogue's table prefix.
	MaxIdentifier, MaxPrefix int

	// SystemPrefix is the prefix of reserved table names, or "" if there is none.
	SystemPrefix string

	// Reserved contains the lower-case words that must be quoted to name a schema.
	Reserved map[string]bool
	// IsSystem reports whether a schema name is reserved. It is nil if the engine has no schemas.
	IsSystem func(name string) bool

	Quote   func(name string) string // quotes any text as an identifier
	Literal func(text string) string // quotes any text as a string literal

	// Tx is the transaction type that generated code accepts. Batch is the type that sends several
	// statements in one round trip, or the zero GoType if the driver has none.
	Tx, Batch GoType

	// Drivers lists the drivers that generated code can use. The first is the default, and Tx and
	// Batch are its types.
	Drivers []*Driver
}

// IsSystemTable reports whether the engine reserves the table name.
func (d *Dialect) IsSystemTable(name string) bool {
	return d.SystemPrefix != "" && strings.HasPrefix(name, d.SystemPrefix)
}

// GoType is a type of the engine's driver.
type GoType struct {
	Path    string // import path, such as "github.com/jackc/pgx/v5"
	Package string // package name, such as "pgx"
	Name    string // type name, such as "Tx"
	Pointer bool   // generated code takes it as a pointer
}

// all lists the dialects of the supported engines.
var all = []*Dialect{&postgresql, &sqlite, &mysql}

// Engines returns the catalogue names of the supported engines.
func Engines() []string {
	var names []string
	for _, d := range all {
		names = append(names, d.Engine)
	}
	return names
}

// Of returns the dialect of an engine, or nil if there is none.
func Of(engine string) *Dialect {
	i := slices.IndexFunc(all, func(d *Dialect) bool { return d.Engine == engine })
	if i < 0 {
		return nil
	}
	return all[i]
}
