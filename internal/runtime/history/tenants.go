package history

// isForeign reports whether a row belongs to another tenant than the search's.
func (s *search) isForeign(typeName string, headers map[string]string) bool {
	tenant := s.tenants.Of(typeName, headers)
	return s.Tenant != "" && tenant != "" && tenant != s.Tenant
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
