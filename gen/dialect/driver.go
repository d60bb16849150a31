package dialect

// A Driver is a Go API for reaching a database. Several engines may share one.
type Driver struct {
	Name     string
	Pool, Tx GoType
	Batch    GoType   // the zero GoType if the driver has no batches
	Imports  []string // the packages outside the standard library that templates may use
}

var pgx = Driver{
	Name:    "pgx",
	Pool:    GoType{Path: pgxPath + "/pgxpool", Package: "pgxpool", Name: "Pool", Pointer: true},
	Tx:      GoType{Path: pgxPath, Package: "pgx", Name: "Tx"},
	Batch:   GoType{Path: pgxPath, Package: "pgx", Name: "Batch", Pointer: true},
	Imports: []string{pgxPath, pgxPath + "/pgconn", pgxPath + "/pgtype", pgxPath + "/pgxpool"},
}

var databaseSQL = Driver{
	Name: "database/sql",
	Pool: GoType{Path: "database/sql", Package: "sql", Name: "DB", Pointer: true},
	Tx:   GoType{Path: "database/sql", Package: "sql", Name: "Tx", Pointer: true},
}
