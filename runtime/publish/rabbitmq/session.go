package outboxrabbitmq

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// session is one subscription on one connection. Its receipts are valid only on its channel.
type session struct {
	conn           *connection
	queue          string
	channel        *amqp.Channel
	deliveries     <-chan amqp.Delivery
	closed         chan *amqp.Error
	unacknowledged atomic.Int64
	answered       atomic.Bool
	received       atomic.Bool // since watch last looked
}

func openSession(ctx context.Context, server Server, config subscriberConfig) (*session, error) {
	conn, err := server.dial(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, conn.abort)()
	s := &session{conn: conn, queue: config.Queue.Name}
	if err := s.open(ctx, config); err != nil {
		conn.close()
		return nil, err
	}
	return s, nil
}

func (s *session) open(ctx context.Context, config subscriberConfig) error {
	if err := s.checkArguments(ctx, config); err != nil {
		return err
	}
	return s.subscribe()
}

func (s *session) checkArguments(ctx context.Context, config subscriberConfig) error {
	err := s.conn.checkQueue(ctx, config.Queue)
	if hasCode(err, amqp.AccessRefused) {
		config.Subscriber.Logger.Warn("outboxrabbitmq: the queue's arguments were not checked; " +
			"grant the configure permission, or run verify with a ManagementURL")
		return nil
	}
	return err
}

func (s *session) subscribe() (err error) {
	if s.channel, err = s.conn.Channel(); err != nil {
		return err
	}
	s.closed = s.channel.NotifyClose(make(chan *amqp.Error, 1))
	s.deliveries, err = s.consume(s.channel)
	return err
}

func (s *session) consume(ch *amqp.Channel) (<-chan amqp.Delivery, error) {
	if err := ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	return ch.Consume(s.queue, "", false, false, false, false, nil)
}

// close returns all unacknowledged messages in order. It must not send basic.cancel, after which
// the standby would receive newer messages while this channel still had earlier ones.
func (s *session) close() {
	defer time.AfterFunc(closeTimeout, s.conn.abort).Stop()
	_ = s.channel.Close()
	s.conn.close()
}

// flush waits until the queue has applied the acknowledgements. A busy channel buffers them on the
// server, and closing it would drop them. AMQP has no request for this, but the queue applies a
// subscription in order with them, and an extra consumer only stands by. The first round empties
// the channel's pipeline, and the others cover the acknowledgements that this releases.
func (s *session) flush() {
	defer time.AfterFunc(ioTimeout, s.conn.abort).Stop()
	for i := 0; i < 3 && s.answered.Load(); i++ {
		if _, err := s.consume(s.channel); err != nil {
			return
		}
	}
}

// watch disconnects if the node has not reached the queue for stallTimeout. A node that is cut off
// from its cluster still sends heartbeats and answers queries, so the probe is a brief
// subscription as a standby, which needs a majority.
func (s *session) watch(ctx context.Context, log *slog.Logger) {
	var stalled stall
	probe := func(ch *amqp.Channel) error {
		_, err := s.consume(ch)
		return err
	}
	for waits.Sleep(ctx, stallTimeout/4) {
		began := time.Now()
		if s.received.Swap(false) {
			stalled.note(began, true)
			continue
		}
		err := await(ctx, func() error { return s.conn.try(probe) })
		if isRefusal(err) || ctx.Err() != nil {
			return
		}
		if stalled.note(began, err == nil) {
			log.WarnContext(ctx, "outboxrabbitmq: the node cannot reach the queue; trying another")
			s.conn.abort()
			return
		}
	}
}

// DeliveryLimit implements subscribe.LimitedSource. It needs no open connection, but sees the
// queue's settings only through the management API.
func (s *session) DeliveryLimit(ctx context.Context) (int, error) {
	queue, err := s.conn.server.queue(ctx, s.queue)
	if err != nil {
		return 0, err
	}
	limit := queue.deliveryLimit(fmt.Sprint(s.conn.Properties["version"]))
	if limit == 0 && queue.Policy == nil {
		return 0, errors.New("the server has not reported the policy yet")
	}
	return limit, nil
}

// inspect returns the queue's counts.
func (s *session) inspect(ctx context.Context) (amqp.Queue, error) {
	var queue amqp.Queue
	if err := await(ctx, func() (err error) {
		queue, err = s.conn.findQueue(s.queue)
		return err
	}); err != nil {
		return amqp.Queue{}, err
	}
	return queue, nil
}

// await waits up to ioTimeout for a request. It keeps the connection if ctx ends, since running
// handlers still need it.
func await(ctx context.Context, request func() error) error {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- request() }()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-done:
		return err
	}
}

// AckWait implements subscribe.Source. The server's consumer_timeout cannot be extended.
func (*session) AckWait() time.Duration { return 0 }

// Fetch implements subscribe.Source for RunHolding. The prefetch count limits the deliveries.
func (s *session) Fetch(ctx context.Context, _ int, deliver func(*subscribe.Delivery)) error {
	gate := &s.conn.gate
	gate.isActive.Store(true)
	defer gate.isActive.Store(false)
	for {
		gate.isIdle.Store(true)
		select {
		case <-ctx.Done():
			go s.discard()
			return nil
		case d, ok := <-s.deliveries:
			if !ok {
				return s.lost()
			}
			gate.isIdle.Store(false)
			gate.take(len(d.Body))
			s.unacknowledged.Add(1)
			s.received.Store(true)
			deliver(s.deliveryOf(&d))
		}
	}
}

// discard frees further deliveries until the channel closes, which returns them to the queue.
func (s *session) discard() {
	for range s.deliveries {
	}
}

var errCancelled = fmt.Errorf("%w: the server cancelled it", subscribe.ErrConsumerGone)

func (s *session) lost() error {
	select {
	case err := <-s.closed:
		if err != nil {
			return fmt.Errorf("%w: %w", subscribe.ErrConsumerGone, err)
		}
	default:
	}
	return errCancelled
}

func (s *session) deliveryOf(d *amqp.Delivery) *subscribe.Delivery {
	m, err := decode(d)
	returns, _ := d.Headers["x-delivery-count"].(int64)
	return &subscribe.Delivery{
		Message: m, Err: err, Topic: topicOf(d), Receipt: receipt{s, d.DeliveryTag},
		Attempt: 1 + int(min(returns, 1<<20)), Redelivered: d.Redelivered,
	}
}

// receipt implements subscribe.Receipt. Messages are returned only by closing the channel.
type receipt struct {
	*session
	tag uint64
}

func (r receipt) Ack(context.Context) error {
	r.unacknowledged.Add(-1)
	r.answered.Store(true)
	return r.channel.Ack(r.tag, false)
}

// Reject passes the message to the queue's dead-letter exchange, if it has one.
func (r receipt) Reject(context.Context, string) error {
	r.unacknowledged.Add(-1)
	r.answered.Store(true)
	return r.channel.Reject(r.tag, false)
}

func (receipt) Nack(context.Context, time.Duration) error { return nil }
func (receipt) Release(context.Context) error             { return nil }
func (receipt) Extend(context.Context) error              { return nil }
