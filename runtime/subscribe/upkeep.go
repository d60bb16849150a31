package subscribe

import (
	"context"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/incoming"
)

// upkeep maintains the inbox and retries its waiting messages while any part is subscribed.
type upkeep struct {
	mu    sync.Mutex
	parts int
	work  context.Context // ends when running retries must be cancelled
	stop  func(drain context.Context)
}

// Maintain runs the inbox's upkeep, retries and replays until ctx is done, and then waits for their
// handlers as Run does. It is for a consumer that has no source, since Run includes this work.
func (s *Subscriber) Maintain(ctx context.Context) { s.maintain(ctx, context.Background()) }

// maintain is Maintain, but also cancels the running handlers when work ends.
func (s *Subscriber) maintain(ctx, work context.Context) {
	end := s.upkeep.begin(ctx, s)
	<-ctx.Done()
	drain, cancel := context.WithTimeout(work, s.config.DrainTimeout)
	defer cancel()
	end(drain)
}

// begin is called when a part starts, and end when it stops. For the last part, end waits for the
// running retries, and cancels them when drain is done.
func (u *upkeep) begin(ctx context.Context, s *Subscriber) (end func(drain context.Context)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.parts++
	if u.parts == 1 {
		u.start(ctx, s)
	}
	return func(drain context.Context) {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.parts--
		if u.parts == 0 {
			u.stop(drain)
		}
	}
}

func (u *upkeep) start(ctx context.Context, s *Subscriber) {
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancel(work)
	u.work = work
	var running sync.WaitGroup
	decoding := incoming.WithSubscriber(ctx, &s.reader)
	running.Go(func() { inbox.Maintain(decoding, s.config.Logger, s.handler) })
	if s.retrier != nil {
		running.Go(func() { s.retrier.Run(decoding) })
	}
	u.stop = func(drain context.Context) {
		defer abort()
		defer context.AfterFunc(drain, abort)()
		cancel()
		running.Wait()
	}
}
