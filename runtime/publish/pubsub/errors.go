package outboxpubsub

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// apiError is a failed request.
type apiError struct {
	operation   string
	code        codes.Code
	detail      string // empty, or a colon and a message that is safe to log
	awaitsToken bool   // the client could not get a token, but may get one later
}

func (e *apiError) Error() string { return e.operation + " failed: " + e.code.String() + e.detail }

// redact replaces a client's error with an *apiError. It drops a message that can quote a token or
// an event. For a publish, it keeps only those about the connection, a quota or a permission.
func redact(operation string, err error) error {
	if err == nil {
		return nil
	}
	s, ok := status.FromError(err)
	if !ok {
		s = status.FromContextError(err)
	}
	e := &apiError{operation: operation, code: s.Code()}
	switch {
	case strings.Contains(s.Message(), "per-RPC creds failed"): // grpc-go has sent no request
		e.detail = ": the client could not get a token"
		e.awaitsToken = !refusedGrant.MatchString(s.Message())
	case e.code == codes.Unauthenticated:
	case operation != "Publish",
		hasCode(e, codes.Unavailable, codes.ResourceExhausted, codes.PermissionDenied):
		e.detail = ": " + s.Message()
	}
	return e
}

// refusedGrant matches the errors with which an OAuth server rejects the credentials themselves.
var refusedGrant = regexp.MustCompile(`invalid_(grant|client|scope)|unauthorized_client`)

func hasCode(err error, wanted ...codes.Code) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && slices.Contains(wanted, e.code)
}

func isMissing(err error) bool { return hasCode(err, codes.NotFound) }
func isDenied(err error) bool  { return hasCode(err, codes.PermissionDenied) }

// isTemporary reports whether the same request may succeed later without a change of settings.
func isTemporary(err error) bool {
	if e, ok := errors.AsType[*apiError](err); ok && e.awaitsToken {
		return true
	}
	return hasCode(err, codes.Unavailable, codes.ResourceExhausted, codes.DeadlineExceeded,
		codes.Canceled, codes.Aborted, codes.Internal, codes.Unknown)
}

// setupError names the subject of err, and marks an outage or rejected credentials.
func setupError(subject string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("outboxpubsub: %s: %w", subject, err)
	if hasCode(err, codes.Unauthenticated) {
		err = fmt.Errorf("%w: %w", err, broker.ErrCredentials)
	}
	if isTemporary(err) {
		return outbox.Unreachable(err)
	}
	return err
}
