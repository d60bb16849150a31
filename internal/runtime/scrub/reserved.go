package scrub

import (
	"errors"
	"strings"
)

var reserved []error

// Reserve declares errors whose text records a state of a message or job, if the stored error
// starts with it. Marked lets no other error start with that text, so a handler's words decide
// nothing. Call Reserve only from an init function.
func Reserve(errs ...error) { reserved = append(reserved, errs...) }

// unreservedText returns the text of err, with a prefix if it only imitates a reserved error.
func unreservedText(err error) string {
	text := textOf(err)
	for _, r := range reserved {
		if strings.HasPrefix(text, r.Error()) && !errors.Is(err, r) && !errors.As(err, new(*safe)) {
			return "within the handler: " + text
		}
	}
	return text
}
