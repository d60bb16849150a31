package pgcatalog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// exposure is the access that a role of a public API, such as Supabase's, has to one of a store's
// tables, views, sequences or functions.
type exposure struct {
	Role   string // as written in SQL
	Kind   string // TABLE, SEQUENCE or FUNCTION
	Object string // as written in SQL
	Excess string // the privileges that enqueueing does not need, if any
	Public string // those of Excess that every role has

	Policy      string // the name of the policy that the role needs on the table, if it is missing
	RowSecurity bool   // the table already has row-level security
	Owned       bool   // the session's role may change the object's rights, and Role may not
}

// The roles have the usual names, or are among those that PostgREST's login role can assume. Of
// the latter, a role that bypasses row-level security is meant for trusted servers.
//
// A service may assume such a role for a request and then enqueue, so the role keeps the privileges
// that enqueueing needs, under a policy. Every role may read outbox_meta and outbox_schema, which
// hold only the service's name and the versions of its tables. A function that every role may call
// is no exposure if it runs with its caller's rights. That check names own_function.oid, because
// with p.oid the server would apply it to each of the database's functions before the join.
const exposureQuery = `
	WITH RECURSIVE assumed (oid) AS (
		SELECT roleid FROM pg_catalog.pg_auth_members WHERE member = to_regrole('authenticator')
		UNION SELECT roleid FROM pg_catalog.pg_auth_members JOIN assumed ON member = assumed.oid
	), api AS (
		SELECT oid, rolname, rolbypassrls FROM pg_catalog.pg_roles
		WHERE rolname IN ('anon', 'anonymous', 'web_anon', 'authenticated') OR
			NOT (rolsuper OR rolbypassrls) AND oid IN (SELECT oid FROM assumed)
	), relation AS (
		SELECT oid FROM own
		UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN own ON own.oid = inhparent
		UNION SELECT objid FROM pg_catalog.pg_depend JOIN own ON own.oid = refobjid
			WHERE classid = 'pg_catalog.pg_class'::regclass AND refclassid = classid
	), object AS (
		SELECT c.oid, c.oid::regclass::text AS name, c.relnamespace AS schema, c.relowner AS owner,
			c.relacl AS acl, c.relrowsecurity AS secured,
			CASE c.relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END AS kind,
			CASE WHEN c.relkind = 'S' THEN ARRAY['USAGE', 'SELECT', 'UPDATE']
				WHEN c.relname ~ 'outbox_(meta|schema)$'
					THEN ARRAY['INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER']
				ELSE ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER']
			END AS privileges,
			CASE WHEN c.relname ~ 'outbox(_delayed)?$' THEN ARRAY['INSERT']
				WHEN c.relname ~ 'job$' THEN ARRAY['INSERT', 'SELECT', 'UPDATE']
				WHEN c.relname ~ 'job_tracked$' THEN ARRAY['SELECT']
				ELSE '{}'
			END AS enqueueing
		FROM relation JOIN pg_catalog.pg_class c USING (oid)
		WHERE c.relkind IN ('r', 'p', 'v', 'S')
		UNION ALL
		SELECT p.oid, p.oid::regprocedure::text, p.pronamespace, p.proowner,
			coalesce(p.proacl, acldefault('f', p.proowner)), false,
			'FUNCTION', ARRAY['EXECUTE'], '{}'
		FROM own_function JOIN pg_catalog.pg_proc p USING (oid)
		WHERE p.prosecdef OR NOT has_function_privilege('public', own_function.oid, 'EXECUTE')
	)
	SELECT quote_ident(api.rolname) AS role, o.kind, o.name AS object, held.excess, held.public,
		CASE WHEN held.enqueues AND NOT guard.guarded THEN quote_ident(policy.name) END AS policy,
		o.secured AS rowsecurity,
		pg_has_role(o.owner, 'USAGE') AND NOT pg_has_role(api.oid, o.owner, 'USAGE') AS owned
	FROM api, object o,
		LATERAL (SELECT ('outboxgen_api_' || api.rolname)::name) AS policy (name),
		LATERAL (SELECT o.secured AND EXISTS (SELECT FROM pg_catalog.pg_policy
			WHERE polrelid = o.oid AND polname = policy.name)) AS guard (guarded),
		LATERAL (
			SELECT bool_or(needed) AS enqueues,
				string_agg(privilege, ', ') FILTER (WHERE NOT needed) AS excess,
				string_agg(privilege, ', ') FILTER (WHERE NOT needed AND EXISTS (
					SELECT FROM aclexplode(o.acl) AS a
					WHERE a.grantee = 0 AND a.privilege_type = privilege)) AS public
			FROM unnest(o.privileges) AS privilege,
				LATERAL (SELECT privilege = ANY (o.enqueueing) AND NOT api.rolbypassrls)
					AS n (needed)
			WHERE CASE
				WHEN o.kind = 'FUNCTION' THEN has_function_privilege(api.oid, o.oid, privilege)
				WHEN o.kind = 'SEQUENCE' THEN has_sequence_privilege(api.oid, o.oid, privilege)
				WHEN privilege IN ('SELECT', 'INSERT', 'UPDATE')
					THEN has_any_column_privilege(api.oid, o.oid, privilege)
				ELSE has_table_privilege(api.oid, o.oid, privilege) END) AS held
	WHERE has_schema_privilege(api.oid, o.schema, 'USAGE')
		AND (held.excess IS NOT NULL OR held.enqueues AND NOT guard.guarded)
	ORDER BY object, role`

// These are the conditions of a role's policy.
const (
	// PostgREST usually logs in as authenticator, and sets request.method for every request.
	isNotAPIRequest = "session_user <> 'authenticator' AND " +
		"coalesce(current_setting('request.method', true), '') = ''"
	// The enqueue of a unique job reads and locks its duplicate. Every statement of a generated
	// store, of any release, has sqlc's comment.
	mayUseRows = isNotAPIRequest + " AND strpos(current_query(), '-- name: ') > 0"
	// A team's own trigger may enqueue when the API changes one of the team's tables.
	mayAddRows = isNotAPIRequest + " OR pg_trigger_depth() > 0"
)

// revocations returns the SQL that takes the excess away, unless the role has it from another role,
// or on a table from PUBLIC, on which the service's own roles may rely. A function returns to the
// state of the migrations, which a restore without privileges loses.
//
// Like those of policies, the statements can be repeated, because several replicas may run them.
func (e exposure) revocations() []string {
	if e.Excess == "" {
		return nil
	}
	roles := e.Role
	if e.Kind == "FUNCTION" && e.Public != "" {
		roles += ", PUBLIC"
	}
	return []string{
		fmt.Sprintf("REVOKE %s ON %s %s FROM %s CASCADE", e.Excess, e.Kind, e.Object, roles),
	}
}

// policies returns the SQL that keeps the API's requests from using the privileges for enqueueing.
func (e exposure) policies() (all []string) {
	if e.Policy == "" {
		return nil
	}

	setPolicy := func(name, definition string) {
		all = append(all, fmt.Sprintf("DROP POLICY IF EXISTS %s ON %s", name, e.Object),
			fmt.Sprintf("CREATE POLICY %s ON %s %s", name, e.Object, definition))
	}
	if !e.RowSecurity { // all other roles must keep their access
		all = append(all, "ALTER TABLE "+e.Object+" ENABLE ROW LEVEL SECURITY")
		setPolicy("outboxgen_others", "USING (true) WITH CHECK (true)")
	}
	setPolicy(e.Policy, fmt.Sprintf("AS RESTRICTIVE TO %s USING (%s) WITH CHECK (%s)",
		e.Role, mayUseRows, mayAddRows))
	return all
}

// Protect takes the store's objects away from the roles of a public API. If the session's role
// cannot end every exposure, Protect changes nothing, because a running service may depend on those
// roles, and returns the error of CheckExposure. It does nothing unless store is a Store.
//
// This is not a migration, because default privileges also expose every table and partition that is
// created later, and because a role can appear at any time.
func Protect(ctx context.Context, store eventstore.Postgres) error {
	found, err := findExposures(ctx, store)
	if err != nil || len(found) == 0 {
		return err
	}
	if slices.ContainsFunc(found, func(e exposure) bool { return !e.Owned }) {
		return refusal(found)
	}

	var revocations []string
	policies := map[string][]string{}
	for _, e := range found {
		revocations = append(revocations, e.revocations()...)
		if e.Policy != "" {
			policies[e.Object] = append(policies[e.Object], e.policies()...)
		}
	}

	// REVOKE locks no table, so one transaction can try all of them.
	err = changeRights(ctx, store, append(revocations, raiseIfExcessRemains(store)))
	if handlertx.SQLState(err) == excessRemains {
		return CheckExposure(ctx, store)
	} else if err != nil {
		return fmt.Errorf("revoke the rights of the roles of a public API: %w", err)
	}

	// Each table has its own transaction, so that its lock cannot deadlock with a producer.
	for table, statements := range policies {
		if err := changeRights(ctx, store, statements); err != nil {
			return fmt.Errorf("close %s to the roles of a public API: %w", table, err)
		}
	}
	return CheckExposure(ctx, store)
}

// excessRemains is the SQLSTATE of raiseIfExcessRemains. The server itself does not use its class.
const excessRemains = "OG001"

// raiseIfExcessRemains returns a statement of PL/pgSQL that fails if a role still has an excess.
func raiseIfExcessRemains(store eventstore.Postgres) string {
	tables, functions := namesOf(store)
	return "IF EXISTS (" + withOwn(handlertx.Literal(tables), handlertx.Literal(functions)) +
		" SELECT FROM (" + exposureQuery + ") AS r WHERE r.excess IS NOT NULL) THEN " +
		"RAISE 'a public API would keep its rights' USING ERRCODE = '" + excessRemains + "'; END IF"
}

// changeRights runs statements of PL/pgSQL in one transaction. The advisory lock is needed because
// concurrent changes to one object's rights fail.
func changeRights(ctx context.Context, store eventstore.Postgres, statements []string) error {
	block := "BEGIN SET LOCAL lock_timeout = '2s'; " +
		"PERFORM pg_advisory_xact_lock(hashtextextended('outboxgen protect', 0)); " +
		strings.Join(statements, "; ") + "; END"
	_, err := store.QuerySchema(ctx, "DO "+handlertx.Literal(block))
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}

// CheckExposure returns an error that wraps eventstore.ErrUnusable, and gives the remedy, if a role
// of a public API can read or change the store's rows. It returns nil unless store is a Store.
func CheckExposure(ctx context.Context, store eventstore.Postgres) error {
	found, err := findExposures(ctx, store)
	if err != nil || len(found) == 0 {
		return err
	}
	return refusal(found)
}

func refusal(found []exposure) error {
	var roles, remedy []string
	for _, e := range found {
		roles = append(roles, e.Role)
		remedy = slices.Concat(remedy, e.revocations(), e.policies())
		if e.Public != "" && e.Kind != "FUNCTION" {
			remedy = append(remedy,
				fmt.Sprintf("REVOKE %s ON %s %s FROM PUBLIC", e.Public, e.Kind, e.Object))
		}
	}
	slices.Sort(roles)
	return fmt.Errorf("%w: a public API can read or change the tables as the role %s; that role "+
		"must not own them or be a member of a role with such rights, and the tables' owner "+
		"must run: %s",
		eventstore.ErrUnusable, strings.Join(slices.Compact(roles), " or "),
		strings.Join(remedy, "; "))
}

func findExposures(ctx context.Context, store eventstore.Postgres) ([]exposure, error) {
	if store != nil {
		return list[exposure](ctx, store, exposureQuery)
	}
	return nil, nil
}
