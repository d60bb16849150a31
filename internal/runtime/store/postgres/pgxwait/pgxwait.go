// Package pgxwait sends the statements of a replication.Barrier on a connection of pgx.
//
// PostgreSQL reports a cancelled wait for the standby only by a warning, and pgx gives warnings
// only to a handler that the pool's owner configures. This package therefore reads the server's
// messages itself.
package pgxwait

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

var errCancelled = errors.New("the server has cancelled the wait")

// Result has the last value that statements returned, and the number of the last one's rows.
type Result struct {
	Value string
	Rows  int64
}

// Run sends statements in one round trip.
func Run(ctx context.Context, conn *pgconn.PgConn, statements string) (r Result, _ error) {
	conn.Frontend().Send(&pgproto3.Query{String: statements})
	if err := conn.Frontend().Flush(); err != nil {
		abandon(ctx, conn)
		return Result{}, err
	}

	var failure error
	for {
		message, err := conn.ReceiveMessage(ctx)
		if err != nil {
			abandon(ctx, conn)
			return Result{}, err
		}
		switch m := message.(type) {
		case *pgproto3.DataRow:
			if len(m.Values) > 0 {
				r.Value = string(m.Values[0])
			}
		case *pgproto3.CommandComplete:
			r.Rows = pgconn.NewCommandTag(string(m.CommandTag)).RowsAffected()
		case *pgproto3.ErrorResponse:
			failure = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.NoticeResponse:
			// The warning has no code of its own, and its text may be translated.
			if m.Routine == "SyncRepWaitForLSN" {
				failure = errCancelled
			}
		case *pgproto3.ReadyForQuery:
			if m.TxStatus != 'I' { // a failure has left the transaction open
				_ = conn.Close(ctx)
			}
			return r, failure
		}
	}
}

// abandon closes a connection whose answer is outstanding. It first cancels the statement, because
// a session that waits for the standby does not notice that its client has gone.
func abandon(ctx context.Context, conn *pgconn.PgConn) {
	if conn.IsClosed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = conn.CancelRequest(ctx) // a server that does not answer has no session to end
	_ = conn.Close(ctx)
}
