package handlertx

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
)

// The classes of failure. Package inbox exports the first two.
var (
	ErrEnded          = errors.New("inbox: the handler ended its transaction")
	ErrConnectionLost = errors.New("the connection to the database was lost")
	ErrConflict       = errors.New("the transaction conflicted with another and was rolled back")
	ErrAborted        = errors.New("the handler ignored a failed statement")
	ErrAbandoned      = errors.New("the handler ignored its context, and was left running")
)

// These errors are kinds of ErrConnectionLost.
var (
	// ErrSilent reports a connection that stopped answering; see package silence.
	ErrSilent = fmt.Errorf("%w, because it stopped answering", ErrConnectionLost)
	// ErrUnreachable is an ErrSilent during which no new connection could be made either.
	ErrUnreachable = fmt.Errorf("%w", ErrSilent)
	// ErrInDoubt reports that the store's own COMMIT may have succeeded. The work is retried, and
	// its inbox record, fence or key then decides.
	ErrInDoubt = fmt.Errorf("%w", ErrConnectionLost)
)

// SQLState returns the code of a PostgreSQL error, or "".
func SQLState(err error) string {
	var server interface{ SQLState() string }
	if errors.As(err, &server) {
		return server.SQLState()
	}
	var bun interface{ Field(byte) string }
	if errors.As(err, &bun) {
		return bun.Field('C')
	}
	return ""
}

// IsCancelled reports whether a context interrupted a statement, which closes the connection.
func IsCancelled(err error) bool {
	const queryCancelled = "57014"
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		SQLState(err) == queryCancelled
}

// IsConflict reports whether err is PostgreSQL's serialisation failure or deadlock.
func IsConflict(err error) bool {
	code := fault.Find(err, fault.PostgreSQL).Code
	return code == "40001" || code == "40P01"
}

// IsDuplicate reports whether err is PostgreSQL's unique violation.
func IsDuplicate(err error) bool { return SQLState(err) == "23505" }

// GuardError classifies PostgreSQL's response to a statement that uses the guard.
func GuardError(err error) error {
	if err == nil {
		return nil
	}
	const noTransaction, aborted, noSuchSavepoint = "25P01", "25P02", "3B001"
	switch SQLState(err) {
	case noTransaction, noSuchSavepoint:
		return ErrEnded
	case aborted:
		return mark(ErrAborted, err)
	}
	return err
}

// CommitError marks the error of a COMMIT with ErrInDoubt, unless it is PostgreSQL's refusal.
// Codes of class 57P end the session instead.
func CommitError(err error) error {
	if err == nil || errors.Is(err, ErrEnded) {
		return err
	}
	if code := SQLState(err); code == "" || strings.HasPrefix(code, "57P") {
		return mark(ErrInDoubt, err)
	}
	return err
}

// DoubtIfEnded returns an error if the context of a successful COMMIT has ended. Some drivers then
// cancel the statement, and PostgreSQL reports success without waiting for its synchronous standby.
// The outcome is as uncertain as after a lost connection.
func DoubtIfEnded(ctx context.Context) error { return CommitError(ctx.Err()) }

// ErrOutboxDenied reports that a store has found out, without trying, that it may not read events.
var ErrOutboxDenied = errors.New("permission denied for table outbox")

// IsDenied reports whether the role lacks a privilege, on PostgreSQL or MySQL.
func IsDenied(err error) bool {
	return err != nil && (SQLState(err) == "42501" || errors.Is(err, ErrOutboxDenied) ||
		strings.Contains(err.Error(), "Error 1142"))
}

// ErrKeyLocked is wrapped by the error of a transaction that gave up waiting for the store's lock
// of an ordering key. The work is not to blame for that, so it uses no attempt.
var ErrKeyLocked = errors.New(
	"outbox: gave up waiting for another transaction that has enqueued work with the same key")
