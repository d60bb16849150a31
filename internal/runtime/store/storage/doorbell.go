package storage

import "github.com/outboxgen/outboxgen/internal/runtime/doorbell"

// Doorbell wakes readers that wait for events or jobs. Ringing it never blocks, and costs next to
// nothing if no reader waits. Rings may be lost: polling finds the work then. The zero value is
// ready to use, and a Doorbell is safe for concurrent use.
type Doorbell doorbell.Bell

// Ring wakes all readers, which then poll at growing intervals, so it may precede a commit.
// Generated stores wake only the readers of the shards and queues that they wrote.
func (d *Doorbell) Ring() { (*doorbell.Bell)(d).Ring(doorbell.Wakeup{Any: true}) }

// Wait returns a channel that receives a value after a ring; several rings in quick succession may
// yield one value. The caller must call stop when it no longer needs the channel.
func (d *Doorbell) Wait() (rings <-chan struct{}, stop func()) {
	m := doorbell.NewMailbox()
	return m.C, (*doorbell.Bell)(d).Subscribe(m)
}
