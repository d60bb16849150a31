package outboxredis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// maxHeld is the number of unacknowledged entries at which reading pauses.
	maxHeld = 2000
	// ackInterval is the pause in which acknowledgements collect, so that they share a command.
	ackInterval = 5 * time.Millisecond
	// impairedTenure is how long a replica keeps the lease although it cannot reach its database.
	impairedTenure = 30 * time.Second
	// quietRetries is how many failed reads in a row are repeated without a warning.
	quietRetries = 8
)

// session is the time for which a reader has the lease. It continues through outages, because its
// end stops every key until the running handlers have finished. The next session starts again with
// the group's first pending entry.
type session struct {
	*reader
	end context.CancelCauseFunc

	// These belong to Fetch.
	cursor   string // the last entry that this session has received
	position string // the last entry that it has seen the group pass
	isAtEnd  bool   // the last read reached the end of the stream
	failures int    // of reads in a row

	held     atomic.Int64 // entries whose acknowledgement the server has not confirmed
	hasMoved atomic.Bool  // entries have been acknowledged since save.lua last ran
	// isRewound is set once the server has lost entries that the session received. Other entries
	// can get their ids if the server's clock has gone back, so nothing more is acknowledged.
	isRewound atomic.Bool

	mu       sync.Mutex
	handled  []string      // entries to acknowledge
	wakeAcks chan struct{} // has an element if there may be any
}

// runSession handles entries until ctx ends, a request is refused, or another replica should try.
func (r *reader) runSession(ctx context.Context) error {
	// The lease and the acknowledgements outlast ctx, because running handlers finish first.
	draining, stopDraining := context.WithCancel(context.WithoutCancel(ctx))
	defer stopDraining()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s := &session{
		reader: r, end: end, cursor: "0-0", position: "0-0", wakeAcks: make(chan struct{}, 1),
	}

	var background sync.WaitGroup
	background.Go(func() { s.keepLease(draining) })
	background.Go(func() { s.keepAcknowledging(draining) })
	limits := subscribe.Holding{MaxMessages: maxHeld, MaxAge: math.MaxInt64}
	err := r.core.RunHolding(ctx, s, limits)
	stopDraining()
	background.Wait()

	// If a request fails, the next owner waits for the lease or receives duplicates.
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_ = s.acknowledge(closing)
	r.server.run(closing, saveScript, r.subject)
	_, _ = r.setLease(closing, 0)

	return cmp.Or(err, context.Cause(ctx))
}

// endIfRefused ends the session if err shows that repeating a request would not help.
func (s *session) endIfRefused(err error) {
	if hasReply(err, "REWOUND", "NOGROUP") {
		s.isRewound.Store(true)
	}
	if isRefusal(err) || hasReply(err, "TAKEN", "FORGOTTEN", "REWOUND", "NOGROUP") {
		s.end(err)
	}
}

func (s *session) keepLease(ctx context.Context) {
	for began := time.Now(); waits.Sleep(ctx, s.lease/3); {
		isOwner, err := s.setLease(ctx, s.lease)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			s.endIfRefused(err)
		case !isOwner:
			s.end(errors.New("another replica has taken the lease"))
			return
		case s.core.Impaired() && time.Since(began) > impairedTenure:
			// RunHolding offers an entry only twice, to spare other brokers' limits on deliveries.
			s.end(errors.New("the database is unreachable, so another replica may continue"))
		case s.hasMoved.Swap(false):
			s.server.run(ctx, saveScript, s.subject) // after a failure, the next move repeats it
		}
	}
}

func (s *session) keepAcknowledging(ctx context.Context) {
	for waits.Sleep(ctx, ackInterval) {
		select {
		case <-ctx.Done():
		case <-s.wakeAcks:
			if err := s.acknowledge(ctx); err != nil && ctx.Err() == nil {
				s.endIfRefused(err)
				waits.Signal(s.wakeAcks)
				waits.Sleep(ctx, standbyInterval)
			}
		}
	}
}

// acknowledge sends the acknowledgements so far. If that fails, they stay for the next call. Calls
// must not overlap.
func (s *session) acknowledge(ctx context.Context) error {
	s.mu.Lock()
	ids := s.handled // later ones are only appended
	s.mu.Unlock()
	if len(ids) == 0 || s.isRewound.Load() {
		return nil
	}

	_, err := s.server.call(ctx, func(c *client) (int64, error) {
		return c.XAck(ctx, s.stream, s.group, ids...).Result()
	})
	if err != nil {
		return err
	}

	s.held.Add(-int64(len(ids)))
	s.hasMoved.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handled = s.handled[len(ids):]
	return nil
}

// AckWait implements subscribe.Source. The server never redelivers an entry by itself.
func (*session) AckWait() time.Duration { return 0 }

// Fetch implements subscribe.Source for RunHolding, which allows it to deliver a whole batch.
func (s *session) Fetch(ctx context.Context, _ int, deliver func(*subscribe.Delivery)) error {
	reply, err := s.read(ctx)
	if err != nil {
		s.endIfRefused(err)
		s.isAtEnd = false // the lost reply may have had entries
		if s.failures++; s.failures <= quietRetries && waits.Sleep(ctx, standbyInterval) {
			return subscribe.ErrNoAnswer
		}
		return err
	}
	s.failures = 0
	s.cursor = reply[0].(string)
	entries := reply[1].([]any)
	lost := reply[2].(int64)
	s.isAtEnd = reply[3].(int64) == 1
	s.position = reply[4].(string)

	if lost > 0 {
		s.reportLoss(ctx, "another program removed entries that the consumer had not acknowledged",
			"entries", lost)
	}
	s.held.Add(int64(len(entries)))
	for _, entry := range entries {
		deliver(s.deliveryOf(entry.([]any)))
	}
	return nil
}

// read returns the reply of read.lua. At the end of the stream it first waits briefly for an entry,
// with a command that does not move the group, because a script cannot block.
func (s *session) read(ctx context.Context) ([]any, error) {
	if s.isAtEnd {
		args := &redis.XReadArgs{
			Streams: []string{s.stream, s.cursor}, Count: 1, Block: time.Second,
		}
		_, err := s.server.call(ctx, func(c *client) (any, error) {
			return c.XRead(ctx, args).Result()
		})
		if isFailure(err) {
			return nil, err
		}
	}
	held := s.held.Load()
	args := []any{s.token, s.cursor, held, lossTime(), s.position}
	return s.server.run(ctx, readScript, s.subject, args...).Slice()
}

func (s *session) deliveryOf(entry []any) *subscribe.Delivery {
	id, fields, deliveries := entry[0].(string), entry[1].([]any), entry[2].(int64)
	m, err := decode(s.stream, id, fields)
	if err != nil {
		err = fmt.Errorf("entry %s: %w", id, err) // so that an operator can look the entry up
	}
	return &subscribe.Delivery{
		Message: m, Err: err, Topic: s.stream, Receipt: receipt{s, id},
		Attempt: int(min(deliveries, 1<<20)), Published: timeOf(id),
	}
}

// receipt implements subscribe.Receipt. An entry without an answer stays pending, and the next
// session receives it.
type receipt struct {
	session *session
	id      string
}

func (r receipt) Ack(context.Context) error {
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handled = append(s.handled, r.id)
	waits.Signal(s.wakeAcks)
	return nil
}

// Reject acknowledges the entry, which stays in the stream until it is trimmed.
func (r receipt) Reject(ctx context.Context, _ string) error { return r.Ack(ctx) }

func (receipt) Nack(context.Context, time.Duration) error { return nil }
func (receipt) Release(context.Context) error             { return nil }
func (receipt) Extend(context.Context) error              { return nil }
