package payload

import (
	"errors"
	"slices"
	"strings"
)

// ErrTooLarge reports that a decoded payload would exceed the memory limit of UnmarshalLimited.
var ErrTooLarge = problem("too large to decode; send fewer list elements or map entries")

// Error describes an invalid payload. It contains no values or map keys, so it is safe to log.
type Error struct {
	// Path locates the member by its JSON names, such as lines[2].sku. Map keys are written as *:
	// labels[*]. It is empty if the error concerns the whole payload.
	Path string
	// Problem describes the member, such as "more than 64 characters".
	Problem string
}

func (e *Error) Error() string {
	if e.Path == "" {
		return "payload: " + e.Problem
	}
	return "payload: " + e.Path + ": " + e.Problem
}

// problem returns an Error without a path; within adds the path as callers return it.
func problem(text string) error { return &Error{Problem: text} }

// pathError collects the steps of a path, innermost first. Joining them at each level would take
// quadratic memory.
type pathError struct {
	problem string
	steps   []string
}

func (e *pathError) Error() string { return asError(e).Error() }

// within prepends a step to the path of err: a member's name, or an index or * in brackets.
func within(step string, err error) error {
	if errors.Is(err, ErrTooLarge) {
		return err
	}
	p, ok := err.(*pathError)
	if !ok {
		e := asError(err)
		p = &pathError{e.Problem, []string{e.Path}}
	}
	p.steps = append(p.steps, step)
	return p
}

// asError converts err to an Error. It hides the text of foreign errors, which may quote a value.
func asError(err error) *Error {
	if p, ok := err.(*pathError); ok {
		var path strings.Builder
		for _, step := range slices.Backward(p.steps) {
			if path.Len() > 0 && step != "" && step[0] != '[' {
				path.WriteByte('.')
			}
			path.WriteString(step)
		}
		return &Error{Path: path.String(), Problem: p.problem}
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Problem: "not valid"}
}
