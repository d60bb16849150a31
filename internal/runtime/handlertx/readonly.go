package handlertx

import (
	"errors"
	"fmt"
	"regexp"
)

// ErrReadOnly marks a failure on a connection that cannot write, as after a failover. A handler is
// never to blame for such a failure.
var ErrReadOnly = errors.New("the store must write; connect to the primary")

// AskReadOnly selects whether a PostgreSQL session, outside a transaction, cannot write.
const AskReadOnly = "SELECT pg_catalog.current_setting('transaction_read_only') = 'on'"

// refusedWrite matches by text, because the errors of MySQL's driver have no methods, and a standby
// refuses some reads with general codes.
var refusedWrite = regexp.MustCompile(`Error (1290|1792|1836)[ :]|in a read-only transaction|` +
	`during recovery|recovery is in progress`)

// IsReadOnly reports whether err suggests a connection that cannot write. A handler can also get
// such an error from another database, or by making its own transaction read-only.
func IsReadOnly(err error) bool {
	return err != nil && (errors.Is(err, ErrReadOnly) || SQLState(err) == "25006" ||
		refusedWrite.MatchString(fmt.Sprint(err)))
}

// MarkReadOnly marks the error of a transaction whose connection has confirmed that it cannot
// write. The caller closes the connection, and stops trusting the pool's other connections.
func MarkReadOnly(err error) error { return mark(ErrConnectionLost, mark(ErrReadOnly, err)) }
