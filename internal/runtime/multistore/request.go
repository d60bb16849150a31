package multistore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// lookupLogInterval is the least time between two log lines about ForRequest.
const lookupLogInterval = 10 * time.Second

// ForRequest returns the store of a request. Unless the error wraps ErrUnknown or ErrRetired, the
// client should try again.
func (s *Set) ForRequest(r *http.Request) (*Store, error) {
	ctx := r.Context()
	name, err := s.config.ForRequest(r)
	switch {
	case err == nil:
	case errors.Is(ctx.Err(), context.Canceled): // the client has gone
		return nil, ctx.Err()
	case ctx.Err() == nil && !isPassing(err):
		return nil, ErrUnknown
	default:
		s.noteFailedLookup(ctx, err)
		return nil, stores.ErrUnavailable
	}
	st, err := s.Find(ctx, name, true)
	if errors.Is(err, ErrUnknown) && s.mayBeKnown(ctx, name) { // it may have applied this request
		return nil, stores.ErrUnavailable
	}
	if err == nil {
		st.requestWriteTest()
	}
	return st, err
}

func (s *Set) noteFailedLookup(ctx context.Context, err error) {
	s.lookupFailed.mark()
	if s.lookupLogged.within(lookupLogInterval) {
		return
	}
	s.lookupLogged.mark()
	if call, ok := errors.AsType[*url.Error](err); ok { // the URL may identify the caller
		err = call.Err
	}
	s.config.Logger.ErrorContext(ctx, "stores.Config.ForRequest failed; answering 503",
		"error", err)
}

var (
	passingErrors = []error{
		stores.ErrUnavailable, context.DeadlineExceeded, context.Canceled, io.ErrUnexpectedEOF,
		driver.ErrBadConn, sql.ErrConnDone,
	}
	// passingState matches PostgreSQL's failures of connections, logins, locks and resources.
	passingState = regexp.MustCompile(`^(08|28|40|5)`)
	// passingText matches errors that were not wrapped, and those of MySQL, SQLite and gRPC, whose
	// types the runtime does not import.
	passingText = regexp.MustCompile(`deadline exceeded|i/o timeout|connection (refused|reset)|` +
		`broken pipe|conn closed|(invalid|bad) connection|database is locked|` +
		`Error (1040|1045|1053|1203|1205|1213|1226|3024)[ :]|` +
		`code = (Unavailable|DeadlineExceeded|ResourceExhausted)`)
)

// isPassing reports whether an error of ForRequest says nothing about the caller. Programs also
// return errors to refuse a caller, and those must stay final.
func isPassing(err error) bool {
	if call, ok := errors.AsType[*url.Error](err); ok {
		return call.Op != "parse"
	}
	network, ok := errors.AsType[net.Error](err)
	return ok && network.Timeout() || errors.As(err, new(*net.OpError)) ||
		slices.ContainsFunc(passingErrors, func(e error) bool { return errors.Is(err, e) }) ||
		passingState.MatchString(handlertx.SQLState(err)) || passingText.MatchString(err.Error())
}
