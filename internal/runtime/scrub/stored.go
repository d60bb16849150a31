package scrub

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// mark ends a stored error that has been cleaned. It is a stored format. Types without personal
// data have no mark, since every release stores the same text for them.
const mark = " [cleaned]"

// Stored returns the text to store for a failure of subject's message or job.
func Stored(ctx context.Context, err error, subject Source) string {
	return Marked(Error(ctx, err, subject), subject)
}

// Marked is Stored for a result of Error.
func Marked(err error, subject Source) string {
	text := Unmarked(eventstore.ErrorText(errors.New(unreservedText(err))))
	if subject.MayBePersonal() && !isConstant(text) && IsComplete(err, subject) {
		return text + mark
	}
	return text
}

// IsComplete reports whether Error could recognise every personal value of subject in err.
func IsComplete(err error, subject Source) bool { return IsSafe(err) || subject.readable() }

// Unmarked returns a stored error as if it had not been cleaned.
func Unmarked(text string) string {
	for strings.HasSuffix(text, mark) {
		text = strings.TrimSuffix(text, mark)
	}
	return text
}

// Shown returns a stored error for an operator. Unless reveal is set, it returns Hidden if the
// error may quote personal data of subject, whose Data is not needed.
func Shown(text string, subject Source, reveal bool) string {
	plain := Unmarked(text)
	if reveal || text == "" || plain != text || !subject.MayBePersonal() || isConstant(text) {
		return plain
	}
	return Hidden
}

var constants sync.Map // of texts

// Constant declares texts that the runtime itself reports. They are stored unchanged, because
// other releases compare them, and always shown. One may precede another, followed by ": ".
func Constant(texts ...string) {
	for _, text := range texts {
		constants.Store(text, nil)
	}
}

func isConstant(text string) bool { return followsConstants(text, "") }

// followsConstants reports whether text consists of constants, and perhaps last at its end.
func followsConstants(text, last string) (ok bool) {
	constants.Range(func(constant, _ any) bool {
		rest, found := strings.CutPrefix(text, constant.(string))
		if after, continues := strings.CutPrefix(rest, ": "); found && continues {
			ok = followsConstants(after, last)
		} else {
			ok = found && rest == ""
		}
		return !ok
	})
	return ok || last != "" && text == last
}

// Safe declares that the text of err contains no values, whatever the payload is. Safe(nil) is nil.
func Safe(err error) error {
	if err == nil {
		return nil
	}
	return &safe{err}
}

type safe struct{ error }

func (e *safe) Unwrap() error { return e.error }

// IsSafe reports whether the text of err consists of constants and a result of Safe.
func IsSafe(err error) bool { return isSafe(err, textOf(err)) }

func isSafe(err error, text string) (ok bool) {
	defer func() { _ = recover() }() // Unwrap of a nil pointer
	if s, ok := errors.AsType[*safe](err); ok {
		return followsConstants(text, s.Error())
	}
	return isConstant(text)
}
