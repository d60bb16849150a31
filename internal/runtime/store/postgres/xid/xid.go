// Package xid computes an outbox's watermark from transaction snapshots, such as those of
// PostgreSQL's pg_current_snapshot. Generated stores use it.
//
// Events become visible in commit order, not seq order, so reading only past the last seq would
// miss late commits. A Mark (S, N) guarantees that every event up to S belongs to a transaction
// below N. Once a Snapshot shows that all those transactions have ended, every event up to S is
// visible or was rolled back.
//
// The watermark advances past a few long transactions and tracks them. When one ends, the relay
// rereads from the earlier watermark.
//
// A snapshot's Xmax cannot serve as N: it is one past the highest finished transaction, and later
// ones may already have enqueued events. A Mark therefore takes its own transaction id.
package xid

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// Snapshot describes the transactions visible to a statement. Those in InProgress, or at or above
// Xmax, had not ended.
type Snapshot struct {
	Xmax       uint64
	InProgress []uint64 // ascending, each below Xmax
}

// Mark is an upper bound: an event whose seq is at most Seq was enqueued by a transaction below
// Xid.
type Mark struct {
	Seq int64
	Xid uint64
}

// Source queries a database.
type Source interface {
	// Mark returns a bound on every event enqueued so far, committed or not. It must read the last
	// seq before it takes a transaction id.
	Mark(context.Context) (Mark, error)
	// Snapshot returns which transactions are visible now, including all that an earlier read saw.
	Snapshot(context.Context) (Snapshot, error)
}

const (
	markInterval = 100 * time.Millisecond // between two marks, since each costs a transaction id
	// MaxMarkWait is how long a mark waits for transactions to end before the watermark moves on
	// without them.
	MaxMarkWait = 500 * time.Millisecond
)

// lowWatermark is the state of one relay's watermark. It is immutable.
type lowWatermark struct {
	// Every event up to seq is visible or will never be, except those of transactions in open.
	seq int64
	// The transactions that the watermark no longer waits for, each with the seq after which its
	// events may be.
	open     map[uint64]int64
	mark     Mark // seq moves here next, if pending
	pending  bool
	markedAt time.Time
}

// Watermark implements eventstore.Relay.Watermark for a store whose database can be a Source. It
// sends at most two statements: a Snapshot if the watermark waits for transactions to end, and a
// Mark if events above the watermark were seen. It sends none if the read's status has a complete
// Sample.
func Watermark(
	ctx context.Context, source Source, p eventstore.WatermarkParams,
) (eventstore.WatermarkResult, error) {
	return WatermarkAt(ctx, source, p, time.Now())
}

// WatermarkAt is Watermark at the given time, for simulations.
func WatermarkAt(
	ctx context.Context, source Source, p eventstore.WatermarkParams, now time.Time,
) (eventstore.WatermarkResult, error) {
	w, _ := p.State.(lowWatermark)
	after, late := int64(0), false
	sample, sampled := sampleOf(p.Read)
	if w.watching() {
		if sample.Snapshot == nil {
			snapshot, err := source.Snapshot(ctx)
			if err != nil {
				return eventstore.WatermarkResult{}, err
			}
			sample.Snapshot = &snapshot
		}
		w, after, late = w.observe(*sample.Snapshot, now)
	}
	if sample.Mark != nil && !w.pending {
		w = w.marked(*sample.Mark, now)
	} else if !sampled && w.wantsMark(p.Seen, now) { // otherwise the next read takes the mark
		mark, err := source.Mark(ctx)
		if err != nil {
			return eventstore.WatermarkResult{}, err
		}
		w = w.marked(mark, now)
	}
	return eventstore.WatermarkResult{
		Seq: w.seq, Late: late, LateAfter: after, Watching: w.watching(), State: w,
	}, nil
}

// Sample is the value of eventstore.Status.Watermark: the answers of a Source, taken by a read.
type Sample struct {
	Snapshot *Snapshot // the read's own, or nil if a later statement returned its events
	Mark     *Mark     // set if WantsMark was true
}

func sampleOf(read *eventstore.ReadResult) (s Sample, ok bool) {
	if read != nil && read.Status != nil {
		s, ok = read.Status.Watermark.(Sample)
	}
	return s, ok
}

// WantsMark reports whether a read at the given time should take a Mark.
func WantsMark(p eventstore.WatermarkParams, now time.Time) bool {
	w, _ := p.State.(lowWatermark)
	return w.wantsMark(p.Seen, now)
}

// watching reports whether a snapshot is needed.
func (w lowWatermark) watching() bool { return w.pending || len(w.open) > 0 }

// wantsMark reports whether events above the watermark were seen and a new mark is due.
func (w lowWatermark) wantsMark(seen int64, now time.Time) bool {
	return !w.pending && seen > w.seq && now.Sub(w.markedAt) >= markInterval
}

func (w lowWatermark) marked(m Mark, now time.Time) lowWatermark {
	w.mark, w.pending, w.markedAt = m, true, now
	return w
}

// observe evaluates a snapshot. If transactions that were open have ended, late is true, and their
// events have seqs greater than after.
func (w lowWatermark) observe(s Snapshot, now time.Time) (_ lowWatermark, after int64, late bool) {
	open := maps.Clone(w.open)
	for xid, low := range w.open {
		if s.running(xid) {
			continue
		}
		if !late || low < after {
			after = low
		}
		late = true
		delete(open, xid)
	}
	w.open = open
	return w.advance(s, now), after, late
}

// advance moves the watermark to its mark, if the snapshot allows it. It may change the map w.open.
func (w lowWatermark) advance(s Snapshot, now time.Time) lowWatermark {
	if !w.pending || s.Xmax < w.mark.Xid {
		return w
	}
	var unended []uint64
	for _, xid := range s.InProgress {
		if _, known := w.open[xid]; xid < w.mark.Xid && !known {
			unended = append(unended, xid)
		}
	}
	if len(unended) > 0 && now.Sub(w.markedAt) < MaxMarkWait {
		return w
	}
	for _, xid := range unended {
		if w.open == nil {
			w.open = map[uint64]int64{}
		}
		w.open[xid] = w.seq
	}
	w.seq, w.pending = max(w.seq, w.mark.Seq), false
	return w
}

// running reports whether the transaction had not ended when the snapshot was taken.
func (s Snapshot) running(xid uint64) bool {
	if xid >= s.Xmax {
		return true
	}
	_, found := slices.BinarySearch(s.InProgress, xid)
	return found
}
