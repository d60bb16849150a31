package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// lockKeys keeps the jobs of each key in the order of their commits, on an engine that needs a lock
// for that. It must precede the search for a twin, whose result depends on the key's last job, and
// on whether the lock is left to the commit.
func (c caller) lockKeys(ctx context.Context, drafts ...*draft) error {
	var keys []ordering.Key
	for _, d := range drafts {
		if d.job.Key != "" {
			keys = append(keys,
				ordering.Key{Tenant: d.job.KeyTenant, Topic: d.job.Queue, Text: d.job.Key})
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return c.LockKeys(ctx, keys)
}

const pruneKeyLocksInterval = time.Minute

// pruneKeyLocksLoop deletes unused locks of keys. A relay does so too, but a service that has only
// jobs may run no relay.
func (r *Runner) pruneKeyLocksLoop(ctx context.Context) {
	if !slices.ContainsFunc(r.queues, (*queue).hasKeys) {
		return
	}
	for waits.Sleep(ctx, pruneKeyLocksInterval) {
		pruneCtx, cancel := context.WithTimeout(ctx, pruneKeyLocksInterval)
		r.logError(ctx, r.db.PruneKeyLocks(pruneCtx))
		cancel()
	}
}
