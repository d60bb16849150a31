// Package pgsession isolates handlers that share a PostgreSQL transaction. It works with any
// driver, and reads only system catalogues.
package pgsession

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// ErrHooks reports a pool whose sessions may have custom settings that Reset would lose.
var ErrHooks = fmt.Errorf("the pool has connection hooks; pass the custom settings that they set, "+
	"if any, to Inbox.KeepSettings: %w", eventstore.ErrUnsupported)

// HasHooks reports whether a pgxpool.Config has hooks that could change a session. It finds them by
// name, because they differ between versions of pgx.
func HasHooks(config any) bool {
	for _, name := range []string{"AfterConnect", "BeforeAcquire", "PrepareConn", "AfterRelease"} {
		if hook := reflect.ValueOf(config).FieldByName(name); hook.IsValid() && !hook.IsNil() {
			return true
		}
	}
	return false
}

// Query selects a State. Its parameter is an array of custom settings to keep, which pg_settings
// does not list.
var Query = `SELECT pg_current_xact_id()::text, session_user::text, current_setting('role'),
	(SELECT coalesce(json_object_agg(name, current_setting(name, true))::text, '') FROM (
		SELECT name FROM pg_settings WHERE source = 'session' AND name NOT IN
			('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')
		UNION SELECT unnest($1::text[])) AS kept),
	c.deferred, c.has_deferrable, c.has_deferred, pg_my_temp_schema() <> 0
	FROM (SELECT coalesce(string_agg(DISTINCT format('%s.%I', connamespace::regnamespace, conname),
				', ') FILTER (WHERE is_deferred), '') AS deferred,
			coalesce(bool_or(NOT is_stores), false) AS has_deferrable,
			coalesce(bool_or(NOT is_stores AND is_deferred), false) AS has_deferred
		FROM pg_constraint, LATERAL (SELECT conname IN ('outbox_place', 'job_place') AS is_stores,
			condeferred AND has_schema_privilege(connamespace, 'USAGE')
				AND NOT pg_is_other_temp_schema(connamespace) AS is_deferred) AS kind
		WHERE condeferrable) AS c`

// GuardedQuery is Query for a transaction whose driver maintains the settings that end it, and
// that make its commit durable.
var GuardedQuery = strings.Replace(Query, "'transaction_isolation'",
	"'idle_in_transaction_session_timeout', 'client_connection_check_interval', "+
		"'synchronous_commit', 'transaction_isolation'", 1)

// State is the state of a session before the first handler of a transaction.
type State struct {
	transaction, user, role string
	settings                string // a JSON object, or ""
	deferred                string // the quoted names of initially deferred constraints
	hasTempSchema           bool

	// These leave out the stores' own triggers, which order events and jobs at the commit.
	hasDeferrable, hasDeferred bool
}

// Fields returns the destinations for scanning the row of Query.
func (s *State) Fields() []any {
	return []any{
		&s.transaction, &s.user, &s.role, &s.settings,
		&s.deferred, &s.hasDeferrable, &s.hasDeferred, &s.hasTempSchema,
	}
}

// Reset calls queue with each of the statements that restore the state.
func (s *State) Reset(queue func(sql string, args ...any)) {
	// Deferred checks and triggers run first, with the settings of the handler that caused them.
	// The stores' own triggers do not depend on settings, so on their own they wait for the commit.
	if s.hasDeferrable {
		queue("SET CONSTRAINTS ALL IMMEDIATE")
	} else {
		queue("SET CONSTRAINTS ALL DEFERRED")
	}

	queue("CLOSE ALL")
	queue("RESET ALL")
	if s.role == "none" {
		queue("SET LOCAL ROLE NONE") // cheaper than a query
	} else {
		queue("SELECT set_config('role', $1, true)", s.role)
	}
	if s.settings != "" {
		queue("SELECT set_config(key, value, false) FROM json_each_text($1::text::json)",
			s.settings)
	}
	if s.hasDeferrable && s.deferred != "" {
		queue("SET CONSTRAINTS " + s.deferred + " DEFERRED")
	}
}

// CheckQuery selects the row for Check. It reads the catalogue only in a session that has used
// temporary objects before.
func (s *State) CheckQuery() string {
	const query = "SELECT pg_current_xact_id()::text, session_user::text, "
	if !s.hasTempSchema {
		return query + "pg_my_temp_schema() <> 0"
	}
	return query + `EXISTS (SELECT FROM pg_depend
		WHERE refclassid = 'pg_namespace'::regclass AND refobjid = pg_my_temp_schema())`
}

// WithCheck makes an INSERT of one row return the row of CheckQuery.
func (s *State) WithCheck(insert string) string {
	return insert + " RETURNING" + strings.TrimPrefix(s.CheckQuery(), "SELECT")
}

// HasDeferred reports whether the program has initially deferred constraints, which Reset runs.
func (s *State) HasDeferred() bool { return s.hasDeferred }

// Check scans the row of CheckQuery, and returns an error if a handler left state that Reset cannot
// clear. Any temporary table counts, since the catalogue does not record ON COMMIT clauses.
func (s *State) Check(scan func(...any) error) error {
	var transaction, user string
	var temporary bool
	switch err := scan(&transaction, &user, &temporary); {
	case err != nil:
		return err
	case transaction != s.transaction:
		return handlertx.ErrEnded
	case user != s.user || temporary:
		return errors.New("inbox: the session has temporary tables or another user")
	}
	return nil
}

// KeepsTransaction reports whether sql is a single query or data change, which cannot commit or
// roll back. If in doubt it returns false.
func KeepsTransaction(sql string) bool {
	const space = " \t\r\n"
	for sql = strings.TrimLeft(sql, space); strings.HasPrefix(sql, "--"); {
		end := strings.IndexAny(sql, "\r\n")
		if end < 0 {
			return false
		}
		sql = strings.TrimLeft(sql[end:], space)
	}
	switch strings.ToUpper(sql[:max(0, strings.IndexAny(sql, space))]) {
	case "SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "WITH":
		return !strings.Contains(strings.TrimRight(sql, space+";"), ";")
	}
	return false
}
