package adapter

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Insert writes rows in tx by the store's insert function, and then calls [Enqueued].
func Insert[Tx any](
	ctx context.Context, bell *storage.Doorbell, tx Tx, rows []storage.Row,
	insert func(context.Context, Tx, []storage.Row) error,
) (err error) {
	if recorder := enclosing.RecorderFor(ctx, bell); recorder != nil {
		recorder.Write(rows)
		return nil
	}
	if err := enclosing.CheckEnqueue(ctx, tx); err != nil {
		return err
	}
	defer handlertx.UseStorePath(ctx, tx)(&err)
	if err := insert(ctx, tx, rows); err != nil {
		return err
	}
	Enqueued(bell, tx, rows)
	return nil
}

// IsOrdered reports whether an event takes its place in its key when its transaction commits. A
// delayed event that does not hold its key takes its place when it is due.
func IsOrdered(r *storage.Row) bool {
	waitsAside := r.Due.Delayed() && !r.Due.Holds
	if r.Key == "" || waitsAside {
		return false
	}
	policy, _ := storage.ParsePolicy(r.Policy) // Encode has written it
	return !policy.Unordered
}

// Bulk returns how many of the first rows, at least one, PostgreSQL inserts with one statement.
func Bulk(rows []storage.Row) int {
	const mostRows, mostBytes = 5000, 4 << 20
	size := 0
	for n, r := range rows {
		size += len(r.Payload) + len(r.Headers)
		if r.Due.Delayed() || n == mostRows || size > mostBytes {
			return max(n, 1)
		}
	}
	return len(rows)
}

// TimedHeaders returns the headers to insert for a row. If the row may be a correction, the result
// has an empty header, which the query fills with the current time. Consumers use that time to tell
// a correction from its original.
func TimedHeaders(r *storage.Row) []byte {
	const start = `{"` + relayed.EnqueuedHeader + `":""`
	switch {
	case !r.IsIDChosen:
		return r.Headers
	case r.Headers == nil:
		return []byte(start + "}")
	}
	return append([]byte(start+","), r.Headers[1:]...) // Encode writes no empty object
}
