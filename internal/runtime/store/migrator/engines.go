package migrator

import "strings"

// engine holds the statements that differ between databases. Only PostgreSQL's take the schema,
// as a last argument that is "" for the connection's own.
type engine struct {
	quote string
	count string // counts the tables with a given name
	begin string
	// tryLock reports whether it got the schema's lock. Releases migrate side by side, so
	// the lock's key must never change.
	tryLock     string
	unlock      string // needed if the lock outlives the transaction
	commitsEach bool   // each change of schema commits by itself
}

var engines = map[string]engine{
	"postgresql": {
		quote: `"`,
		count: "SELECT count(*) FROM pg_catalog.pg_tables WHERE (schemaname::text = $2 OR " +
			"$2 = '' AND schemaname = ANY (current_schemas(false))) AND tablename::text = $1",
		// At a stricter level, the snapshot could miss the commit of the lock's previous holder.
		begin: "BEGIN ISOLATION LEVEL READ COMMITTED",
		// A session's lock would fail behind a transaction pooler.
		tryLock: "SELECT pg_try_advisory_xact_lock(hashtext('outboxgen.migrate'), " +
			"hashtext(coalesce(nullif($1, ''), current_schema()::text, '')))",
	},
	"mysql": {
		quote: "`",
		count: "SELECT count(*) FROM information_schema.tables " +
			"WHERE table_schema = DATABASE() AND table_name = ?",
		begin:       "BEGIN",
		tryLock:     "SELECT GET_LOCK(" + mysqlLock + ", 0)",
		unlock:      "DO RELEASE_LOCK(" + mysqlLock + ")",
		commitsEach: true,
	},
	"sqlite": {
		quote: `"`,
		count: "SELECT count(*) FROM sqlite_master WHERE name = ?",
		begin: "BEGIN IMMEDIATE",
	},
}

// mysqlLock hashes the database's name, because a lock's name has at most 64 characters.
const mysqlLock = "CONCAT_WS('.', 'outboxgen.migrate', CRC32(DATABASE()))"

func (e engine) quoted(name string) string {
	return e.quote + strings.ReplaceAll(name, e.quote, e.quote+e.quote) + e.quote
}

// statements splits a step for MySQL, whose driver by default accepts one statement at a time.
func (e engine) statements(script string) []string {
	if !e.commitsEach {
		return []string{script}
	}
	return strings.Split(strings.TrimSpace(script), ";\n")
}
