package outboxsqs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// PublisherConfig configures a Publisher. The zero value of a field selects its default.
type PublisherConfig struct {
	// RefreshInterval is how long the publisher relies on a topic's size limit, and on its having
	// a subscription. Defaults to 30 s.
	RefreshInterval time.Duration
	// AcceptLoss lets the relay publish to a topic whose events the broker would lose; see
	// CheckDurability. TransportConfig.AcceptLoss implies it.
	AcceptLoss bool
}

// publisher sends events to SNS or SQS. A publish succeeds once AWS has stored the message, or
// dropped it as a duplicate of one from the last five minutes.
//
// All failures that are not due to the message are reported as outbox.ErrUnreachable. So is an SNS
// topic without subscriptions, which would accept and discard events.
type publisher struct {
	account   Account
	config    PublisherConfig
	targets   sync.Map // topic name to *cachedTarget
	ownQueues []string // of the service's consumers, as names or URLs
}

var (
	_ outbox.BatchPublisher = (*publisher)(nil)
	_ outbox.SizeLimiter    = (*publisher)(nil)
)

// newPublisher returns a publisher. It sends no request.
func newPublisher(account Account, config PublisherConfig) (*publisher, error) {
	if err := account.validate(); err != nil {
		return nil, err
	}
	if config.RefreshInterval < 0 {
		return nil, errors.New("outboxsqs: RefreshInterval must not be negative")
	}
	config.RefreshInterval = cmp.Or(config.RefreshInterval, 30*time.Second)
	return &publisher{account: account, config: config}, nil
}

// MaxPayload implements outbox.SizeLimiter.
func (p *publisher) MaxPayload(ctx context.Context, topic string) (int, error) {
	t, err := p.account.findTarget(ctx, topic)
	if err != nil {
		return 0, setupError("topic "+topic, err)
	}
	return max(1, t.maxBytes-outbox.MaxEnvelopeBytes), nil
}

// Publish implements outbox.Publisher.
func (p *publisher) Publish(ctx context.Context, m *outbox.Message) error {
	return p.PublishBatch(ctx, []*outbox.Message{m})[0]
}

// PublishBatch implements outbox.BatchPublisher.
func (p *publisher) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	all, byTopic := make([]*outgoing, len(batch)), map[string][]*outgoing{}
	for i, m := range batch {
		if all[i] = encode(m); all[i].err == nil {
			byTopic[m.Topic] = append(byTopic[m.Topic], all[i])
		}
	}
	for topic, messages := range byTopic {
		p.publish(ctx, topic, messages)
	}
	errs := make([]error, len(batch))
	for i, o := range all {
		if o.err != nil {
			err := broker.MarkCredentials(o.err, isRejectedLogin(o.err))
			errs[i] = fmt.Errorf("outboxsqs: publish to %s: %w", batch[i].Topic, err)
		}
	}
	return errs
}

const (
	maxEntries = 10 // in any batch request
	// maxRequests is how many requests one batch runs at a time.
	maxRequests = 8
)

func (p *publisher) publish(ctx context.Context, topic string, messages []*outgoing) {
	t, err := p.target(ctx, topic)
	if err != nil {
		for _, o := range messages {
			o.err = outbox.Unreachable(err)
		}
		return
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, maxRequests)
	for _, request := range pack(messages, t.maxBytes) {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			p.send(ctx, t.address, request)
		})
	}
	running.Wait()
}

// pack divides messages into requests, and fails those that fit in none.
func pack(messages []*outgoing, maxBytes int) (requests [][]*outgoing) {
	room := 0
	for _, o := range messages {
		switch last, size := len(requests)-1, o.size(); {
		case size > maxBytes:
			o.err = outbox.Permanent(broker.TooLarge(fmt.Errorf(
				"the message has %d bytes, but MaximumMessageSize is %d", size, maxBytes)))
		case size > room || len(requests[last]) == maxEntries:
			requests, room = append(requests, []*outgoing{o}), maxBytes-size
		default:
			requests[last], room = append(requests[last], o), room-size
		}
	}
	return requests
}

type cachedTarget struct {
	lock chan struct{} // a mutex whose wait a context can end
	target
	found, expires time.Time
}

// maxStale is how long a target is used after it is due for a refresh, while lookups are throttled
// or fail temporarily.
const maxStale = 10 * time.Minute

var errNoSubscription = errors.New("the SNS topic has no subscription, so its events stay " +
	"pending; start a consumer, or run setup")

func (p *publisher) target(ctx context.Context, topic string) (target, error) {
	entry, _ := p.targets.LoadOrStore(topic, &cachedTarget{lock: make(chan struct{}, 1)})
	c := entry.(*cachedTarget)
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return target{}, ctx.Err()
	}
	if time.Now().Before(c.expires) {
		return c.target, nil
	}
	t, err := p.account.findTarget(ctx, topic)
	if e, ok := errors.AsType[*apiError](err); ok && e.isTemporary() &&
		time.Since(c.found)-maxStale < p.config.RefreshInterval {
		c.expires = time.Now().Add(p.config.RefreshInterval)
		return c.target, nil
	}
	if err == nil && p.account.SNS != nil && len(t.subscriptions) == 0 {
		err = errNoSubscription
	}
	if err == nil {
		c.target, c.found, c.expires = t, time.Now(), time.Now().Add(p.config.RefreshInterval)
	} else if errors.Is(err, errNoSubscription) || isMissing(err) {
		c.found = time.Time{}
	}
	return t, err
}
