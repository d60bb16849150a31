package fault

import (
	"slices"
	"strings"
)

// Cause returns what the error's code says about who is to blame.
func (e DriverError) Cause() Cause {
	switch e.Engine {
	case PostgreSQL:
		if e.IsFromPooler() { // it has no room or no server
			return Server
		}
		return postgresCause(e.Code, e.File)
	case MySQL:
		return mysqlCause(e.Code)
	case SQLite:
		return sqliteCause(e.Code)
	}
	return Own
}

// IsFromPooler reports whether a pooler, such as PgBouncer, has refused or ended a connection.
// PostgreSQL itself uses the same codes for a handler's faulty request and for a foreign server.
// Supavisor refuses with XX000.
func (e DriverError) IsFromPooler() bool {
	return e.File == "" && slices.Contains([]string{"08P01", "08004", "08006", "XX000"}, e.Code)
}

// IsRefusedCommit reports whether the error of a COMMIT proves that a deferred constraint or
// trigger has refused the transaction. MySQL has neither.
func (e DriverError) IsRefusedCommit() bool {
	switch e.Engine {
	case PostgreSQL: // a trigger can raise any code, but these classes report an interruption
		isInterrupted := strings.HasPrefix(e.Code, "08") || strings.HasPrefix(e.Code, "57")
		return e.Code != "" && !isInterrupted
	case SQLite:
		const constraint = "19"
		return e.Code == constraint
	}
	return false
}

// These source files of PostgreSQL write the data of all sessions, or the temporary files and the
// shared memory of one statement.
var (
	storageFiles   = []string{"md.c", "fd.c", "slru.c", "xlog.c"}
	temporaryFiles = []string{"buffile.c", "dsm_impl.c"}
)

func postgresCause(code, file string) Cause {
	isTemporary := slices.Contains(temporaryFiles, file)
	switch code {
	case "53000", "53100", "53300", "57P03", "58000", "58030":
		// No more files, a full disk, too many connections, a start or shutdown, an I/O error.
		if isTemporary {
			return Ambiguous
		}
		return Server
	case "XX000", "42501":
		// PostgreSQL has no codes of their own for a disk quota and a read-only file system.
		if isTemporary {
			return Ambiguous
		} else if slices.Contains(storageFiles, file) {
			return Server
		}
	case "53200", "57P01", "57P02", "":
		// No memory or too many locks, an ended session, a crash, a failure to connect.
		return Ambiguous
	}
	return Own
}

func mysqlCause(number string) Cause {
	switch number {
	case "20", "1021", "3675", // a full disk
		"1040", "1135", "1203", "1226", "9001", // no connection; the last is ProxySQL's
		"1", "3", "23", "1004", "1016", "1024", "1026", "1030", // a file cannot be used
		"1180", "1598", "1810", "1811", // a commit or a log cannot be written
		"1047", "1053": // a cluster's node is not ready, or the server is shutting down
		return Server
	case "1114", "1878", // a full disk, or a limit on one table or temporary file
		"1036",              // a read-only file system, or a table that is meant to be read-only
		"5", "1037", "1041", // no memory
		"1461": // too many prepared statements
		return Ambiguous
	}
	return Own
}

func sqliteCause(code string) Cause {
	const noMemory, readOnly, ioError, full, cannotOpen = "7", "8", "10", "13", "14"
	switch code {
	case ioError, full:
		return Server
	case noMemory, readOnly, cannotOpen:
		return Ambiguous
	}
	return Own
}
