package outboxredis

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// subscriber passes the entries of all of a consumer's streams to its inbox.
type subscriber struct {
	*subscribe.Subscriber
	readers []*reader
	joined  broker.Signal
}

// byTopic tells package subscribe that keys are ordered only within a stream. It is never fetched
// from, because each stream has a source of its own.
type byTopic struct{ subscribe.Source }

func (byTopic) OrdersByTopic() bool { return true }

// Subscriber implements transport.Transport.
func (t *Transport) Subscriber(
	_ context.Context, topology transport.Topology, c transport.Consumer, config subscribe.Config,
) (transport.Subscriber, error) {
	topics, group := c.AllTopics(), topology.Group(c)
	if config.MaxHeldBytes >= 0 { // each stream keeps this many bytes in memory
		limit := cmp.Or(config.MaxHeldBytes, broker.DefaultMaxHeldBytes)
		config.MaxHeldBytes = max(1, limit/max(1, len(topics)))
	}
	core, err := subscribe.New(byTopic{}, c.Handler, config)
	if err = cmp.Or(t.env.Err(), err); err != nil {
		return nil, err
	}

	s := &subscriber{Subscriber: core}
	var joined atomic.Int64
	for _, topic := range topics {
		s.readers = append(s.readers, &reader{
			subject: subject{topic, group}, server: t.server, core: core,
			lease: t.config.Lease, token: rand.Text(),
			log: cmp.Or(config.Logger, slog.Default()).With("topic", topic, "group", group),
			reportJoined: sync.OnceFunc(func() {
				if joined.Add(1) == int64(len(topics)) {
					s.joined.Fire()
				}
			}),
		})
	}
	return s, nil
}

// Run continues through outages. It fails only if the inbox reports outbox.ErrUnusable.
func (s *subscriber) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup

	// A standby also maintains the inbox, so that the working replica does not skip events that
	// only the standby's release handles.
	running.Go(func() { s.Maintain(ctx) })
	errs := make([]error, len(s.readers))
	for i, r := range s.readers {
		running.Go(func() {
			defer stop()
			errs[i] = r.run(ctx)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

func (s *subscriber) Joined() <-chan struct{} { return s.joined.Done() }

func (s *subscriber) Lag(ctx context.Context) (total int64, _ error) {
	for _, r := range s.readers {
		lag, err := r.measureLag(ctx)
		if err != nil {
			return 0, fmt.Errorf("outboxredis: stream %s: %w", r.stream, markCredentials(err))
		}
		total += lag
	}
	return total, nil
}

// CaughtUp implements broker.Progressing.
func (s *subscriber) CaughtUp() time.Time {
	earliest := time.Now()
	for _, r := range s.readers {
		if at := r.progress.CaughtUp(); at.Before(earliest) {
			earliest = at
		}
	}
	return earliest
}
