package mysql_test

import (
	"database/sql"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

func TestUndoneEnqueueBlocksOthersOnlyOnMySQLAboveReadCommitted(t *testing.T) {
	t.Parallel()
	variable := "transaction_isolation"
	if mysqlenv.Default() == mysqlenv.MariaDB {
		variable = "tx_isolation"
	}
	for _, level := range []string{"READ-COMMITTED", "REPEATABLE-READ"} {
		w := newWorld(t).with(variable+"=%27"+level+"%27", "innodb_lock_wait_timeout=1")
		enqueue := func(tx *sql.Tx) error {
			_, err := w.store.Enqueue(t.Context(), tx, thing("k", 1))
			return err
		}
		tx := w.begin(thing("kept", 0))
		_, err := tx.Exec("SAVEPOINT nested")
		w.must(err)
		w.must(enqueue(tx))
		_, err = tx.Exec("ROLLBACK TO nested")
		w.must(err)
		w.equal("blocked at "+level, w.store.Transact(t.Context(), enqueue) != nil,
			mysqlenv.Default() == mysqlenv.MySQL && level == "REPEATABLE-READ")
		w.must(tx.Rollback())
	}
}
