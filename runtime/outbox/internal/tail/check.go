package tail

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

const (
	// A topic is checked after a quarter of the time since its last event, within these limits.
	minCheckInterval, maxCheckInterval = 10 * time.Second, 5 * time.Minute
	// rereadDelay separates the checks of a partition that is unavailable.
	rereadDelay = 250 * time.Millisecond
	// maxUnavailable is how long reads alone can hold a partition. A publish then tries it, because
	// a quota, for example, can delay reads but not writes.
	maxUnavailable = time.Minute
	// deniedPause follows a refusal, because a broker logs each one.
	deniedPause = 5 * time.Minute
)

// checker is the part of a topic that concerns reading back.
type checker struct {
	// doubts counts the reasons for a check, and cleared those from before the latest check.
	doubts, cleared uint64
	running         chan struct{} // closed when the running check ends; nil if there is none
	checkedAt       time.Time     // when the latest check ended

	// unavailable has the outages that the latest check found, by partition.
	unavailable      map[int32]error
	unavailableSince time.Time // zero after a check without one, and after any sign of an outage
	// failure is any other error of the latest check. It holds no event.
	failure      error
	failingSince time.Time
	// Until trustedUntil, the marks count as present without being read.
	trustedUntil time.Time
}

// CheckIfDue starts a check after a reconnection, or if the latest one is old or has failed.
func (t *Topic) CheckIfDue() {
	connection := t.tracker.config.Connection(t.Name)
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	if len(t.shards) == 0 || t.state == lost {
		return
	}

	t.noteConnection(connection)
	interval := min(max(time.Since(t.lastEvent())/4, minCheckInterval), maxCheckInterval)
	if len(t.unavailable) > 0 {
		interval = rereadDelay
	} else if t.failure != nil {
		interval = minCheckInterval
	}
	if t.cleared < t.doubts || time.Since(t.checkedAt) >= interval {
		t.startCheck()
	}
}

func (t *Topic) lastEvent() (at time.Time) {
	for _, s := range t.shards {
		if s.until.After(at) {
			at = s.until
		}
	}
	return at
}

// AwaitCheck returns once the running check, if there is one, has ended.
func (t *Topic) AwaitCheck(ctx context.Context) {
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	if t.running != nil {
		t.await(ctx, t.running)
	}
}

// Failure returns the error of checks that have failed for some time while events were published.
func (t *Topic) Failure(longerThan time.Duration) error {
	t.tracker.mu.Lock()
	defer t.tracker.mu.Unlock()
	if t.ackedAt.After(t.failingSince) && time.Since(t.failingSince) > longerThan {
		return t.failure
	}
	return nil
}

// await releases the tracker's lock while it waits for a check.
func (t *Topic) await(ctx context.Context, check <-chan struct{}) {
	t.tracker.mu.Unlock()
	defer t.tracker.mu.Lock()
	select {
	case <-check:
	case <-ctx.Done():
	}
}

// startCheck returns the running check, and starts one if necessary. The caller holds the lock.
func (t *Topic) startCheck() <-chan struct{} {
	if t.running != nil {
		return t.running
	}
	t.running = make(chan struct{})
	last, era, doubts := t.lastMarks(), t.era, t.doubts
	isTrusted := time.Now().Before(t.trustedUntil)

	t.tracker.checks.Go(func() {
		var results map[checkpoint.Position]error
		if !isTrusted {
			results = t.readBack(t.tracker.ctx, slices.Collect(maps.Values(last)))
		}

		t.tracker.mu.Lock()
		defer t.tracker.mu.Unlock()
		t.noteResults(results)
		t.updateMarks(last, results, era)
		t.cleared, t.checkedAt = doubts, time.Now()
		if t.failure == nil {
			t.heardAt = t.checkedAt
		}
		close(t.running)
		t.running = nil
	})
	return t.running
}

// readBack returns the result for each position. The caller does not hold the lock.
func (t *Topic) readBack(
	ctx context.Context, at []checkpoint.Position,
) map[checkpoint.Position]error {
	ctx, cancel := context.WithTimeout(ctx, t.tracker.config.Timeout)
	defer cancel()
	errs := t.tracker.config.ReadBack(ctx, t.Name, at)
	if len(errs) != len(at) {
		err := fmt.Errorf("the publisher returned %d results for %d positions", len(errs), len(at))
		errs = slices.Repeat([]error{err}, len(at))
	}

	results := make(map[checkpoint.Position]error, len(at))
	for n, err := range errs {
		results[at[n]] = err
	}
	return results
}

// isAccountedFor reports whether a result of reading back leaves nothing to do about a position.
func isAccountedFor(err error) bool {
	return err == nil || errors.Is(err, ErrRemoved) || errors.Is(err, ErrDenied)
}

// noteResults applies what a check has found to the topic as a whole.
func (t *Topic) noteResults(results map[checkpoint.Position]error) {
	var failure error
	clear(t.unavailable)
	if t.unavailableSince.IsZero() {
		t.unavailableSince = time.Now()
	}
	mayHold := time.Since(t.unavailableSince) < maxUnavailable

	for at, err := range results {
		switch {
		case err == nil:
		case errors.Is(err, ErrRemoved):
			t.doubts++ // the mark before it may have been removed too
		case errors.Is(err, ErrLost):
			t.hold()
		case errors.Is(err, ErrReplaced):
			t.isReplaced = true
			t.tracker.config.Wake()
		case errors.Is(err, ErrDenied):
			t.trustedUntil = time.Now().Add(deniedPause)
		case mayHold && t.tracker.config.IsOutage(err):
			if t.unavailable == nil {
				t.unavailable = map[int32]error{}
			}
			t.unavailable[at.Partition] = err
		default:
			failure = err
		}
	}

	if failure == nil && len(t.unavailable) == 0 {
		t.unavailableSince = time.Time{}
	}
	if t.failure == nil {
		t.failingSince = time.Now()
	}
	t.failure = failure
}

// updateMarks moves the confirmed marks to the era in which their check began, where later marks
// can replace them. It drops those of a replaced topic, and of removed messages.
func (t *Topic) updateMarks(
	checked map[series]checkpoint.Position, results map[checkpoint.Position]error, era uint64,
) {
	for _, s := range t.shards {
		before := s.marks
		s.marks = make([]mark, 0, len(before))
		for _, m := range before {
			last, wasChecked := checked[seriesOf(m.Mark)]
			switch err := results[last]; {
			case !wasChecked, m.IsAfter(last):
			case errors.Is(err, ErrReplaced), errors.Is(err, ErrRemoved) && m.Position == last:
				s.isUnsaved = true
				continue
			case isAccountedFor(err):
				m.Era = era
			}
			s.add(m)
		}
	}
}
