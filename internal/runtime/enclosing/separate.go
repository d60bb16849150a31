package enclosing

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"sync"
)

const separateBegin = "a second transaction would commit on its own, and a retry would repeat " +
	"it; use Atomically on a store with the same pool, or TransactSeparately if the separate " +
	"commit is deliberate"

// SeparateEnqueue is the reason that CheckEnqueue gives.
const SeparateEnqueue = "the call uses another transaction, which would commit on its own, and " +
	"a retry would repeat it; use the transaction of Atomically, or of TransactSeparately if the " +
	"separate commit is deliberate"

// CheckBegin returns an error if ctx has a transaction that is open or has been rolled back. It
// waits for the outcome of one that is ending. A store calls it before it begins any transaction
// for its user, except in TransactSeparately.
func CheckBegin(ctx context.Context) error {
	for s := range scopes(ctx) {
		if raw, encloses := s.tx.state(); raw != nil && encloses() {
			return s.handler.refuse(separateBegin)
		}
	}
	return awaitCommits(ctx)
}

// CheckEnqueue is CheckBegin for an enqueue in tx. It accepts a transaction that may be an open one
// of ctx, or that AllowSeparately has allowed.
func CheckEnqueue(ctx context.Context, tx any) error {
	var inside *Handler
	for s := range scopes(ctx) {
		raw, encloses := s.tx.state()
		if raw == nil {
			continue
		}
		if mayBeSame(raw, tx) {
			return nil
		}
		if inside == nil && encloses() {
			inside = &s.handler
		}
	}
	if !MayRefuse(ctx) {
		return nil
	}

	if _, isAllowed := separate.Load(identityOf(tx)); isAllowed {
		return nil
	}
	if inside != nil {
		return inside.refuse(SeparateEnqueue)
	}
	return awaitCommits(ctx)
}

// awaitCommits waits until the closed transactions of ctx are settled, and returns an error unless
// they have all committed.
func awaitCommits(ctx context.Context) error {
	for s := range scopes(ctx) {
		e := s.tx.outcome()
		for ; e.wait != nil && ctx.Err() == nil; e = s.tx.outcome() {
			await(ctx, e.wait)
		}
		if e.wait != nil {
			return errGaveUp(ctx)
		}
		if e.err != nil {
			return e.err
		}
	}
	return nil
}

// outcome is enter for a call that does not join t. The zero value lets the call commit by itself.
func (t *Tx) outcome() entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.committed, t.Intermittent:
		return entry{}
	case t.settled:
		return entry{err: errEnded}
	}
	return entry{wait: t.nextChange(), isLate: true}
}

// separate holds the identities of the running transactions of TransactSeparately. The context
// cannot carry them, because the function may enqueue with its handler's context.
var separate sync.Map

// AllowSeparately lets tx pass CheckEnqueue with any context, until end is called. The caller must
// call end before it releases the transaction's connection.
func AllowSeparately(tx any) (end func()) {
	identity := identityOf(tx)
	if identity == nil {
		return func() {}
	}
	separate.Store(identity, nil)
	return func() { separate.Delete(identity) }
}

// state returns the driver's transaction while t is open or a joined call is still using it, and
// otherwise nil. The function reports whether the calling goroutine is inside the transaction,
// which a job's other goroutines are not during Lend.
func (t *Tx) state() (raw any, encloses func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lent != nil {
		return t.raw, insideLend
	}

	raw = t.raw
	if raw == nil && !t.settled { // Finish waits for that call, so the call must not wait in turn
		raw = t.inUse
	}
	return raw, func() bool { return true }
}

// refuse returns the error for a separate commit. Tests learn of it even if the handler ignores it.
func (h *Handler) refuse(reason string) error {
	h.tellWatchers(warning{reason, caller()})
	return fmt.Errorf("inside %s: %s", h.describe(), reason)
}

// mayBeSame reports false only if a and b are known to be different transactions.
func mayBeSame(a, b any) bool {
	if reflect.ValueOf(a).Comparable() && a == b {
		return true
	}
	first, second := identityOf(a), identityOf(b)
	return first == second || first == nil || second == nil
}

// PgxConn returns the connection of a pgx.Tx, or nil if that is unknown. Package pgxtx sets it, so
// that this package need not import pgx.
var PgxConn = func(tx any) any { return nil }

// identityOf returns a value that a transaction shares only with its savepoints, or nil.
func identityOf(tx any) any {
	if _, ok := tx.(*sql.Tx); ok {
		return tx
	}
	return PgxConn(tx)
}

// MayRefuse reports whether CheckEnqueue may refuse a transaction, because ctx has one that has not
// committed.
func MayRefuse(ctx context.Context) bool {
	for s := range scopes(ctx) {
		if raw, _ := s.tx.state(); raw != nil || s.tx.outcome() != (entry{}) {
			return true
		}
	}
	return false
}
