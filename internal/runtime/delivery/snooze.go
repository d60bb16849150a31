package delivery

import (
	"errors"
	"time"
)

// Snooze is the error with which a handler asks for its job or message again after a delay.
type Snooze time.Duration

func (s Snooze) Error() string { return "the handler snoozed for " + time.Duration(s).String() }

// minSnooze keeps a message that always snoozes from being delivered in a busy loop.
const minSnooze = 100 * time.Millisecond

// SnoozeOf returns the delay for which a consumer's error asks, or 0 if the error is no Snooze.
func SnoozeOf(err error) time.Duration {
	s, ok := errors.AsType[Snooze](err)
	if !ok {
		return 0
	}
	return max(minSnooze, time.Duration(s))
}

// IsSnooze reports whether err is or wraps a Snooze.
func IsSnooze(err error) bool { return SnoozeOf(err) > 0 }
