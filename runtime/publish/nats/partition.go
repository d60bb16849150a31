package outboxnats

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// partitionOf returns the partition that handles a message. Its results must never change: if two
// releases disagreed, each could skip the message as the other's. For the same reason it does not
// use the CloudEvents decoder, which may learn to read more.
func partitionOf(header nats.Header, data []byte, sequence uint64, partitions int) int {
	if partitions == 1 {
		return 0
	}
	n := sequence
	if key := partitionKey(header, data); key != "" {
		sum := sha256.Sum256([]byte(key))
		n = binary.BigEndian.Uint64(sum[:])
	}
	return int(n % uint64(partitions))
}

func partitionKey(header nats.Header, data []byte) string {
	var name, key string
	isBinary := false
	for n, values := range header {
		isBinary = isBinary || strings.EqualFold(n, "ce-specversion")
		if strings.EqualFold(n, "ce-partitionkey") && n > name && len(values) > 0 {
			name, key = n, strings.Trim(values[0], `"`)
		}
	}
	if plain := header.Get("outboxgen-event"); plain != "" && !isBinary {
		attributes, _ := url.ParseQuery(plain)
		return attributes.Get("partitionkey")
	}
	if key == "" && !isBinary {
		var structured struct{ PartitionKey string }
		_ = json.Unmarshal(data, &structured) // any other body has no key
		return structured.PartitionKey
	}
	if decoded, err := url.PathUnescape(key); err == nil {
		return decoded
	}
	return key
}

func partitionName(durable string, partition, partitions int) string {
	if partitions == 1 {
		return durable
	}
	return fmt.Sprintf("%s-%d-of-%d", durable, partition+1, partitions)
}

// layout is the progress of the durable consumers for one number of partitions.
type layout struct {
	names []string
	floor uint64   // all messages up to this sequence are acknowledged
	last  uint64   // no later message was delivered
	lacks []string // configured subjects that the consumers do not receive
}

// layoutOf returns the zero layout unless the consumers of all partitions exist.
func layoutOf(
	existing map[string]*jetstream.ConsumerInfo, config jetstream.ConsumerConfig, partitions int,
) (l layout) {
	for p := range partitions {
		info := existing[partitionName(config.Durable, p, partitions)]
		if info == nil {
			return layout{}
		}
		// After a loss of messages, the server can move a consumer to before its start.
		floor := cmp.Or(info.AckFloor.Stream, max(info.Config.OptStartSeq, 1)-1)
		if info.NumAckPending == 0 {
			floor = max(floor, info.Delivered.Stream)
		}
		if p == 0 || floor < l.floor {
			l.floor = floor
		}
		if lacks := uncovered(filters(info.Config), filters(config)); len(lacks) > 0 {
			l.lacks = lacks
		}
		l.names, l.last = append(l.names, info.Name), max(l.last, info.Delivered.Stream)
	}
	return l
}

// ensurePartitions finds or creates the consumer of each partition. Two layouts may run side by
// side during a deploy: each applies every key in order, and the inbox drops the duplicates.
func (s *OrderedSubscriber) ensurePartitions(
	ctx context.Context, js jetstream.JetStream, handler inbox.Handler, config OrderedConfig,
) error {
	existing := map[string]*jetstream.ConsumerInfo{}
	list := s.stream.ListConsumers(ctx)
	for info := range list.Info() {
		existing[info.Name] = info
	}
	if err := list.Err(); err != nil {
		return fmt.Errorf("outboxnats: list the consumers of stream %s: %w", config.Stream, err)
	}
	previous, err := s.previousLayout(ctx, existing, handler, config)
	if err != nil {
		return err
	}
	s.floor = previous.floor
	for p := range config.Partitions {
		c := config.Consumer
		c.Name, c.Durable = "", partitionName(c.Durable, p, config.Partitions)
		if found := existing[c.Durable]; previous.names != nil ||
			found != nil && found.Config.OptStartSeq > 0 {
			c.DeliverPolicy = jetstream.DeliverByStartSequencePolicy
			c.OptStartSeq, c.OptStartTime = s.floor+1, nil
		}
		consumer, err := EnsureConsumer(ctx, js, config.Stream, c)
		if err != nil {
			return err
		}
		source := newSource(js, s.stream, consumer, s.log)
		source.floor = s.floor
		s.partitions = append(s.partitions, source)
	}
	return nil
}

// wasHandled reports whether a previous layout acknowledged a message. The timestamp guards against
// a recreated stream, whose sequences start again.
func (s *OrderedSubscriber) wasHandled(msg message) bool {
	meta, err := msg.Metadata()
	return err == nil && meta.Sequence.Stream <= s.floor &&
		!meta.Timestamp.After(s.stream.CachedInfo().State.LastTime)
}

// previousLayout returns the layout to continue from, or the zero layout if none is further on
// than the configured one.
func (s *OrderedSubscriber) previousLayout(
	ctx context.Context, existing map[string]*jetstream.ConsumerInfo, handler inbox.Handler,
	config OrderedConfig,
) (previous layout, err error) {
	own := layoutOf(existing, config.Consumer, config.Partitions)
	for n := 1; n <= maxPartitions; n++ {
		l := layoutOf(existing, config.Consumer, n)
		if n == config.Partitions || l.names == nil {
			continue
		}
		s.log.InfoContext(ctx, "outboxnats: found consumers for another number of partitions; "+
			"delete them once no replica uses them", "consumers", l.names)
		if own.names != nil && l.floor <= own.floor && l.last <= own.last {
			continue
		}
		if len(l.lacks) > 0 {
			return layout{}, fmt.Errorf("outboxnats: consumer %s does not receive %s: change the "+
				"filter and Partitions in separate deploys",
				l.names[0], strings.Join(l.lacks, ", "))
		}
		if previous.names == nil || l.floor > previous.floor {
			previous.names, previous.floor = l.names, l.floor
		}
		previous.last = max(previous.last, l.last)
	}
	from := max(previous.floor, own.last) + 1
	m, ok := handler.(inbox.Maintained)
	if ok && m.Config().Retention > 0 && from <= previous.last {
		err = s.checkRemembered(ctx, config.Consumer, from, previous.last, m.Config().Retention)
	}
	return previous, err
}

// checkRemembered returns an error if reading a range of messages again could repeat effects that
// the inbox has forgotten. Half of the retention is left for the reading itself.
func (s *OrderedSubscriber) checkRemembered(
	ctx context.Context, c jetstream.ConsumerConfig, from, to uint64, retention time.Duration,
) error {
	for _, filter := range filters(c) {
		msg, err := s.stream.GetMsg(ctx, from, jetstream.WithGetMsgSubject(filter))
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
		case err != nil:
			return fmt.Errorf("outboxnats: consumer %s: read message %d: %w", c.Durable, from, err)
		case msg.Sequence <= to && time.Since(msg.Time) > retention/2:
			return fmt.Errorf("outboxnats: consumer %s: changing Partitions could apply events "+
				"twice, because pending message %d is older than half the inbox's retention: "+
				"handle or discard it first", c.Durable, msg.Sequence)
		}
	}
	return nil
}
