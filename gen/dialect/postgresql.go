package dialect

import (
	"strings"
)

const pgxPath = "github.com/jackc/pgx/v5"

// postgresql is the dialect of PostgreSQL. The server silently truncates names to 63 bytes. A
// prefix of at most 31 bytes leaves 32 for the names of tables, indexes and partitions.
var postgresql = Dialect{
	Engine:        "postgresql",
	Name:          "PostgreSQL",
	MaxIdentifier: 63,
	MaxPrefix:     31,
	Reserved:      postgresqlReserved,
	IsSystem: func(name string) bool {
		return strings.HasPrefix(name, "pg_") || name == "information_schema"
	},
	Quote:   doubling(`"`), // PostgreSQL manual, 4.1.1
	Literal: doubling(`'`), // without backslash escapes: PostgreSQL manual, 4.1.2.1
	Tx:      pgx.Tx,
	Batch:   pgx.Batch,
	Drivers: []*Driver{&pgx, databaseSQLWith("pgstore")},
}

// doubling returns a function that puts a text between two quotes, and doubles those within it.
func doubling(quote string) func(string) string {
	return func(text string) string {
		return quote + strings.ReplaceAll(text, quote, quote+quote) + quote
	}
}

// postgresqlReserved holds the reserved words from appendix C of the PostgreSQL manual.
var postgresqlReserved = wordSet(`
	all analyse analyze and any array as asc asymmetric authorization binary both case cast check
	collate collation column concurrently constraint create cross current_catalog current_date
	current_role current_schema current_time current_timestamp current_user default deferrable desc
	distinct do else end except false fetch for foreign freeze from full grant group having ilike in
	initially inner intersect into is isnull join lateral leading left like limit localtime
	localtimestamp natural not notnull null offset on only or order outer overlaps placing primary
	references returning right select session_user similar some symmetric system_user table
	tablesample then to trailing true union unique user using variadic verbose when where window
	with`)

func wordSet(text string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(text) {
		set[word] = true
	}
	return set
}
