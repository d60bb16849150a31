package sql

import (
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/dialect"
)

// alter returns the statement that adds or drops columns. The verb is ADD or DROP.
func alter(db catalogue.Database, table, verb string, columns []string) string {
	change := " " + verb + " COLUMN "
	return "ALTER TABLE " + qualified(db, table) + change + strings.Join(columns, ","+change)
}

const alterOnceSQL = `-- The condition lets the migration run again after an interruption.
SET @outboxgen_change = IF((SELECT COUNT(*) FROM information_schema.columns
    WHERE table_schema = DATABASE() AND table_name = %s AND column_name = %s) = %d,
    %s, 'DO 0');
PREPARE outboxgen_change FROM @outboxgen_change;
EXECUTE outboxgen_change;
DEALLOCATE PREPARE outboxgen_change;`

// alterOnce is alter for a migration on MySQL, which has no IF NOT EXISTS for columns. Its
// statements do nothing if the change has already been made.
func alterOnce(db catalogue.Database, table, verb string, columns []string) string {
	literal := dialect.Of(db.Engine).Literal
	first, _, _ := strings.Cut(columns[0], " ")
	before := 0
	if verb == "DROP" {
		before = 1
	}

	// Literal would write this text in hexadecimal, which a reviewer could not read.
	statement := "'" + strings.ReplaceAll(alter(db, table, verb, columns), "'", "''") + "'"
	return fmt.Sprintf(alterOnceSQL, literal(db.PrefixOf(table)+table), literal(first), before,
		statement)
}
