// Package autoinc computes the watermark of an outbox whose seqs come from AUTO_INCREMENT.
// Generated stores use it.
package autoinc

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Producers and relays of different releases rely on these limits, so they must not change.
const (
	// SlowInsert is the time after which a producer reports its INSERT in outbox_slow.
	SlowInsert = 500 * time.Millisecond
	// markWait is the time after which each seq up to a mark has a row or will be reported.
	markWait = 2 * SlowInsert
)

const (
	// chunk limits the rows that one call examines.
	chunk = 5000
	// maxOpen limits the uncommitted events that every call checks. From 1,000 values, MariaDB
	// turns a list into a subquery.
	maxOpen = 900
)

// Source queries an outbox. Its lists are ascending.
type Source struct {
	// Highest returns the highest committed seq after the given one, or 0.
	Highest func(ctx context.Context, after int64) (int64, error)
	// Committed returns the first committed seqs of a range.
	Committed func(ctx context.Context, after, upTo, limit int64) ([]int64, error)
	// Dirty is like Committed but includes uncommitted rows. It also returns those of seqs that
	// have a row.
	Dirty func(
		ctx context.Context, after, upTo, limit int64, seqs []int64,
	) (inRange, found []int64, err error)
	// DirtyRows lists a range like Dirty, with keys. Without it, the watermark passes at most 900
	// uncommitted events.
	DirtyRows func(ctx context.Context, after, upTo, limit int64) ([]Row, error)
	// Late returns those of seqs that are committed, and the first seqs of the reported slow
	// inserts. Both come from one snapshot, in any order.
	Late func(ctx context.Context, seqs []int64) (committed, slow []int64, err error)
	Now  func() time.Time
}

// watermark is the state of one relay. Its slices are never changed in place.
type watermark struct {
	seq      int64
	open     []int64 // uncommitted events up to seq
	bulk     bulk    // those that did not fit in open
	slow     []int64 // the reports that the relay has acted on
	mark     int64   // a seq that had been issued by markedAt
	markedAt time.Time
}

// Watermark implements eventstore.Relay.Watermark without any view of other sessions.
//
// A dirty read finds uncommitted events, but not a seq whose INSERT has yet to write its row. The
// producer covers that case: either its INSERT ends within SlowInsert, so that the row exists
// markWait after a higher seq was seen, or it commits a report together with the event.
func (s Source) Watermark(
	ctx context.Context, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	w, _ := p.State.(watermark)
	if s.Now().Sub(w.markedAt) >= markWait {
		more, err := s.advance(ctx, &w)
		if err == nil && !more {
			w.mark, err = s.Highest(ctx, w.seq)
			w.mark, w.markedAt = max(w.mark, p.Seen, w.seq), s.Now()
		}
		if err != nil {
			return eventstore.WatermarkResult{}, err
		}
	}
	committed, slow, err := s.Late(ctx, w.open)
	if err != nil {
		return eventstore.WatermarkResult{}, err
	}
	inBulk, err := s.lateInBulk(ctx, &w.bulk, p.Read)
	if err != nil {
		return eventstore.WatermarkResult{}, err
	}
	slices.Sort(committed)
	slices.Sort(slow)
	late := slices.Concat(without(slow, w.slow), committed, inBulk)
	w.open, w.slow = without(w.open, committed), slow
	// A report can appear at any time, so every read must be followed by a call.
	result := eventstore.WatermarkResult{Seq: w.seq, Watching: true, State: w}
	if len(late) > 0 {
		result.Late, result.LateAfter = true, slices.Min(late)-1
	}
	return result, nil
}

// advance moves the watermark towards its mark, and forgets open events that were rolled back. It
// reports whether another call could move it further.
func (s Source) advance(ctx context.Context, w *watermark) (more bool, err error) {
	if w.mark == w.seq && len(w.open) == 0 {
		return false, nil
	}
	upTo := w.mark
	committed, err := s.Committed(ctx, w.seq, upTo, chunk)
	if err != nil {
		return false, err
	}
	if more = len(committed) == chunk; more {
		upTo = committed[chunk-1]
	}
	if len(w.open) > 0 || int64(len(committed)) < upTo-w.seq { // there are gaps
		all, open, err := s.Dirty(ctx, w.seq, upTo, chunk+maxOpen+1, w.open)
		if err != nil {
			return false, err
		}
		if w.open = slices.Concat(open, without(all, committed)); len(w.open) > maxOpen {
			if s.DirtyRows != nil {
				w.open = open
				err := s.passBulk(ctx, w, upTo, committed)
				return w.seq < w.mark && len(w.bulk.rows) < maxBulk, err
			}
			upTo, w.open, more = w.open[maxOpen]-1, w.open[:maxOpen], false
		}
	}
	w.seq = upTo
	return more, nil
}

// without returns the seqs that are not in an ascending list.
func without(seqs, list []int64) []int64 {
	listed := func(seq int64) bool { return contains(list, seq) }
	return slices.DeleteFunc(slices.Clone(seqs), listed)
}

func contains(ascending []int64, seq int64) bool {
	_, found := slices.BinarySearch(ascending, seq)
	return found
}
