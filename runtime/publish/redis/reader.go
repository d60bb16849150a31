package outboxredis

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// standbyInterval is how often a standby asks for the lease.
	standbyInterval = 250 * time.Millisecond
	replayAdvice    = "republish them with the producer's command events replay"
	lossAdvice      = ", so events may be lost; " + replayAdvice
)

// reader is one replica's part in a group. It stands by until it gets the group's lease, and then
// runs a session.
type reader struct {
	subject
	server       *server
	core         *subscribe.Subscriber
	lease        time.Duration
	token        string // identifies this reader in the lease
	log          *slog.Logger
	reportJoined func()

	progress broker.Progress
	failure  atomic.Pointer[error] // why the last attempt to join failed, or nil
}

// run returns when ctx ends or the inbox is unusable.
func (r *reader) run(ctx context.Context) error {
	for failures := 0; ctx.Err() == nil; {
		err := r.join(ctx)
		if err == nil {
			failures = 0
			err = r.runSession(ctx)
		} else if ctx.Err() == nil {
			r.failure.Store(&err)
		}
		if errors.Is(err, outbox.ErrUnusable) {
			return err
		}

		pause := 3 * standbyInterval // in which a standby can take over
		if err != nil && ctx.Err() == nil {
			failures++
			pause += waits.Backoff(failures, 100*time.Millisecond, 4*time.Second)
			r.log.WarnContext(ctx, "outboxredis: reading was interrupted", "error", err)
		}
		waits.Sleep(ctx, pause)
	}
	return nil
}

// join checks the user's rights and the group, and waits until this replica has the lease.
func (r *reader) join(ctx context.Context) error {
	if err := r.server.run(ctx, rightsScript, r.subject).Err(); err != nil {
		return err
	}
	if isLost, err := r.server.create(ctx, r.subject, true); err != nil {
		return err
	} else if isLost {
		r.reportLoss(ctx, "the group was missing")
	}

	for ; ; waits.Sleep(ctx, standbyInterval) {
		isOwner, err := r.setLease(ctx, r.lease) // fails once ctx has ended
		if err != nil {
			return err
		}
		r.failure.Store(nil)
		r.reportJoined()
		if isOwner {
			return nil
		}
	}
}

// reportLoss logs a loss that a script has recorded, and asks the service to repeat its check.
func (r *reader) reportLoss(ctx context.Context, cause string, attrs ...any) {
	r.log.ErrorContext(ctx, "outboxredis: "+cause+lossAdvice, attrs...)
	if recheck := env.From(ctx).Recheck; recheck != nil {
		recheck()
	}
}

// setLease takes or renews the lease, or releases it if d is 0. It reports false if another replica
// has the lease.
func (r *reader) setLease(ctx context.Context, d time.Duration) (bool, error) {
	return r.server.run(ctx, leaseScript, r.subject, r.token, d.Milliseconds()).Bool()
}

// measureLag counts the entries that the group has not acknowledged, and notes its progress.
func (r *reader) measureLag(ctx context.Context) (int64, error) {
	if err := r.failure.Load(); err != nil {
		return 0, *err
	}
	began := time.Now()
	state, err := r.server.inspect(ctx, r.stream)
	if err != nil {
		return 0, err
	}
	group, exists := state.Groups[r.group]
	if !exists {
		return 0, errors.New("the group " + r.group + " does not exist")
	}

	acknowledged := state.Newest
	if group.Lag > 0 {
		acknowledged = group.Oldest - 1
	}
	r.progress.Observe(began, acknowledged, state.Newest)
	return group.Lag, nil
}
