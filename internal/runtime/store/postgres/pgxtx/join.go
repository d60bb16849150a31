package pgxtx

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsession"
)

// route sends the caller's queries with the pending statements, and returns their results. If the
// queries cannot join those statements, route sends only the statements and returns nil. The caller
// then passes the queries to pgx, so that they succeed or fail as in an ordinary transaction.
func (t *tx) route(ctx context.Context, queries ...*pgx.QueuedQuery) (pgx.BatchResults, error) {
	joins := len(queries) > 0
	for _, q := range queries {
		joins = t.inspect(q) && joins
	}
	if !joins || len(t.pending) == 0 || ctx.Err() != nil || t.failure() != nil {
		return nil, t.precede(ctx)
	}
	for _, q := range queries {
		if t.parsed != nil && !t.parsed[q.SQL] {
			t.parsed[q.SQL] = true
			joins = false
		}
	}
	encodable, err := t.checkArguments(ctx, queries)
	if err != nil {
		return nil, err
	}
	if joins && encodable {
		if results, err := t.send(ctx, queries...); results != nil || err != nil {
			return results, err
		}
	}
	return nil, t.precede(ctx)
}

// inspect guards the transaction against q if necessary, and reports whether q means the same in a
// batch as on its own.
func (t *tx) inspect(q *pgx.QueuedQuery) bool {
	plain := pgsession.KeepsTransaction(q.SQL)
	for _, arg := range q.Arguments {
		switch arg.(type) {
		case pgx.NamedArgs, pgx.StrictNamedArgs, sameTransaction:
		case pgx.QueryRewriter, pgx.QueryExecMode, pgx.QueryResultFormats,
			pgx.QueryResultFormatsByOID:
			plain = false
		}
	}
	t.unchecked = t.unchecked || !plain
	t.hasUnplaced = t.hasUnplaced || t.defers && insertsEvents(q.SQL)
	t.saved = t.saved || t.defers && !plain && strings.Contains(strings.ToUpper(q.SQL), "SAVEPOINT")
	if t.sql.Risky(q.SQL, plain) {
		t.distrust(q.SQL)
	}
	t.watchPath(q.SQL)
	return plain && len(q.Arguments) > 0 // Exec prepares only with arguments
}

// checkArguments reports whether pgx is known to encode the arguments of queries. In the modes that
// describe statements, pgx closes the connection if it cannot encode a batch's later statement. The
// check may send the pending statements, and then reports false.
//
// If a parameter's type has changed since describe, an argument that fits only the old type passes
// the check. The transaction is then lost with its connection, and the next one has the new type.
func (t *tx) checkArguments(ctx context.Context, queries []*pgx.QueuedQuery) (bool, error) {
	if !t.pool.describes {
		return true, nil
	}
	var builder pgx.ExtendedQueryBuilder
	mayDescribe := true // once, so that a batch of new statements takes no round trip for each
	for _, q := range queries {
		sql, args := q.SQL, q.Arguments
		if named, ok := args[0].(pgx.QueryRewriter); ok {
			var err error
			if sql, args, err = named.RewriteQuery(ctx, t.conn, sql, args[1:]); err != nil {
				return false, nil
			}
		}
		if t.parameters[sql] == nil && mayDescribe {
			mayDescribe = false
			if err := t.describe(ctx, sql); err != nil {
				return false, err
			}
		}
		known := t.parameters[sql]
		if known == nil || len(t.pending) == 0 {
			return false, nil
		}
		if !fitPlainly(known, args) && builder.Build(t.conn.TypeMap(), known, args) != nil {
			delete(t.parameters, sql) // in case the schema has changed
			return false, nil
		}
	}
	return true, nil
}

// fitPlainly reports whether all args have common types that pgx can always encode for their
// parameters, so that checkArguments need not try it. Trying is costly for a uuid.UUID, which pgx
// encodes only after a failed attempt.
func fitPlainly(statement *pgconn.StatementDescription, args []any) bool {
	return slices.EqualFunc(statement.ParamOIDs, args, func(oid uint32, arg any) bool {
		switch arg.(type) {
		case string:
			return oid == pgtype.TextOID
		case uuid.UUID, pgtype.UUID:
			return oid == pgtype.UUIDOID
		case int64:
			return oid == pgtype.Int8OID
		case time.Time:
			return oid == pgtype.TimestamptzOID
		}
		return false
	})
}

// maxDescriptions limits connState.parameters. It is the default size of pgx's own caches.
const maxDescriptions = 512

// describe asks the server for the types of a statement's parameters, since pgx keeps its own
// descriptions private. It returns only errors that affect the transaction.
func (t *tx) describe(ctx context.Context, sql string) error {
	t.finishInherited()
	// A failure aborts an open transaction, and the pending statements may change the search path.
	if t.begun {
		if err := t.flush(ctx); err != nil {
			return err
		}
	}
	found, err := t.conn.Prepare(ctx, "", sql)
	if err != nil {
		if t.begun || t.conn.IsClosed() {
			return err
		}
		return nil // the statement must fail again after BEGIN, to abort the transaction
	}
	if len(t.parameters) >= maxDescriptions {
		clear(t.parameters)
	}
	t.parameters[sql] = &pgconn.StatementDescription{ParamOIDs: found.ParamOIDs}
	return nil
}
