package connbudget

import (
	"context"
	"strings"
)

// AllowedOnPostgres is an expression for the connections that a server allows ordinary roles.
const AllowedOnPostgres = `pg_catalog.current_setting('max_connections')::int
	- pg_catalog.current_setting('superuser_reserved_connections')::int
	- COALESCE(pg_catalog.current_setting('reserved_connections', true)::int, 0)`

// Limits has the limit of each Scope. A role or database without a limit has that of its server.
type Limits [scopes]struct {
	Holder  string // the name of the role or database
	Allowed int
}

// A superuser is exempt from the limits of roles and databases.
const limitsOnPostgres = `SELECT s.allowed,
	r.rolname::text, CASE WHEN r.rolsuper OR r.rolconnlimit < 0
		THEN s.allowed ELSE r.rolconnlimit END,
	d.datname::text, CASE WHEN r.rolsuper OR d.datconnlimit < 0
		THEN s.allowed ELSE d.datconnlimit END
	FROM (SELECT ` + AllowedOnPostgres + ` AS allowed) s,
		pg_catalog.pg_roles r, pg_catalog.pg_database d
	WHERE r.rolname = session_user AND d.datname = pg_catalog.current_database()`

// The session's value of max_user_connections is the account's own limit, if it has one.
const limitsOnMySQL = `SELECT @@max_connections,
	CURRENT_USER(), IF(@@max_user_connections > 0, @@max_user_connections, @@max_connections),
	'', @@max_connections`

// Limits returns the numbers of connections that the store's server allows. They are 0 if the store
// has no known server.
func (s *Pools) Limits(ctx context.Context) (l Limits, err error) {
	dest := []any{
		&l[OfServer].Allowed, &l[OfRole].Holder, &l[OfRole].Allowed,
		&l[OfDatabase].Holder, &l[OfDatabase].Allowed,
	}
	if p := s.Postgres(); p != nil {
		member := s.Member()
		w := p.Watch(member)
		member.Join(w, true)
		defer member.Leave()
		err = w.Query(ctx, "", limitsOnPostgres, nil, dest)
	} else if all := s.all(); s.Server != "" && len(all) > 0 {
		err = all[0].pool.(*sqlPool).db.QueryRowContext(ctx, limitsOnMySQL).Scan(dest...)
	}
	return l, err
}

// noteMySQLRefusal recognises errors by their text, so that the runtime needs no driver.
func (m *Member) noteMySQLRefusal(err error) {
	switch text := err.Error(); {
	case strings.Contains(text, "Error 1040"):
		m.Refused(OfServer)
	case strings.Contains(text, "max_user_connections"):
		m.Refused(OfRole)
	}
}
