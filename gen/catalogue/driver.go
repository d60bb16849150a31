package catalogue

import (
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/dialect"
)

var drivers = []string{"pgx", "database/sql"}

// driver checks that the engine has the chosen driver. If that is the engine's default, it sets
// db.Driver to "".
func (d *decoder) driver(db *Database) {
	engine := dialect.Of(db.Engine)
	if engine == nil {
		return
	}
	switch engine.Driver(db.Driver) {
	case nil:
		d.add(diag.New(diag.ValueUnknown, db.DriverPos, "%s is not a driver for %s", db.Driver,
			engine.Name).WithHelp("use %s, or remove the key", engine.Driver("").Name))
	case engine.Driver(""):
		db.Driver = ""
	}
}
