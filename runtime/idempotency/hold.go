package idempotency

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// The key of a request with "finish" must last for its ttl after the job is done, which can be at
// any time. The key is therefore held: holdOffset is added to its expiry, so that every release
// treats it as live, and its endpoint column also names the job. When the original expiry passes, a
// sweep or a retry reviews the job and sets the real expiry. Job runners take no part.
const (
	holdOffset  = 200 * 365 * 24 * time.Hour
	holdFormat  = "%q job=%s ttl=%d surplus=%d" // stored
	reviewChunk = 2 * sweepEvery
)

// hold links a key to its job.
type hold struct {
	job     uuid.UUID
	ttl     time.Duration
	surplus time.Duration // by which the job's retention exceeds ttl
}

func (h hold) format(endpoint string) string {
	return fmt.Sprintf(holdFormat, endpoint, h.job, h.ttl, h.surplus)
}

func parseHold(text string) (h hold, err error) {
	var endpoint, job string
	if _, err = fmt.Sscanf(text, holdFormat, &endpoint, &job, &h.ttl, &h.surplus); err == nil {
		h.job, err = uuid.Parse(job)
	}
	return h, err
}

// expiry returns the new expiry of a key that is due for review.
func (h hold) expiry(job jobstore.Job, now time.Time) time.Time {
	switch job.State {
	case "": // the job was deleted, or the request ended with a stored error
		return now
	case jobstore.Done:
		return job.AvailableAt.Add(-h.surplus)
	}
	return now.Add(h.ttl).Add(holdOffset)
}

// review updates the held keys that are due, and returns them.
func review(
	ctx context.Context, s *parts.Store, keys []keystore.KeyExpiry, now time.Time,
) ([]keystore.KeyExpiry, error) {
	var due []keystore.KeyExpiry
	var holds []hold
	var ids []uuid.UUID
	for _, k := range keys {
		left := k.At.Sub(now)
		h, err := parseHold(k.Endpoint)
		if err == nil && left > holdOffset/2 && left <= holdOffset {
			due, holds, ids = append(due, k), append(holds, h), append(ids, h.job)
		}
	}
	if len(due) == 0 {
		return nil, nil
	}
	found, err := s.Jobs.Get(ctx, ids, false)
	if err != nil {
		return nil, err
	}
	byID := map[uuid.UUID]jobstore.Job{}
	for _, job := range found {
		byID[job.ID] = job
	}
	for i, h := range holds {
		due[i].Next = h.expiry(byID[h.job], now)
	}
	return due, s.Keys.SetKeyExpiries(ctx, due)
}

// reviewDue reviews one chunk, or all, of the held keys that became due within the given time. It
// reports whether more may remain.
func reviewDue(
	ctx context.Context, s *parts.Store, within time.Duration, all bool,
) (more bool, _ error) {
	if s.Jobs == nil {
		return false, nil
	}
	now, err := s.Jobs.Now(ctx)
	for again := true; again && err == nil; again = all && more {
		var keys []keystore.KeyExpiry
		due := now.Add(holdOffset)
		keys, err = s.Keys.ListKeyExpiries(ctx, due.Add(-within), due, reviewChunk)
		if err == nil {
			keys, err = review(ctx, s, keys, now)
		}
		more = len(keys) == reviewChunk
	}
	return more, err
}

// holdExpired reviews the request's key, and reports whether the answer that the request has read
// may have expired. After an error the key stays live, which is safe.
func (c *call) holdExpired(ctx context.Context, read answer) bool {
	s := c.store
	if s.Jobs == nil || c.hold == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	now, err := s.Jobs.Now(ctx)
	if err != nil {
		return false
	}

	// The answer may have come from the shared id. A copy there must also expire with its key.
	if c.sharedID != nil {
		shared, err := s.Keys.ReadKeyExpiry(ctx, c.sharedID)
		if err == nil {
			_, err = review(ctx, s, shared, now)
		}
		if err != nil {
			return false
		}
	}

	keys, err := s.Keys.ReadKeyExpiry(ctx, c.id)
	if err != nil {
		return false
	}
	if len(keys) == 0 || !keys[0].At.After(now) { // an earlier review has ended the hold
		return true
	}
	// A concurrent request may have reused the expired key, which then names another job.
	h, err := parseHold(keys[0].Endpoint)
	reused := err == nil && h.job.String() != read.job
	keys, err = review(ctx, s, keys, now)
	return reused || err == nil && len(keys) > 0 && !keys[0].Next.After(now)
}

// row returns the endpoint column and the lifetime of the request's key.
func (c *call) row() (endpoint string, ttl time.Duration) {
	if c.keyless {
		return c.Name, 0
	}
	if c.store.Jobs != nil && c.hold != nil && c.TTL < holdOffset/4 {
		return c.hold.format(c.Name), c.TTL + holdOffset
	}
	return c.Name, c.TTL
}
