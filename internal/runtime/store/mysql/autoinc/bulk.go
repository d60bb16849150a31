package autoinc

import (
	"cmp"
	"context"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

const (
	// maxBulk limits a relay's memory for uncommitted events to 32 MiB.
	maxBulk = 2 << 20
	// samples is how many of them each call checks, to notice a large commit at once.
	samples = 8
)

// Row is an event in the outbox, committed or not.
type Row struct {
	Seq int64
	Key string
}

// bulk holds uncommitted events that are too many to check after every read. Order depends only on
// those that share a key with the read, so the others are checked periodically.
type bulk struct {
	rows   []hashedRow // sorted by hash; never changed in place
	review time.Time   // when all of them are checked next
}

type hashedRow struct {
	hash uint64
	seq  int64
}

var seed = maphash.MakeSeed()

func byHash(a, b hashedRow) int { return cmp.Compare(a.hash, b.hash) }

// probes returns the seqs to check after a read, or false if there are more than limit.
func (b bulk) probes(read *eventstore.ReadResult, limit int) (seqs []int64, ok bool) {
	if read == nil {
		return nil, false
	}
	for i := range samples {
		seqs = append(seqs, b.rows[i*len(b.rows)/samples].seq)
	}
	seen := map[hashedRow]bool{}
	for i := range read.Items {
		key := hashedRow{hash: maphash.String(seed, read.Items[i].Key)}
		at, _ := slices.BinarySearchFunc(b.rows, key, byHash)
		for ; !seen[key] && at < len(b.rows) && b.rows[at].hash == key.hash; at++ {
			if seqs = append(seqs, b.rows[at].seq); len(seqs) > limit {
				return nil, false
			}
		}
		seen[key] = true
	}
	return seqs, true
}

// passBulk moves the watermark towards upTo, and remembers the events that were not committed.
func (s Source) passBulk(ctx context.Context, w *watermark, upTo int64, committed []int64) error {
	rows, start := slices.Clone(w.bulk.rows), s.Now()
	for w.seq < upTo && len(rows) < maxBulk && s.Now().Sub(start) < markWait {
		page, err := s.DirtyRows(ctx, w.seq, upTo, chunk)
		if err != nil {
			return err
		}
		for _, r := range page {
			if !contains(committed, r.Seq) {
				rows = append(rows, hashedRow{maphash.String(seed, r.Key), r.Seq})
			}
		}
		if w.seq = upTo; len(page) == chunk {
			w.seq = page[chunk-1].Seq
		}
	}
	if len(w.bulk.rows) == 0 {
		w.bulk.review = s.nextReview(start)
	}
	slices.SortFunc(rows, byHash)
	w.bulk.rows = rows
	return nil
}

// nextReview keeps reviews to about a tenth of the relay's time.
func (s Source) nextReview(start time.Time) time.Time {
	return s.Now().Add(max(markWait, 10*s.Now().Sub(start)))
}

// lateInBulk removes committed events from b, and returns their seqs. They include every event that
// was committed before the read and shares a key with it.
func (s Source) lateInBulk(
	ctx context.Context, b *bulk, read *eventstore.ReadResult,
) (late []int64, err error) {
	if len(b.rows) == 0 {
		return nil, nil
	}
	start := s.Now()
	due := !start.Before(b.review)
	if seqs, ok := b.probes(read, maxOpen); ok && !due {
		if committed, _, err := s.Late(ctx, seqs); len(committed) == 0 {
			return nil, err
		}
	}
	committed, err := b.scan(ctx, s.Committed)
	var present []int64
	if err == nil && due { // to forget the events that were rolled back
		present, err = b.scan(ctx, s.dirtySeqs)
		b.review = s.nextReview(start)
	}
	if err != nil {
		return nil, err
	}
	var open []hashedRow
	for _, r := range b.rows {
		if contains(committed, r.seq) {
			late = append(late, r.seq)
		} else if !due || contains(present, r.seq) {
			open = append(open, r)
		}
	}
	b.rows = open
	return late, nil
}

func (s Source) dirtySeqs(ctx context.Context, after, upTo, limit int64) ([]int64, error) {
	seqs, _, err := s.Dirty(ctx, after, upTo, limit, nil)
	return seqs, err
}

// scan returns all the seqs that list finds in b's range.
func (b bulk) scan(
	ctx context.Context, list func(ctx context.Context, after, upTo, limit int64) ([]int64, error),
) (all []int64, _ error) {
	after, upTo := int64(math.MaxInt64), int64(0)
	for _, r := range b.rows {
		after, upTo = min(after, r.seq-1), max(upTo, r.seq)
	}
	for {
		page, err := list(ctx, after, upTo, chunk)
		if all = append(all, page...); err != nil || len(page) < chunk {
			return all, err
		}
		after = page[chunk-1]
	}
}
