package dialect

// A Driver is a Go API for reaching a database. Several engines may share one.
type Driver struct {
	Name     string
	Store    string // the name of its package in runtime/store
	Pool, Tx GoType
	Batch    GoType   // the zero GoType if the driver has no batches
	Imports  []string // the packages outside the standard library that templates may use
}

var pgx = Driver{
	Name:    "pgx",
	Store:   "pgstore",
	Pool:    GoType{Path: pgxPath + "/pgxpool", Package: "pgxpool", Name: "Pool", Pointer: true},
	Tx:      GoType{Path: pgxPath, Package: "pgx", Name: "Tx"},
	Batch:   GoType{Path: pgxPath, Package: "pgx", Name: "Batch", Pointer: true},
	Imports: []string{pgxPath, pgxPath + "/pgxpool", pgxPath + "/stdlib"},
}

var databaseSQL = Driver{
	Name: "database/sql",
	Pool: GoType{Path: "database/sql", Package: "sql", Name: "DB", Pointer: true},
	Tx:   GoType{Path: "database/sql", Package: "sql", Name: "Tx", Pointer: true},
}

// databaseSQLWith returns the database/sql driver of the engine that has the given store.
func databaseSQLWith(store string) *Driver {
	driver := databaseSQL
	driver.Store = store
	return &driver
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
