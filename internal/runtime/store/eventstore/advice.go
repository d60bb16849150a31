package eventstore

import (
	"errors"
	"strings"
)

// This file has the errors that recommend the migrate command. The code that gives such advice
// does not know which of a service's stores it concerns, so [DirectAdvice] adds the store later.

// MigrateAdvice is an error whose text continues with "; run migrate", and then with Rest.
type MigrateAdvice struct {
	Err  error
	Rest string
}

func (e MigrateAdvice) Error() string { return e.text("run migrate") }
func (e MigrateAdvice) Unwrap() error { return e.Err }

func (e MigrateAdvice) text(command string) string {
	return e.Err.Error() + "; " + command + e.Rest
}

// ManualAdvice is an error about migrations that gives its own remedy, because migrate would not
// help.
type ManualAdvice struct{ Err error }

func (e ManualAdvice) Error() string { return e.Err.Error() }
func (e ManualAdvice) Unwrap() error { return e.Err }

// DirectAdvice returns the text of err. If err wraps a Migrate, the command gains a flag, such as
// "--store north".
func DirectAdvice(err error, flag string) string {
	e, ok := errors.AsType[MigrateAdvice](err)
	if !ok {
		return err.Error()
	}
	return strings.Replace(err.Error(), e.Error(), e.text("run migrate "+flag), 1)
}
