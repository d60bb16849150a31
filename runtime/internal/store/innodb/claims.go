package innodb

import (
	"context"
	"database/sql"
	"encoding/hex"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/runtime/internal/silence"
)

// claimNames start the generated statements that claim a message. In every release, their first two
// arguments are the consumer and the event's id.
var claimNames = [...]string{"-- name: ClaimEvent ", "-- name: ClaimUnheld "}

// claimStatement is a claim that each connection prepares once, because the server takes about as
// long to parse a claim as to run it.
type claimStatement struct {
	text     atomic.Pointer[string] // nil until the generated store has used the claim
	tried    atomic.Bool
	prepared atomic.Pointer[sql.Stmt] // nil if the claim is sent like any other statement
}

// prepareClaims tries once to prepare each claim that has been used. It needs a connection of the
// pool, so the caller must hold none.
func (s *Server) prepareClaims(ctx context.Context) {
	for i := range s.claims {
		claim := &s.claims[i]
		text := claim.text.Load()
		if text == nil || !claim.tried.CompareAndSwap(false, true) {
			continue
		}
		prepare := func(ctx context.Context) (*sql.Stmt, error) {
			return s.pool.PrepareContext(ctx, *text)
		}
		stmt, err := silence.Take(ctx, s.dropIdle, prepare)
		if err != nil {
			claim.tried.Store(ctx.Err() == nil)
			continue
		}
		claim.prepared.Store(stmt)
		// A store has no Close, and the server limits the number of prepared statements.
		runtime.AddCleanup(s, func(stmt *sql.Stmt) { go stmt.Close() }, stmt)
	}
}

// claimIn returns q's state and the statement if query is a claim in a store's own transaction.
func claimIn(q Querier, query string) (*ownTx, *claimStatement) {
	for i, name := range claimNames {
		if !strings.HasPrefix(query, name) {
			continue
		}
		if own := ownTxOf(q); own != nil && own.server.isInbox(query) {
			return own, &own.server.claims[i]
		}
	}
	return nil, nil
}

// isInbox reports whether a claim writes to this store's inbox, and not to another catalogue's.
func (s *Server) isInbox(claim string) bool {
	return strings.Contains(claim, "INSERT INTO `"+s.prefixed("inbox")+"`")
}

// claim runs a claim, and remembers the row that it inserted.
func (o *ownTx) claim(
	ctx context.Context, c *claimStatement, query string, args []any,
) (sql.Result, error) {
	result, err := c.exec(ctx, o, query, args)
	if err != nil {
		return nil, err
	}
	if rows, _ := result.RowsAffected(); rows == 1 {
		key := args[:2]
		o.claimed.Store(&key)
	}
	return result, nil
}

func (c *claimStatement) exec(
	ctx context.Context, own *ownTx, query string, args []any,
) (sql.Result, error) {
	if c.text.Load() == nil {
		text := withHexIDs(query, args)
		c.text.Store(&text)
	}
	sendAsText := func() (sql.Result, error) {
		query, args := bind(query, args)
		return own.tx.ExecContext(ctx, query, args...)
	}
	stmt := c.prepared.Load()
	if stmt == nil {
		return sendAsText()
	}
	result, failure := own.tx.StmtContext(ctx, stmt).ExecContext(ctx, asParameters(args)...)
	if failure == nil || ctx.Err() != nil ||
		is(failure, duplicateKey, deadlock, recordChanged, lockTimeout, tooManyLocks) {
		return result, failure
	}
	// Servers and proxies refuse prepared statements with many different errors. If the claim
	// works without preparation, the preparation was the cause.
	result, err := sendAsText()
	if err == nil || is(err, duplicateKey) {
		c.prepared.Store(nil)
		go stmt.Close() // it waits for other connections, which may be waiting for this one's locks
	}
	if own.claimed.Load() != nil { // the failure may have rolled the earlier claims back
		return nil, failure
	}
	return result, err
}

// withHexIDs makes a claim take its ids in hex; see maxHexBytes.
func withHexIDs(query string, args []any) string {
	parts := strings.SplitAfter(query, "?")
	for i, arg := range args {
		if _, isID := arg.([]byte); isID {
			parts[i] = strings.TrimSuffix(parts[i], "?") + "UNHEX(?)"
		}
	}
	return strings.Join(parts, "")
}

// asParameters converts the arguments of a claim for the text of withHexIDs.
func asParameters(args []any) []any {
	converted := make([]any, len(args))
	for i, arg := range args {
		switch v := arg.(type) {
		case []byte:
			arg = hex.AppendEncode(nil, v)
		case string:
			arg = []byte(v)
		}
		converted[i] = arg
	}
	return converted
}
