package pgxtx

import (
	"context"
	"reflect"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
)

func init() { enclosing.PgxConn = connOf }

// connOf returns the connection of a transaction, or nil if that is unknown. Where it can, it looks
// inside a wrapper instead of calling its Conn method, which would cost a handler a round trip.
func connOf(tx any) any {
	switch tx := tx.(type) {
	case *handle:
		return tx.t.conn
	case *pgx.Conn:
		return tx
	case pgx.Tx:
		if inner, embeds := embeddedTx(tx); embeds {
			return connOf(inner)
		}
		if conn := tx.Conn(); conn != nil {
			return conn
		}
	}
	return nil
}

// embeddedTx returns the transaction that a wrapper embeds, which may be nil.
func embeddedTx(wrapper pgx.Tx) (inner any, embeds bool) {
	v := reflect.Indirect(reflect.ValueOf(wrapper))
	if v.Kind() != reflect.Struct {
		return nil, false
	}
	for n := range v.NumField() {
		f := v.Type().Field(n)
		if f.Anonymous && f.IsExported() && f.Type.Implements(reflect.TypeFor[pgx.Tx]()) {
			return v.Field(n).Interface(), true
		}
	}
	return nil, false
}

// Queue adds the statement of an enqueue to a caller's batch. If ctx has a transaction that does
// not commit first, the batch fails unless it is sent in that one, or in one of TransactSeparately.
func Queue(ctx context.Context, batch *pgx.Batch, statement string, args []any) {
	if enclosing.MayRefuse(ctx) {
		args = append([]any{sameTransaction{ctx}}, args...)
	}
	batch.Queue(statement, args...)
}

// sameTransaction is a pgx.QueryRewriter that changes nothing. A rewriter learns a batch's
// connection before pgx sends any statement.
type sameTransaction struct{ queuedWith context.Context }

func (s sameTransaction) RewriteQuery(
	_ context.Context, conn *pgx.Conn, sql string, args []any,
) (string, []any, error) {
	return sql, args, enclosing.CheckEnqueue(s.queuedWith, conn)
}
