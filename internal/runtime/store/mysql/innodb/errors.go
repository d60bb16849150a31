package innodb

import (
	"errors"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// The server's error numbers.
const (
	recordChanged = "1020" // with MariaDB's innodb_snapshot_isolation
	duplicateKey  = "1062"
	tableDenied   = "1142"
	columnDenied  = "1143"
	noSuchTable   = "1146"
	noVariable    = "1193"
	lockTimeout   = "1205"
	tooManyLocks  = "1206"
	deadlock      = "1213"
	noSavepoint   = "1305"
	inTransaction = "1568"
	outOfRange    = "1690"
)

func is(err error, numbers ...string) bool {
	return slices.Contains(numbers, fault.Find(err, fault.MySQL).Code)
}

// IsDuplicate reports whether an INSERT failed because its key exists.
func IsDuplicate(err error) bool { return is(err, duplicateKey) }

// Explain adds advice to the errors that users can fix.
func Explain(err error, schema eventstore.Schema) error {
	switch {
	case is(err, noSuchTable) && !errors.Is(err, eventstore.ErrUnusable):
		return fmt.Errorf("%w: %w", schema.Check(nil), err)
	case is(err, deadlock, lockTimeout, recordChanged):
		return fmt.Errorf("%w: roll back and repeat the whole transaction", err)
	}
	return err
}
