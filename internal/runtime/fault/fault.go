// Package fault decides whether a failure uses one of the attempts of a message or a job.
//
// The decision has two steps. First, the error gets a [Cause] from its type and code. Text never
// decides, because a handler, another system or the data can supply any text, and servers translate
// theirs. Second, if the database could be to blame, a [Judge] looks at the store's own statements.
// Other work is no evidence: healthy work fails alone in a brief outage, and bad work has copies.
package fault

// Cause is what an error says about who is to blame.
type Cause int

const (
	// Own is a failure of the work itself.
	Own Cause = iota
	// Timeout is the end of the work's time, for which a silent database may be the reason.
	Timeout
	// Unclear is an error that any system could have caused, such as one of the network.
	Unclear
	// Down is a driver's failure to reach a database, which may or may not be the store's.
	Down
	// Connection is a lost connection, or a commit whose outcome is unknown.
	Connection
	// Resources is a lack of something that the work can also exhaust by itself, such as memory.
	Resources
	// Storage is a failed write that may mean a full disk, or a limit on the work's own table.
	Storage
	// FullDisk is a failed write that can only mean a full disk.
	FullDisk
	// Conflict is a deadlock or a serialisation failure.
	Conflict
	// Store is a failure for which the store has found that the work is not to blame.
	Store
)

// BlamesWork reports whether nothing in the error points to a database.
func (c Cause) BlamesWork() bool { return c == Own || c == Timeout || c == Unclear }

// IsServers reports whether the error describes a failure of a server that other work may meet too.
func (c Cause) IsServers() bool {
	return c == Down || c == Resources || c == Storage || c == FullDisk || c == Store
}

// Engine is a kind of database, as the catalogue spells it.
type Engine string

// The engines. AnyEngine accepts the errors of every known driver.
const (
	AnyEngine  Engine = ""
	PostgreSQL Engine = "postgresql"
	MySQL      Engine = "mysql"
	SQLite     Engine = "sqlite"
)
