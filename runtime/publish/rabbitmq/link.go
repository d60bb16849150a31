package outboxrabbitmq

import (
	"context"
	"errors"
	"fmt"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// window is the most messages that a channel has unconfirmed. All their returns must fit in the
	// buffer, because the client discards a notification that blocks.
	window          = 256
	maxIdleChannels = 64
)

var (
	errUnroutable = errors.New("no queue is bound for this event; start a consumer, or run setup")
	errNacked     = errors.New("a bound queue is full or unavailable")
)

// link is a publisher's connection. Each running batch has a channel to itself, so that a channel
// error affects no other batch or topic.
type link struct {
	stopDial context.CancelFunc
	dialled  chan struct{} // closed once conn or err is set
	conn     *connection
	err      error
	idle     chan *channel
	stalled  stall

	mu        sync.Mutex
	unblocked context.Context // cancelled by a resource alarm
}

func openLink(server Server) *link {
	ctx, cancel := context.WithCancel(context.Background())
	l := &link{
		stopDial: cancel, dialled: make(chan struct{}), idle: make(chan *channel, maxIdleChannels),
	}
	go func() {
		defer close(l.dialled)
		defer cancel()
		if l.conn, l.err = server.dial(ctx); l.err == nil {
			go l.watchAlarms(l.conn.NotifyBlocked(make(chan amqp.Blocking, 1)), l.unblock())
		}
	}()
	return l
}

func (l *link) watchAlarms(alarms <-chan amqp.Blocking, block context.CancelCauseFunc) {
	for alarm := range alarms {
		if alarm.Active {
			block(fmt.Errorf("a resource alarm blocks publishers: %s", alarm.Reason))
		} else {
			block = l.unblock()
		}
	}
}

func (l *link) unblock() (block context.CancelCauseFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unblocked, block = context.WithCancelCause(context.Background())
	return block
}

func (l *link) isBroken() bool {
	select {
	case <-l.dialled:
		return l.err != nil || l.conn.IsClosed()
	default:
		return false
	}
}

func (l *link) close() {
	l.stopDial()
	if <-l.dialled; l.err == nil {
		l.conn.close()
	}
}

// send returns when ctx ends or an alarm starts, although the client's calls ignore both.
func (l *link) send(ctx context.Context, batch []*outgoing) []error {
	l.mu.Lock()
	unblocked := l.unblocked
	l.mu.Unlock()
	result := make(chan []error, 1)
	if ctx.Err() == nil && unblocked.Err() == nil {
		go l.sendOnChannel(ctx, batch, result)
	}
	select {
	case errs := <-result:
		return errs
	case <-ctx.Done():
		return failAll(batch, ctx.Err())
	case <-unblocked.Done():
		return failAll(batch, context.Cause(unblocked))
	}
}

func (l *link) sendOnChannel(ctx context.Context, batch []*outgoing, result chan<- []error) {
	ch, err := l.channel()
	if err != nil {
		result <- failAll(batch, err)
		return
	}
	errs := ch.publish(ctx, batch)
	idle := l.idle
	if ctx.Err() != nil || ch.IsClosed() { // a late return would be blamed on the next batch
		idle = nil
	}
	select {
	case idle <- ch:
		result <- errs
	default:
		result <- errs
		_ = ch.Close()
	}
}

// channel is in confirm mode.
type channel struct {
	*amqp.Channel
	returns chan amqp.Return
	closed  chan *amqp.Error
}

func (l *link) channel() (*channel, error) {
	select {
	case ch := <-l.idle:
		return ch, nil
	default:
	}
	ch, err := l.conn.Channel()
	if err != nil {
		l.conn.abort() // reconnecting frees channels that never finished closing
		return nil, err
	}
	return &channel{
		Channel: ch, returns: ch.NotifyReturn(make(chan amqp.Return, window)),
		closed: ch.NotifyClose(make(chan *amqp.Error, 1)),
	}, ch.Confirm(false)
}

func (ch *channel) publish(ctx context.Context, batch []*outgoing) []error {
	const mandatory, immediate = true, false
	errs := make([]error, len(batch))
	confirms := make([]*amqp.DeferredConfirmation, len(batch))
	for i, o := range batch {
		confirms[i], errs[i] = ch.PublishWithDeferredConfirmWithContext(ctx,
			o.exchange, o.routingKey, mandatory, immediate, o.Publishing)
	}
	for i, confirm := range confirms {
		if errs[i] != nil {
			continue
		}
		if acked, err := confirm.WaitContext(ctx); err != nil {
			errs[i] = err
		} else if !acked {
			errs[i] = errNacked
		}
	}
	returned := map[string]bool{} // an unroutable message is returned, and then confirmed
	for len(ch.returns) > 0 {
		returned[(<-ch.returns).MessageId] = true
	}
	cause := ch.closeCause()
	for i, o := range batch {
		if returned[o.MessageId] {
			errs[i] = errUnroutable
		} else if errs[i] != nil && cause != nil {
			errs[i] = cause
		}
	}
	return errs
}

// closeCause returns nil if the channel is open.
func (ch *channel) closeCause() error {
	if !ch.IsClosed() {
		return nil
	}
	if err := <-ch.closed; err != nil {
		return err
	}
	return amqp.ErrClosed
}
