package outboxredis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const (
	// maxBodyBytes limits a body, because a script that reads it blocks the whole server.
	maxBodyBytes = 16 << 20
	// minBulkBytes is the lowest proto-max-bulk-len that a server can have.
	minBulkBytes = 1 << 20
)

// publisher adds each event to the stream of its topic. Redis has no reason to refuse one event
// rather than another, apart from its size, so every error of the server is an outage.
type publisher struct {
	server        *server
	config        TransportConfig
	topology      transport.Topology
	encoder       codecs.Encoder
	isClosed      atomic.Bool
	replicas      sync.Map // by topic, the last replicaCount
	lacksReplicas sync.Map // by topic, whether the last WAIT found too few
	origins       sync.Map // by topic, the origin that ReadBack has last seen
}

var (
	_ outbox.BatchPublisher    = (*publisher)(nil)
	_ outbox.SizeLimiter       = (*publisher)(nil)
	_ outbox.DurabilityChecker = (*publisher)(nil)
	_ outbox.PositionReader    = (*publisher)(nil)
)

func (p *publisher) CheckDurability(ctx context.Context, topic string) ([]string, error) {
	if p.config.AcceptLoss {
		return nil, nil
	}
	if p.isClosed.Load() {
		return nil, outbox.ErrPublisherClosed
	}
	settings, err := p.server.settings(ctx, topic)
	if err != nil {
		return nil, asOutage(ctx, topic, err)
	}
	replicas, err := p.requiredReplicas(ctx, topic)
	if err != nil {
		return nil, asOutage(ctx, topic, err)
	}
	return slices.Concat(evictionRisk(settings), restartRisk(settings, replicas)), nil
}

func (p *publisher) MaxPayload(ctx context.Context, topic string) (int, error) {
	limit, err := p.bodyLimit(ctx, topic)
	return limit - outbox.MaxEnvelopeBytes, setupError(err)
}

func (p *publisher) bodyLimit(ctx context.Context, topic string) (int, error) {
	settings, err := p.server.settings(ctx, topic)
	limit, _ := strconv.Atoi(settings["proto-max-bulk-len"]) // 0 if the server does not tell
	return min(cmp.Or(limit, maxBodyBytes), maxBodyBytes), err
}

func (p *publisher) Publish(ctx context.Context, m *outbox.Message) error {
	return p.PublishBatch(ctx, []*outbox.Message{m})[0]
}

func (p *publisher) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	return p.encoder.PublishBatch(ctx, batch, p.publishEncoded)
}

func (p *publisher) publishEncoded(ctx context.Context, batch []*outbox.Message) []error {
	errs := make([]error, len(batch))
	var commands [][]any
	var places []int // of the commands' events in the batch
	for i, m := range batch {
		command, err := p.prepare(ctx, m)
		if errs[i] = err; err == nil {
			commands = append(commands, command)
			places = append(places, i)
		}
	}
	if len(commands) == 0 {
		return errs
	}

	topic := batch[0].Topic // a batch has only one
	added, err := p.server.call(ctx, func(c *client) (addedEntries, error) {
		return p.send(ctx, c, topic, commands)
	})
	for n, i := range places {
		if added.ids == nil || added.ids[n] == "" {
			errs[i] = asOutage(ctx, topic, err)
			continue
		}
		id := parseID(added.ids[n])
		outbox.RecordPosition(ctx, batch[i],
			outbox.BrokerPosition{Log: added.log, Offset: id[0], Index: id[1]})
	}
	return errs
}

// addedEntries has the id of each command's entry, or "" if the command has failed.
type addedEntries struct {
	ids []string
	log string // see logOf
}

// prepare returns the command that adds an event to its stream.
func (p *publisher) prepare(ctx context.Context, m *outbox.Message) ([]any, error) {
	if p.isClosed.Load() {
		return nil, outbox.Unreachable(outbox.ErrPublisherClosed)
	}
	fields, size, err := encode(m)
	if err != nil {
		return nil, outbox.Permanent(err)
	}

	// The server would answer a body above its limit by disconnecting, which looks like an outage.
	if size > minBulkBytes {
		if limit, err := p.bodyLimit(ctx, m.Topic); err != nil {
			return nil, asOutage(ctx, m.Topic, err)
		} else if size > limit {
			err = fmt.Errorf("outboxredis: the body has %d bytes, and the limit is %d", size, limit)
			return nil, outbox.Permanent(broker.TooLarge(err))
		}
	}
	return append([]any{"xadd", m.Topic, "*"}, fields...), nil
}

// send runs the commands in one pipeline. It returns the first error, and reports which of the
// commands have succeeded, as a server can become full in the middle of a batch.
func (p *publisher) send(
	ctx context.Context, c *client, topic string, commands [][]any,
) (added addedEntries, _ error) {
	// WAIT covers only its own connection's writes, so the pipeline must go to a single server.
	primary, err := c.primaryOf(ctx, topic)
	if err != nil {
		return added, err
	}
	replicas, err := p.requiredReplicas(ctx, topic)
	if err != nil {
		return added, err
	}

	// Without this check, each retry would add another copy of the events until replicas return.
	if lacking, _ := p.lacksReplicas.Load(topic); lacking == true && replicas > 0 {
		wait := primary.Do(ctx, waitCommand(ctx, replicas)...)
		if err := p.confirm(topic, replicas, wait); err != nil {
			return added, err
		}
	}

	// This is repeated with the connection in hand, where a refusal would close that connection.
	if err := outbox.ConfirmPositions(ctx, nil); err != nil {
		return added, err
	}
	commands[0][1] = confirmed{ctx, topic}
	added.log = p.logOf(topic)

	pipeline := primary.Pipeline()
	for _, command := range commands {
		pipeline.Do(ctx, command...)
	}
	if replicas > 0 {
		pipeline.Do(ctx, waitCommand(ctx, replicas)...)
	}
	replies, err := pipeline.Exec(ctx)
	if replicas > 0 {
		wait := replies[len(commands)].(*redis.Cmd)
		if unconfirmed := p.confirm(topic, replicas, wait); unconfirmed != nil {
			return added, cmp.Or(err, unconfirmed)
		}
	}

	// The entry's id is the proof that the server has stored it.
	for _, reply := range replies[:len(commands)] {
		id, _ := reply.(*redis.Cmd).Val().(string)
		added.ids = append(added.ids, id)
	}
	return added, err
}

// asOutage describes a failed publish, and marks the error as outbox.Publisher requires.
func asOutage(ctx context.Context, topic string, err error) error {
	if hasReply(err, "OOM") {
		err = fmt.Errorf("the server is full; raise maxmemory, shorten %s, or let the consumers "+
			"catch up: %w", retentionVariable, err)
	}
	err = fmt.Errorf("outboxredis: publish to %s: %w", topic, err)
	if errors.Is(err, ctx.Err()) {
		return err
	}
	return outbox.Unreachable(markCredentials(err))
}
