package waiting

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/internal/dbcall"
)

// firstPageBytes limits the payloads of a key's first page, because its first message may fail
// again. Later pages have up to sizing.ReadBytes.
const firstPageBytes = 256 << 10

// maxPayload returns the largest payload that comes with a list of count messages, so that the
// list has at most maxBytes, or less while lists fail.
func (w *Store) maxPayload(maxBytes, count int) int {
	return max(1, w.lists.Share(maxBytes)/max(1, count))
}

// loadPage returns the first of a key's rows, as many as fit into maxBytes, with their payloads.
// It stops before a row that has been deleted since the list, and so may return none. A key needs
// its slot to load payloads, which limits the pages in memory.
func (w *Store) loadPage(
	ctx context.Context, rows []*DeadMessage, maxBytes int, p *permit,
) ([]*DeadMessage, error) {
	n := sizing.Fit(rows, maxBytes, func(d *DeadMessage) int { return len(d.Payload) + d.Omitted })
	for n < len(rows) && rows[n].RecordID() == rows[n-1].RecordID() {
		n++ // only a version in the same page can pass one that fails
	}
	rows = rows[:n]

	sizes := map[int64]int{}
	for _, d := range rows {
		if d.Omitted > 0 {
			sizes[d.Number] = d.Omitted
		}
	}
	if len(sizes) > 0 && !p.acquireSoon(ctx) {
		return nil, nil
	}
	found, err := w.payloads.Load(ctx, sizes)
	if err != nil {
		return nil, err
	}

	for n, d := range rows {
		if payload, exists := found[d.Number]; exists {
			d.Payload, d.Omitted = payload, 0
		} else if d.Omitted > 0 {
			return rows[:n], nil
		}
	}
	return rows, nil
}

// readPayloads is the statement of the store's loader.
func (w *Store) readPayloads(ctx context.Context, numbers []int64) (map[int64][]byte, error) {
	r, err := dbcall.Do(ctx, w.db.ReadMessagePayloads,
		consumerstore.WaitingMessagesParams{Numbers: numbers})
	return r.Payloads, err
}
