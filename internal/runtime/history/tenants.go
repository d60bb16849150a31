package history

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// isForeign reports whether a row belongs to another tenant than the search's, and its event has
// not been admitted.
func (s *search) isForeign(id outbox.ID, typeName string, headers map[string]string) bool {
	tenant := s.tenants.Of(typeName, headers)
	return s.Tenant != "" && tenant != "" && tenant != s.Tenant && !s.isAdmitted[id]
}

// admitEvents reads the other rows of some events of other tenants. The row that holds the key may
// be only a consumer's message or copy, which does not have the state of the event itself.
func (s *search) admitEvents(ctx context.Context, events []outbox.ID) {
	var ids []outbox.ID
	for _, event := range events {
		for _, id := range append(s.idsOf(event), s.Identity.EnqueuedID(event)) {
			if !s.isAdmitted[id] {
				s.isAdmitted[id], ids = true, append(ids, id)
			}
		}
	}

	for some := range slices.Chunk(ids, maxEntries) {
		s.readEvents(ctx, storage.Filter{IDs: some}, s.windowStart())
	}
}

// chains finds the rows of other tenants that hold the searched key for all tenants. Such a row has
// a key without a tenant, or else work with such a key waits behind it and passes its failure on.
type chains[Row any] struct {
	holders []foreignHolder[Row]
	// lastShared has the seq of the last waiting row whose key has no tenant.
	lastShared map[lane]int64
}

// lane identifies the rows of a key that wait for each other's failures if their tenants overlap.
// The zero value stands for the events of all topics.
type lane struct{ consumer, topic string }

type foreignHolder[Row any] struct {
	row      Row
	lane     lane
	seq      int64
	isShared bool // its key has no tenant
}

// addHolder records a row of another tenant that holds the key.
func (c *chains[Row]) addHolder(row Row, l lane, seq int64, keyTenant string) {
	c.holders = append(c.holders, foreignHolder[Row]{row, l, seq, keyTenant == ""})
}

// addShared records an unfinished row whose key has no tenant.
func (c *chains[Row]) addShared(l lane, seq int64) {
	if c.lastShared == nil {
		c.lastShared = map[lane]int64{}
	}
	c.lastShared[l] = max(c.lastShared[l], seq)
}

// starts returns the recorded holders for which any tenant's further work would wait.
func (c *chains[Row]) starts() (rows []Row) {
	for _, h := range c.holders {
		if h.isShared || h.seq < c.lastShared[h.lane] {
			rows = append(rows, h.row)
		}
	}
	return rows
}
