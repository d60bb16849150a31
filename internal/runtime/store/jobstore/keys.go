package jobstore

import "context"

// Key identifies the jobs that run in order.
type Key struct{ Queue, Key string }

// LockKeys implements Statements for an engine that orders a key's jobs without a lock.
func (Base) LockKeys(context.Context, []Key) error { return nil }

// PruneKeyLocks implements DB for such an engine.
func (Base) PruneKeyLocks(context.Context) error { return nil }
