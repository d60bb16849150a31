// Package sqlconn adds what database/sql lacks: hooks on the connection of any driver, and the
// means to leave connections that have stopped answering.
package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
)

// Wrap returns a connection that calls checkReuse before the pool uses it again, and closed after
// Close.
func Wrap(c driver.Conn, checkReuse func(context.Context) error, closed func()) driver.Conn {
	_, validates := c.(driver.Validator)
	return Offer(New(c, checkReuse, closed), true, validates)
}

// New is like Wrap, for a caller that embeds the result and then calls Offer.
func New(c driver.Conn, checkReuse func(context.Context) error, closed func()) *Conn {
	return &Conn{c, checkReuse, closed}
}

// methods are those of Conn whose mere presence does not change what database/sql does.
type methods interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
}

// limited hides a connection's other methods.
type limited struct{ methods }

func (l limited) Raw() driver.Conn { return l.methods }

// Offer returns c with or without the methods ResetSession and IsValid. If a connection has both,
// database/sql keeps it after a cancelled transaction, and relies on them to find that it is dead.
func Offer(c interface {
	methods
	driver.SessionResetter
	driver.Validator
}, resets, validates bool) driver.Conn {
	switch {
	case resets && validates:
		return c
	case resets:
		return struct {
			limited
			driver.SessionResetter
		}{limited{c}, c}
	case validates:
		return struct {
			limited
			driver.Validator
		}{limited{c}, c}
	}
	return limited{c}
}

// Conn passes on the optional interfaces of database/sql, and otherwise does what that package does
// without them.
type Conn struct {
	driver.Conn
	checkReuse func(context.Context) error
	closed     func()
}

// Raw returns the inner connection.
func (w *Conn) Raw() driver.Conn { return w.Conn }

func (w *Conn) Close() error {
	defer w.closed()
	return w.Conn.Close()
}

func (w *Conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	if c, ok := w.Conn.(driver.ConnBeginTx); ok {
		return c.BeginTx(ctx, o)
	}
	return nil, errors.New("outbox: the driver does not implement driver.ConnBeginTx")
}

func (w *Conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if c, ok := w.Conn.(driver.ConnPrepareContext); ok {
		return c.PrepareContext(ctx, query)
	}
	return w.Prepare(query)
}

func (w *Conn) ExecContext(
	ctx context.Context, query string, args []driver.NamedValue,
) (driver.Result, error) {
	if c, ok := w.Conn.(driver.ExecerContext); ok {
		return c.ExecContext(ctx, query, args)
	}
	return nil, driver.ErrSkip
}

func (w *Conn) QueryContext(
	ctx context.Context, query string, args []driver.NamedValue,
) (driver.Rows, error) {
	if c, ok := w.Conn.(driver.QueryerContext); ok {
		return c.QueryContext(ctx, query, args)
	}
	return nil, driver.ErrSkip
}

func (w *Conn) CheckNamedValue(v *driver.NamedValue) error {
	if c, ok := w.Conn.(driver.NamedValueChecker); ok {
		return c.CheckNamedValue(v)
	}
	return driver.ErrSkip
}

func (w *Conn) Ping(ctx context.Context) error {
	if c, ok := w.Conn.(driver.Pinger); ok {
		return c.Ping(ctx)
	}
	return nil
}

func (w *Conn) ResetSession(ctx context.Context) error {
	if err := w.checkReuse(ctx); err != nil {
		return err
	}
	if c, ok := w.Conn.(driver.SessionResetter); ok {
		return c.ResetSession(ctx)
	}
	return nil
}

func (w *Conn) IsValid() bool {
	c, ok := w.Conn.(driver.Validator)
	return !ok || c.IsValid()
}
