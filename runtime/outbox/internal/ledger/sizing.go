package ledger

import "github.com/outboxgen/outboxgen/internal/runtime/sizing"

// Sizing makes a relay's reads smaller after failures.
type Sizing struct {
	sizing.Sizing
	requests int // number of requests, which selects the shards whose turn it is
}

// Ended notes the result of a request.
func (z *Sizing) Ended(err error) {
	z.requests++
	z.Sizing.Ended(err)
}

// Plan reduces a plan: first the events and bytes of each shard, then also the number of shards,
// which take turns.
func (z *Sizing) Plan(p Plan) Plan {
	if z.Halvings() == 0 {
		return p
	}
	p.Bytes = z.Share(p.Bytes)
	largest := 0
	for i := range p.Reads {
		largest = max(largest, p.Reads[i].Limit)
		p.Reads[i].Limit = z.Share(p.Reads[i].Limit)
		p.Due[i].Limit = z.Share(p.Due[i].Limit)
	}
	halvings := 0
	for largest>>halvings > 1 {
		halvings++
	}
	if over := z.Halvings() - halvings; over > 0 {
		from, to := z.turn(len(p.shards), len(p.shards)>>over)
		p.shards, p.Reads, p.Due = p.shards[from:to], p.Reads[from:to], p.Due[from:to]
	}
	return p
}

// Resumption reduces a read of keys, which take turns.
func (z *Sizing) Resumption(r Resumption) Resumption {
	if z.Halvings() == 0 || len(r.Keys) == 0 {
		return r
	}
	from, to := z.turn(len(r.Keys), z.Share(len(r.Keys)))
	r.lanes, r.Keys = r.lanes[from:to], r.Keys[from:to]
	r.Bytes = z.Share(r.Bytes)
	for i := range r.Keys {
		r.Keys[i].Limit = z.Share(r.Keys[i].Limit)
	}
	return r
}

// turn selects at least one and up to n of total items, others with each request, so that all get
// their turn.
func (z *Sizing) turn(total, n int) (from, to int) {
	n = max(1, n)
	from = z.requests * n % total
	return from, min(from+n, total)
}
