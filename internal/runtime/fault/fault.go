// Package fault decides whether a failure uses one of the attempts of a message or a job.
//
// The decision has two steps. First, the error gets a [Cause] from its type and code. Text never
// decides, because a handler, another system or the data can supply any text, and servers translate
// theirs. Second, a [Judge] compares the work with the store's other work, because any error can
// also be one that the work itself provokes in every run.
package fault

// Cause is what an error says about who is to blame.
type Cause int

const (
	// Own is a failure of the work itself. It always uses an attempt.
	Own Cause = iota
	// Server is a failure that any work could have met, such as a full disk.
	Server
	// Ambiguous is a failure of the server that the work can also cause by its own excess, such as
	// a lack of memory.
	Ambiguous
	// Connection is a lost connection, or a commit whose outcome is unknown.
	Connection
	// Conflict is a deadlock or a serialisation failure.
	Conflict
)

// Engine is a kind of database, as the catalogue spells it.
type Engine string

// The engines. AnyEngine accepts the errors of every known driver.
const (
	AnyEngine  Engine = ""
	PostgreSQL Engine = "postgresql"
	MySQL      Engine = "mysql"
	SQLite     Engine = "sqlite"
)
