package outboxsqs

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// apiError is an error response without AWS's message, which can quote the request. After a
// signature mismatch that includes the session token.
type apiError struct {
	operation, code string
	status          int // 0 for an entry of a batch
}

func (e *apiError) Error() string { return e.operation + " failed: " + e.code }

func newAPIError(operation, code string) *apiError {
	code = strings.TrimPrefix(code, "AWS.SimpleQueueService.")
	return &apiError{operation: operation, code: code}
}

// redact replaces an error response with an *apiError. All the clients' errors pass through it.
func redact(err error) error {
	api, isFromAPI := errors.AsType[smithy.APIError](err)
	operation, hasOperation := errors.AsType[*smithy.OperationError](err)
	if !isFromAPI || !hasOperation {
		return err
	}
	e := newAPIError(operation.ServiceID+" "+operation.OperationName, api.ErrorCode())
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) {
		e.status = response.HTTPStatusCode()
	}
	return e
}

func hasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && slices.Contains(codes, e.code)
}

func isMissing(err error) bool {
	return hasCode(err, "NonExistentQueue", "QueueDoesNotExist", "NotFound")
}

func isDenied(err error) bool {
	return hasCode(err, "AccessDenied", "AccessDeniedException", "AuthorizationError")
}

func isRejectedLogin(err error) bool {
	return hasCode(err, "InvalidClientTokenId", "UnrecognizedClientException", "InvalidSecurity",
		"SignatureDoesNotMatch", "InvalidSignatureException", "ExpiredToken",
		"ExpiredTokenException")
}

// blamesMessage reports whether a publish failed because of a message's content.
func blamesMessage(err error) bool {
	return hasCode(err, "InvalidMessageContents", "InvalidParameter", "InvalidParameterValue",
		"ParameterValueInvalid", "BatchRequestTooLong")
}

// refusal reports a configuration that this package does not accept.
type refusal struct{ error }

func refusalf(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// setupError names the subject of err, and marks it as unreachable if a retry may succeed.
func setupError(subject string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("outboxsqs: %s: %w", subject, err)
	if isRejectedLogin(err) {
		return fmt.Errorf("%w: %w", err, broker.ErrCredentials)
	}
	var e *apiError
	if errors.As(err, new(refusal)) || errors.As(err, &e) && !e.isTemporary() {
		return err
	}
	return outbox.Unreachable(err)
}

func (e *apiError) isTemporary() bool {
	return e.status >= 500 || e.status == http.StatusTooManyRequests ||
		strings.Contains(e.code, "Throttl") ||
		hasCode(e, "QueueDeletedRecently", "ConcurrentAccess")
}
