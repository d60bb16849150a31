package eventstore

import (
	"context"
	"errors"
	"fmt"
)

// This file distinguishes some of the reasons for which a store refuses its database.

// These errors wrap ErrUnusable, and have its text.
var (
	// ErrImitation reports a server that only imitates PostgreSQL or MySQL.
	ErrImitation error = &reason{ErrUnusable}
	// ErrOtherService reports tables that belong to another service.
	ErrOtherService error = &reason{ErrUnusable}
)

type reason struct{ error }

func (r *reason) Unwrap() error { return r.error }

// RefusedSetting marks a refusal by a database that answers, but needs a change of its
// configuration.
type RefusedSetting struct{ Err error }

func (s RefusedSetting) Error() string { return s.Err.Error() }
func (s RefusedSetting) Unwrap() error { return s.Err }

// CheckServer returns nil, or an error that wraps ErrImitation. The tables need not exist.
func CheckServer(ctx context.Context, o Operator) error {
	if _, err := o.Inspect(ctx, InspectParams{}); errors.Is(err, ErrImitation) {
		return err
	}
	return nil
}

// CheckOwner returns an error that wraps ErrUnusable unless service owns the tables.
func CheckOwner(owner, service string) error {
	if owner == service {
		return nil
	}
	return fmt.Errorf("%w: the tables belong to the service %q, not %q: give each service its "+
		"own database, database.schema or database.prefix; if the service was renamed, UPDATE "+
		"outbox_meta SET service", ErrOtherService, owner, service)
}
