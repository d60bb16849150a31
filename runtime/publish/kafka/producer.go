package outboxkafka

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// producer is a client that publishes. The client reconnects and repeats its requests unseen, so a
// key's later event could reach a broker that has lost an earlier one. The producer therefore has
// the relay confirm its positions before the client writes anything on a new connection.
type producer struct {
	*kgo.Client
	positions *positions

	mu       sync.Mutex
	sendings map[*sending]struct{} // those of which the client still has records
}

// sending is the records of one call of send.
type sending struct {
	confirm func() error
	cancel  context.CancelCauseFunc // makes the client drop the records
	left    int                     // guarded by the producer's lock
}

func newProducer(positions *positions, options ...kgo.Opt) (_ *producer, err error) {
	p := &producer{positions: positions, sendings: map[*sending]struct{}{}}
	p.Client, err = kgo.NewClient(append(slices.Clip(options), kgo.WithHooks(connectHook{p}))...)
	return p, err
}

// connectHook keeps the client's methods from being taken for other hooks.
type connectHook struct{ producer *producer }

// OnBrokerConnect implements kgo.HookBrokerConnect. The connection waits until it returns.
func (h connectHook) OnBrokerConnect(
	_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error,
) {
	if err != nil {
		return
	}
	p := h.producer
	p.positions.connections.Add(1) // a sending that is missing below will see this
	p.mu.Lock()
	sendings := slices.Collect(maps.Keys(p.sendings))
	p.mu.Unlock()

	for _, s := range sendings {
		if err = s.confirm(); err != nil {
			break
		}
	}
	if err == nil {
		return
	}

	// The client looks only at the first records of a partition, so it must drop them all.
	for _, s := range sendings {
		s.cancel(err)
	}
	_ = conn.Close()
}

// track registers a batch until done has been called for each of its messages. The returned context
// is for the records. Unlike ctx, it ends only if they must not be sent.
func (p *producer) track(
	ctx context.Context, batch []*outbox.Message,
) (_ context.Context, done func(message int)) {
	topic := batch[0].Topic
	keys := make([]string, len(batch)) // of the messages that are not done; guarded by p.mu
	for i, m := range batch {
		keys[i] = m.Key
	}

	records, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	s := &sending{cancel: cancel, left: len(batch), confirm: func() error {
		if records.Err() != nil {
			return context.Cause(records)
		}
		p.mu.Lock()
		concerns := p.positions.concerning(topic, slices.Clone(keys)...)
		p.mu.Unlock()
		return outbox.ConfirmPositions(ctx, concerns)
	}}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.sendings[s] = struct{}{}
	return records, func(message int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		keys[message] = ""
		if s.left--; s.left == 0 {
			delete(p.sendings, s)
		}
	}
}

// concerning returns a function that reports whether a partition may have any of the keys. An event
// without a key follows no other, and so need not wait for any partition.
func (p *positions) concerning(topic string, keys ...string) func(partition int32) bool {
	return func(partition int32) bool {
		count := uint32(len(p.layoutOf(topic).leaders))
		return slices.ContainsFunc(keys, func(key string) bool {
			return key != "" && (count == 0 || partitionOf([]byte(key), count) == partition)
		})
	}
}

// refusals returns, for each message, why it must not be sent yet. It returns nil if all may be.
func (p *positions) refusals(ctx context.Context, batch []*outbox.Message) (errs []error) {
	topic := batch[0].Topic
	concernsAny := func(partition int32) bool {
		return slices.ContainsFunc(batch,
			func(m *outbox.Message) bool { return p.concerning(topic, m.Key)(partition) })
	}
	if outbox.ConfirmPositions(ctx, concernsAny) == nil {
		return nil
	}

	for _, m := range batch {
		errs = append(errs, outbox.ConfirmPositions(ctx, p.concerning(topic, m.Key)))
	}
	return errs
}
