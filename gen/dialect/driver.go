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

// bridged is the database/sql driver on PostgreSQL. It exposes the types of database/sql, but needs
// pgx's imports too, because the queries are still compiled for pgx.
var bridged = Driver{
	Name: databaseSQL.Name, Pool: databaseSQL.Pool, Tx: databaseSQL.Tx, Imports: pgx.Imports,
}

// Driver returns the named driver, the default one for "", or nil if the engine does not have it.
func (d *Dialect) Driver(name string) *Driver {
	for _, driver := range d.Drivers {
		if name == "" || name == driver.Name {
			return driver
		}
	}
	return nil
}
