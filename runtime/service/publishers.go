package service

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// publishersDelay is how long the relay waits for the other publishers once it has the first. It
// can publish in batches only if it knows at its start that every publisher accepts them.
const publishersDelay = 3 * time.Second

// publishers collects the publishers of a service's links as they open.
type publishers struct {
	all     []latePublisher
	arrived chan struct{} // receives once for each
}

func newPublishers(links []*link) *publishers {
	p := &publishers{
		all: make([]latePublisher, len(links)), arrived: make(chan struct{}, len(links)),
	}
	for i, l := range links {
		p.all[i].absent = outbox.Unreachable(fmt.Errorf("the service is waiting for %s", l.name))
	}
	return p
}

func (p *publishers) set(link int, publisher outbox.Publisher) {
	p.all[link].opened.Store(&publisher)
	p.arrived <- struct{}{}
}

// await waits until the relay should start. It returns false if ctx ends first.
func (p *publishers) await(ctx context.Context) bool {
	var overdue <-chan time.Time
	for range p.all {
		select {
		case <-p.arrived:
		case <-overdue:
			return true
		case <-ctx.Done():
			return false
		}
		if overdue == nil {
			overdue = time.After(publishersDelay)
		}
	}
	return true
}

// join returns the relay's publisher. t is the service's transport.
func (p *publishers) join(t transport.Transport) outbox.Publisher {
	var all []outbox.Publisher
	for i := range p.all {
		publisher, err := p.all[i].Arrived()
		if err != nil {
			publisher = &p.all[i]
		}
		all = append(all, publisher)
	}

	if r, ok := t.(router); ok {
		return r.Join(all)
	}
	return all[0]
}

// latePublisher stands for a link's publisher until that opens. The router of package outbox looks
// through it, so the publisher keeps its optional interfaces.
type latePublisher struct {
	opened atomic.Pointer[outbox.Publisher]
	absent error
}

// Arrived returns the link's publisher, or else an error that wraps outbox.ErrUnreachable.
func (l *latePublisher) Arrived() (outbox.Publisher, error) {
	if p := l.opened.Load(); p != nil {
		return *p, nil
	}
	return nil, l.absent
}

// Publish implements outbox.Publisher.
func (l *latePublisher) Publish(ctx context.Context, m *outbox.Message) error {
	p, err := l.Arrived()
	if err != nil {
		return err
	}
	return p.Publish(ctx, m)
}
