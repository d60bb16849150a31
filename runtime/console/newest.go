package console

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// probeSize is how many rows each step of the search for a list's end reads.
const probeSize = 4 * pageSize

func (v record) position() eventstore.PageEnd { return eventstore.PageEnd{At: v.At, Seq: v.Seq} }

// readNewest is read in reverse order: it returns the last rows before w.after.
func (r *request) readNewest(
	ctx context.Context, l *list, s selection, w window,
) ([]record, error) {
	t := tail{
		end: w.after, want: w.limit,
		byTime: l.Name == "dead" || l.Name == "delayed" || l.Name == "published",
		read: func(after eventstore.PageEnd) ([]record, error) {
			return r.read(ctx, l, s, window{after: after, limit: probeSize})
		},
	}
	return t.find()
}

// tail finds the end of a list. Stores read only forwards, so it searches for the position from
// which to read, in a number of steps that is logarithmic in the list's extent.
type tail struct {
	read   func(after eventstore.PageEnd) ([]record, error)
	end    eventstore.PageEnd // exclusive; zero for none
	want   int
	byTime bool // the list is ordered by time before seq
}

func (t tail) find() ([]record, error) {
	rows, err := t.probe(eventstore.PageEnd{})
	if len(rows) == probeSize && t.byTime {
		span := max(time.Second, rows[probeSize-1].At.Sub(rows[0].At)).Microseconds()
		rows, err = t.skip(rows, span, func(v record, step int64) eventstore.PageEnd {
			return eventstore.PageEnd{
				At: time.UnixMicro(v.At.UnixMicro() + step), Seq: math.MinInt64,
			}
		})
	}
	if err == nil {
		rows, err = t.skip(rows, probeSize, func(v record, step int64) eventstore.PageEnd {
			return eventstore.PageEnd{At: v.At, Seq: v.Seq + step}
		})
	}
	for next := rows; len(next) == probeSize && err == nil; {
		next, err = t.probe(next[probeSize-1].position())
		rows = append(rows[len(rows)-t.want:], next...)
	}
	slices.Reverse(rows)
	return rows[:min(t.want, len(rows))], err
}

// skip moves forwards in growing and then shrinking steps, as long as enough rows remain.
func (t tail) skip(
	rows []record, step int64, ahead func(record, int64) eventstore.PageEnd,
) ([]record, error) {
	for growing := true; len(rows) == probeSize && step > 0; {
		next, err := t.probe(ahead(rows[0], step))
		switch {
		case err != nil:
			return nil, err
		case len(next) < t.want:
			growing, step = false, step/2
		case next[0].Seq == rows[0].Seq: // this store does not page the list by time
			return rows, nil
		case growing:
			rows, step = next, min(4*step, 1<<55)
		default:
			rows = next
		}
	}
	return rows, nil
}

// probe returns the first rows between a position and the end.
func (t tail) probe(after eventstore.PageEnd) ([]record, error) {
	rows, err := t.read(after)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(v record) bool {
		if t.end.At.IsZero() {
			return false
		}
		if t.byTime && !v.At.Equal(t.end.At) {
			return v.At.After(t.end.At)
		}
		return v.Seq >= t.end.Seq
	}), nil
}
