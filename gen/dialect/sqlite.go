package dialect

// sqlite is the dialect of SQLite, with any driver for database/sql. SQLite does not limit the
// length of names, so the limits here only keep names readable.
var sqlite = Dialect{
	Engine:        "sqlite",
	Name:          "SQLite",
	MaxIdentifier: 63,
	MaxPrefix:     31,
	SystemPrefix:  "sqlite_",     // https://sqlite.org/fileformat2.html, "Internal Schema Objects"
	Quote:         doubling(`"`), // https://sqlite.org/lang_keywords.html
	Literal:       doubling(`'`), // https://sqlite.org/lang_expr.html, "Literal Values"
	Tx:            databaseSQL.Tx,
	Drivers:       []*Driver{databaseSQLWith("sqlitestore")},
}
