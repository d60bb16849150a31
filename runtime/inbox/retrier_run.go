package inbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/backoff"
)

const (
	// holdPoll bounds the pause between polls. It is random, so that each release gets its turn.
	holdPoll = 500 * time.Millisecond
	// A pause after each failure, which grows with the database's load, keeps many failing keys
	// from slowing the healthy ones.
	minFailurePause, maxFailurePause = 450 * time.Millisecond, 1750 * time.Millisecond
)

// Run retries due messages until ctx is done, and then waits for the running attempts.
func (r *Retrier) Run(ctx context.Context) {
	if r.routed != nil {
		r.routed.run(ctx)
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // by Hold.ID, since an attempt can outlast its lease
	slots := make(chan struct{}, r.config.Concurrency)
	crowd := r.inbox.crowdState()
	third := max(1, cap(slots)/3)
	slowSlots := make(chan struct{}, cap(slots))
	var ahead lookahead
	enter := func(ctx context.Context) bool { return crowd.retries.take(ctx, slots) }
	leave := func() { <-slots }
	if r.config.Replay != nil {
		running.Go(func() { r.runReplays(ctx, newReplayWindow(crowd, third, slots)) })
	}
	for ctx.Err() == nil {
		limit := duePage + cap(slots) + maxLookahead + r.slow.count()
		all, err := r.inbox.listHolds(ctx, limit) // Upkeep reports an outage
		if err == nil && len(all) < limit {
			r.slow.keep(all)
		}
		started := false
		for _, h := range all {
			if _, isBusy := busy.Load(h.ID); isBusy || !h.Due || ctx.Err() != nil {
				continue
			}
			isSlow := r.slow.has(h.ID)
			if isSlow && len(slowSlots) >= max(third, crowd.slotsForRecheck(cap(slots))) {
				crowd.recheck.lacksSlot.Store(true)
				continue
			}
			p := &permit{enter: enter, leave: leave, lookahead: &ahead, hasSlowSlot: isSlow}
			if !p.start(ctx) {
				return
			}
			if isSlow {
				slowSlots <- struct{}{}
			}
			busy.Store(h.ID, true)
			started = true
			running.Go(func() {
				defer func() { busy.Delete(h.ID); p.end() }()
				if isSlow {
					defer func() { <-slowSlots }()
				}
				r.retry(ctx, h, p)
			})
		}
		if len(all) == 0 {
			pause(ctx, UpkeepInterval, r.woken)
		} else if !started {
			pause(ctx, backoff.Jitter(holdPoll), nil)
		}
	}
}

func (r *Retrier) retry(ctx context.Context, h Hold, p *permit) {
	began := time.Now()
	stuck, err := r.inbox.retryHold(ctx, h, r.config, p)
	took := time.Since(began)
	var failed *HandlerError
	if stuck != nil && errors.As(stuck.Err, &failed) {
		took -= failed.waited // a wait for a connection does not make a key slow
	}
	// After a short turn without a failure, the hold has ended or another process has taken it.
	if stuck != nil || took >= turnLength {
		r.slow.set(h.ID, stuck != nil && took > minPatience)
	}
	if err != nil && ctx.Err() == nil {
		r.config.Logger.WarnContext(ctx, "retrying waiting messages failed",
			"consumer", h.Consumer, "error", err)
		pause(ctx, UpkeepInterval, nil)
	} else if stuck != nil {
		pause(ctx, min(max(35*time.Since(began), minFailurePause), maxFailurePause), nil)
	}
}

// runReplays starts the requested replays of each key until ctx is done, and waits for them.
func (r *Retrier) runReplays(ctx context.Context, window *replayWindow) {
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // by Hold.ID
	var ahead lookahead
	start := func(d DeadMessage) {
		id := r.inbox.holdOf(&d.Message).ID
		p := &permit{enter: window.enter, leave: window.leave, lookahead: &ahead}
		if _, isBusy := busy.Load(id); isBusy || !p.start(ctx) {
			return
		}
		busy.Store(id, true)
		running.Go(func() {
			defer busy.Delete(id)
			defer p.end()
			r.replay(ctx, d, window, p)
		})
	}
	for search := new(replaySearch); ctx.Err() == nil; pause(ctx, UpkeepInterval, nil) {
		_ = r.inbox.findReplays(ctx, search, start) // Upkeep reports an outage
	}
}

// replay runs the replays of a key.
func (r *Retrier) replay(ctx context.Context, first DeadMessage, window *replayWindow, p *permit) {
	config := r.config
	config.Replay = window.observe(config.Replay)
	err := r.inbox.replayKey(ctx, first, config, p, func() bool {
		p.release()
		return p.acquire(ctx)
	})
	if err != nil && ctx.Err() == nil {
		r.config.Logger.WarnContext(ctx, "replaying dead messages failed; retrying",
			"consumer", first.Consumer, "error", err)
	}
}

// take adds an element to a semaphore. It reports false if ctx ends first.
func take(ctx context.Context, slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func pause(ctx context.Context, d time.Duration, woken <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-woken:
	case <-time.After(d):
	}
}
