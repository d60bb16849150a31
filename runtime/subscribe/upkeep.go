package subscribe

import (
	"context"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// Maintain runs the inbox's upkeep, retries and replays until ctx is done, and then waits for their
// handlers as Run does. It is for a consumer that has no source, since Run includes this work.
func (s *Subscriber) Maintain(ctx context.Context) { s.maintain(ctx, context.Background()) }

// maintain is Maintain, but also cancels the running handlers when work ends.
func (s *Subscriber) maintain(ctx, work context.Context) {
	end := s.beginUpkeep(ctx)
	<-ctx.Done()
	drain, cancel := context.WithTimeout(work, s.config.DrainTimeout)
	defer cancel()
	end(drain, func() {})
}

// beginUpkeep is called when a part starts, and end when the part stops fetching. If it was the
// last part, no further retry starts, and the running ones are cancelled when drain is done. The
// inbox's upkeep continues until those retries have ended, and awaitDeliveries has returned.
func (s *Subscriber) beginUpkeep(
	ctx context.Context,
) (end func(drain context.Context, awaitDeliveries func())) {
	ctx = incoming.WithSubscriber(ctx, &s.reader)
	endUpkeep := s.upkeep.begin(ctx, func(ctx context.Context) {
		var reporting sync.WaitGroup
		defer reporting.Wait()
		reporting.Go(func() { s.reportStoreMessages(ctx) })
		inbox.Maintain(ctx, s.config.Logger, s.handler)
	})
	endRetries := s.retries.begin(ctx, func(ctx context.Context) {
		if s.retrier != nil {
			s.retrier.Run(ctx)
		}
	})
	return func(drain context.Context, awaitDeliveries func()) {
		var retries sync.WaitGroup
		retries.Go(func() { endRetries(drain) })
		awaitDeliveries()
		retries.Wait()
		endUpkeep(drain)
	}
}

// sharedTask is a function that runs once for all parts, while any part needs it.
type sharedTask struct {
	mu    waits.Mutex // held while the task stops
	parts int
	work  context.Context // ends when the handlers that the task has started must be cancelled
	stop  func(drain context.Context)
}

// begin starts run for the first part. For the last part, end cancels run's context and waits for
// it to return.
func (t *sharedTask) begin(
	ctx context.Context, run func(context.Context),
) (end func(drain context.Context)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.parts++
	if t.parts == 1 {
		t.start(ctx, run)
	}
	return func(drain context.Context) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.parts--
		if t.parts == 0 {
			t.stop(drain)
		}
	}
}

func (t *sharedTask) start(ctx context.Context, run func(context.Context)) {
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancel(work)
	t.work = work
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	t.stop = func(drain context.Context) {
		defer abort()
		defer context.AfterFunc(drain, abort)()
		cancel()
		running.Wait()
	}
}
