package handlertx

import "sync/atomic"

// Probe finds the Slots behind a store. It travels in Options, so that it works through generated
// stores and their wrappers. The zero value is ready to use.
type Probe struct{ slots atomic.Value }

// Attach returns options with which a transaction reveals the store's Slots to p.
func (p *Probe) Attach(o Options) Options {
	o.Probe = &p.slots
	return o
}

// Slots returns nil before the first transaction, and for a store that has no Slots.
func (p *Probe) Slots() *Slots {
	slots, _ := p.slots.Load().(*Slots)
	return slots
}

// Reveal answers the Probe of o, if o has one.
func (s *Slots) Reveal(o Options) {
	if o.Probe != nil && o.Probe.Load() != s {
		o.Probe.Store(s)
	}
}
