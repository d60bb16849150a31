package goexit

import (
	"fmt"
	"runtime"
)

// PanicError records a panic in a handler. Value may hold personal data, so the message gives only
// its type, unless it is a Go runtime error.
type PanicError struct {
	Value any
	Stack string // as debug.Stack returns it, without the functions' arguments
}

func (e *PanicError) Error() string {
	if err, ok := e.Value.(runtime.Error); ok {
		return "panic: " + err.Error()
	}
	return fmt.Sprintf("panic with a %T", e.Value)
}

// Unwrap returns Value if it is an error, and nil otherwise.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}
