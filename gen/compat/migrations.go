package compat

import (
	"fmt"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Migrations returns a change for each released migration whose statements differ, since a database
// may already have run it.
func Migrations(old, next []lock.Migration) []Change {
	type version struct {
		feature string
		number  int
	}
	now := map[version]lock.Migration{}
	for _, m := range next {
		now[version{string(m.Feature), m.Version}] = m
	}
	var changes []Change
	for _, m := range old {
		n, ok := now[version{string(m.Feature), m.Version}]
		if !ok || n.Statements == m.Statements {
			continue
		}
		changes = append(changes, Change{
			Subject: n.File,
			Text: fmt.Sprintf("the statements in %s differ from the released %s",
				n.File, m.File),
			Rule: diag.MigrationImmutable, Severity: diag.SeverityOf(diag.MigrationImmutable),
			Breaks: Storage, at: []string{"migrations"},
			Help: "restore it, and put your changes in a separate migration",
		})
	}
	return changes
}
