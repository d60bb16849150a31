package reconcile

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
)

// postgresTable finds the table in a rule that was generated for PostgreSQL, by any release.
var postgresTable = regexp.MustCompile(`::timestamptz FROM (".+") t\n`)

// filteredTables lists the tables behind a table or view whose policies can hide rows from this
// connection. It has the parameters and columns of a rule's query, so every store can run it.
const filteredTables = `
WITH RECURSIVE used(relation, reader) AS (
    SELECT $1::text::regclass::oid, current_user
    UNION
    SELECT d.refobjid, CASE WHEN (
        SELECT option_value::boolean FROM pg_options_to_table(v.reloptions)
        WHERE option_name = 'security_invoker')
        THEN current_user ELSE pg_get_userbyid(v.relowner) END
    FROM used u
    JOIN pg_class v ON v.oid = u.relation AND v.relkind = 'v'
    JOIN pg_rewrite w ON w.ev_class = v.oid AND w.ev_type = '1'
    JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
     AND d.refclassid = 'pg_class'::regclass)
SELECT c.oid::regclass::text, least($2::timestamptz, $3::timestamptz)
FROM used u JOIN pg_class c ON c.oid = u.relation JOIN pg_roles r ON r.rolname = u.reader
WHERE c.relrowsecurity AND NOT r.rolsuper AND NOT r.rolbypassrls
  AND (c.relforcerowsecurity OR NOT pg_has_role(r.oid, c.relowner, 'USAGE'))
  AND (SELECT bool_or(p.polpermissive AND q.always) AND bool_and(p.polpermissive OR q.always)
       FROM pg_policy p, LATERAL (SELECT pg_get_expr(p.polqual, p.polrelid) = 'true' AS always) q
       WHERE p.polrelid = c.oid AND p.polcmd IN ('*', 'r') AND EXISTS (
           SELECT FROM unnest(p.polroles) g WHERE g = 0 OR pg_has_role(r.oid, g, 'USAGE'))
      ) IS NOT TRUE
LIMIT $4::integer`

// rowSecurity returns a warning if row-level security may hide some of the rule's rows, and an
// error if it leaves none visible. Policies that show some rows may be intended, or show them all.
func (r Rule) rowSecurity(
	ctx context.Context, s *parts.Store, now time.Time,
) (warning string, _ error) {
	table := postgresTable.FindStringSubmatch(r.Query)
	if table == nil {
		return "", nil
	}
	p := reconcilestore.Page{
		Query: filteredTables, After: reconcilestore.Row{Key: table[1]},
		From: time.Unix(0, 0), To: now, Limit: 1,
	}
	filtered, err := s.Reconcile.ReconcileRows(ctx, p)
	if len(filtered) == 0 {
		return "", err
	}
	const fix = "use a role with BYPASSRLS, or give this one a SELECT policy with USING (true)"
	p.Query, p.After = r.Query, reconcilestore.Row{}
	visible, err := s.Reconcile.ReconcileRows(ctx, p)
	if err == nil && len(visible) == 0 {
		err = fmt.Errorf("%s has row-level security, and no row is visible: %s",
			filtered[0].Key, fix)
	}
	return fmt.Sprintf("row-level security may hide rows of %s: %s", filtered[0].Key, fix), err
}
