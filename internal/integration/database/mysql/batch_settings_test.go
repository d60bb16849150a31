package mysql_test

import (
	"database/sql"
	"fmt"
	"testing"
)

func TestBatchRestoresSettingsBetweenHandlers(t *testing.T) {
	t.Parallel()
	const settings = "SELECT CONCAT_WS(' ', @@time_zone, @@sql_mode, @@foreign_key_checks, " +
		"@@unique_checks, @@wait_timeout, @@innodb_lock_wait_timeout)"
	ordinary := newWorld(t)
	for _, w := range []*world{ordinary, ordinary.with(watch)} {
		var seen []string
		_, err := w.batch(newIDs(4), nil, func(tx *sql.Tx, n int) {
			seen = append(seen, "")
			w.must(tx.QueryRow(settings).Scan(&seen[n]))
			if n > 0 { // the first handler leaves a watched connection's guard deferred
				_, err := tx.Exec(fmt.Sprintf("SET time_zone = '+0%d:00', sql_mode = 'ANSI', "+
					"foreign_key_checks = 0, unique_checks = 0, wait_timeout = 999, "+
					"innodb_lock_wait_timeout = 999", n))
				w.must(err)
			}
		})
		w.must(err)
		w.equal("the handlers' settings", seen, []string{seen[0], seen[0], seen[0], seen[0]})
	}
}
