package handlertx

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// Sessions caches the settings that one PostgreSQL connection had before any handler used it, for
// each value of Options.Settings. The zero value is ready for use by one goroutine.
type Sessions struct {
	// PID is the process id announced at login, which differs from the server's behind a pooler.
	// Drivers that call Watch set it.
	PID uint32

	known  map[string]*session
	marker Marker                 // zero unless the driver sets PID, and a pooler has changed it
	where  atomic.Pointer[string] // see Where
}

// Where returns the condition that selects the connection's session from pg_stat_activity. It
// selects nothing until Open has succeeded. Any goroutine may call it.
func (c *Sessions) Where() string {
	if where := c.where.Load(); where != nil {
		return *where
	}
	return "false"
}

// Mark returns the statements that a transaction must send before Where can select it. They are
// needed only behind a pooler, where each transaction may have another session.
func (c *Sessions) Mark() []string {
	if c.marker == 0 {
		return nil
	}
	return []string{c.marker.Lock()}
}

type session struct {
	role, path string // statements that restore them
	kept       string // calls of set_config that restore the settings that RESET ALL clears
	seqscan    string
	watch      string // see watchClient; empty if the setting needs no statement
	strict     bool   // the default isolation is above READ COMMITTED
	isWeak     bool   // see replication.IsWeak
	pooler     bool
	idle       time.Duration
}

// watchClient selects a statement that makes the server check each second for its client. A killed
// process's statement would otherwise keep its locks and its connection until it ended. An
// operator's value is kept. Some platforms other than Linux refuse the setting.
const watchClient = `concat(max(format('SET LOCAL %s = %s', name,
		CASE source WHEN 'default' THEN '1000' ELSE setting END))
	FILTER (WHERE name = 'client_connection_check_interval'
		AND (source = 'session' OR source = 'default' AND version() LIKE '%linux%')))`

// findSession selects the result of Where for a direct connection. Another server, or a later
// session, may have the same process id.
const findSession = `format('pid = %s AND extract(epoch FROM pg_postmaster_start_time()) = %s
		AND (extract(epoch FROM backend_start) > %s) IS NOT TRUE', pg_backend_pid(),
	extract(epoch FROM pg_postmaster_start_time()), extract(epoch FROM clock_timestamp()))`

const sessionQuery = `SELECT format('SET role = %L', current_setting('role')),
	max(CASE WHEN setting = reset_val THEN 'RESET search_path'
		ELSE format('SELECT set_config(%L, %L, false)', name, setting) END)
		FILTER (WHERE name = 'search_path'),
	concat_ws(', ', string_agg(format('set_config(%L, %L, false)', name, setting), ', ')
			FILTER (WHERE source = 'session' AND name NOT IN
				('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')),
		(SELECT string_agg(format('set_config(%L, %L, false)', n, current_setting(n, true)), ', ')
			FROM unnest(ARRAY[NAMES]::text[]) AS n)),
	current_setting('enable_seqscan'), current_setting('default_transaction_isolation'),
	max(setting) FILTER (WHERE name = 'idle_in_transaction_session_timeout'),
	pg_backend_pid()::text, ` + watchClient + `, ` + findSession + `,
	current_setting('synchronous_commit')
FROM pg_catalog.pg_settings`

// Open returns the statements for a transaction. On a new connection it calls read, which scans a
// row into strings. Hooks reports whether the pool may have changed the session.
func (c *Sessions) Open(
	o Options, hooks bool, read func(query string, dest ...any) error,
) (Postgres, error) {
	var names []string
	for _, name := range o.Settings {
		names = append(names, Literal(name))
	}
	key := strings.Join(names, ", ")
	s := c.known[key]
	if s == nil {
		s = new(session)
		var level, idle, pid, where, commits string
		err := read(strings.Replace(sessionQuery, "NAMES", key, 1),
			&s.role, &s.path, &s.kept, &s.seqscan, &level, &idle, &pid, &s.watch, &where, &commits)
		if err != nil {
			return Postgres{}, fmt.Errorf("read the session's settings: %w", err)
		}
		ms, _ := strconv.Atoi(idle) // always a number
		s.idle, s.strict = time.Duration(ms)*time.Millisecond, !strings.HasPrefix(level, "read ")
		s.isWeak = replication.IsWeakLevel(commits)
		s.pooler = c.PID != 0 && fmt.Sprint(c.PID) != pid
		if c.known == nil {
			c.known = map[string]*session{}
			if s.pooler && c.PID != 0 {
				c.marker = NewMarker()
				where = c.marker.Where()
			}
			c.where.Store(&where)
		}
		c.known[key] = s
	}
	if s.idle > 0 && o.Owner != Jobs && o.Owner != Endpoints { // consumers keep a lower limit
		o.Idle = min(o.Idle, s.idle)
	}
	// A pooler may have hooks too, such as connect_query. Batches reset all settings regardless.
	hooks = hooks || s.pooler && !IsBatch(o)
	return Postgres{options: o, session: s, opaque: hooks && o.Settings == nil}, nil
}

var escapeLiteral = strings.NewReplacer(`\`, `\\`, `'`, `''`)

// Literal quotes text as a PostgreSQL string.
func Literal(text string) string { return "E'" + escapeLiteral.Replace(text) + "'" }

// PostgreSQL cannot list custom settings, so RESET ALL would lose those of a pool's hooks. On such
// a pool, settings are saved by name in transaction-local variables, and restored from there.
var saveBasics, restoreBasics = saveAndRestore("role", "search_path")

func saveAndRestore(names ...string) (save, restore string) {
	var saves, restores []string
	for _, name := range names {
		saves = append(saves, fmt.Sprintf(`set_config('outboxgen.saved.%s',
			coalesce(nullif(current_setting('outboxgen.saved.%[1]s', true), ''),
				concat('=', current_setting('%[1]s', true))), true)`, name))
		restores = append(restores, fmt.Sprintf(`CASE WHEN %s NOT IN
			('', concat('=', current_setting('%s', true)))
			THEN set_config('%[2]s', substr(%[1]s, 2), false) END`,
			"current_setting('outboxgen.saved."+name+"', true)", name))
	}
	return "SELECT " + strings.Join(saves, ", "), "SELECT " + strings.Join(restores, ", ")
}

const settingName = `([a-z_]\w*(?:\.[a-z_]\w*)*)`

var setsSession = regexp.MustCompile(`(?is)(?:^|;)(?:\s|--[^\n]*\n)*SET\s+(?:SESSION\s+)?"?` +
	settingName + `"?\s*(?:=|TO\b)|set_config\s*\(\s*'` + settingName + `'.*?\bfalse\b`)

// Watch returns the statements that must precede a handler's statement, so that Leave can undo its
// changes to the session. Drivers that see the handler's statements call it.
func (p *Postgres) Watch(sql string) (statements []string) {
	if !p.opaque {
		return nil
	}
	for _, match := range setsSession.FindAllStringSubmatch(sql, -1) {
		name := strings.ToLower(match[1] + match[2])
		if name == "role" || name == "search_path" || strings.HasPrefix(name, "transaction_") {
			continue
		}
		// A rollback to a savepoint may have erased the saved value. Otherwise save keeps it.
		save, restore := saveAndRestore(name)
		statements = append(statements, save)
		if !slices.Contains(p.watched, restore) {
			p.watched = append(p.watched, restore)
		}
	}
	return statements
}
