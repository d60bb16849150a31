package golang

import (
	"cmp"
	"strings"

	"github.com/outboxgen/outboxgen/gen/sql"
)

// storeMigration is a migration that the store applies itself.
type storeMigration struct {
	sql.Migration
	Literal string // the statements, as a Go expression
}

// Steps returns the migrations for Store.Migrate.
func (h templateData) Steps() ([]storeMigration, error) {
	all, err := sql.Migrations(*h.Database)
	var steps []storeMigration
	for _, m := range all {
		lock, _, lockErr := m.Locks(*h.Database, sql.Statement{})
		up, upErr := m.Up(*h.Database, h.Service, sql.Statement{})
		err = cmp.Or(err, lockErr, upErr)
		literal := "`\n" + rawEscapes.Replace(string(lock)+string(up)) + "`"
		steps = append(steps, storeMigration{m, literal})
	}
	return steps, err
}

// rawEscapes replaces the characters that a raw string literal cannot hold.
var rawEscapes = strings.NewReplacer("`", "` + \"`\" + `", "\r", "` + \"\\r\" + `",
	"\x00", "` + \"\\x00\" + `", "\ufeff", "` + \"\\ufeff\" + `")
