package pgsql

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// Reserve implements jobstore.DB.Reserve. It passes nil to on if the pool is too small to spare a
// connection.
func (d *DB) Reserve(
	ctx context.Context, on func(*Conn) jobstore.Statements,
) (jobstore.Reserved, error) {
	c, err := d.pin(ctx, d.slots.MaxPinned())
	if err != nil && !errors.Is(err, errSmallPool) {
		return jobstore.Reserved{}, err
	}
	unpin := func() {}
	pinned := c != nil
	if pinned { // keep the slot while a failed connection is replaced
		unpin, c.unpin = c.unpin, unpin
	}
	drop := func() {
		if c != nil {
			c.Release()
			c = nil
		}
	}
	run := func(ctx context.Context, f func(jobstore.Statements) error) (err error) {
		if pinned && c == nil {
			if c, err = d.Acquire(ctx); err != nil {
				return err
			}
		}
		if err = f(on(c)); err != nil {
			drop()
		} else if pinned {
			c.endRaw()
		}
		return err
	}
	return jobstore.Reserved{Run: run, Close: func() { drop(); unpin() }}, nil
}
