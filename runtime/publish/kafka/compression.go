package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// publishEncoded publishes messages whose payloads are in their final form. If the brokers refuse
// the compression codec, it sends the messages again without compression. Kafka has no request that
// lists the supported codecs.
func (p *publisher) publishEncoded(ctx context.Context, batch []*outbox.Message) []error {
	if len(batch) == 0 {
		return nil
	}
	topic := batch[0].Topic
	if _, found := p.fallback.topics.Load(topic); found {
		return p.fallback.open(p).produce(ctx, batch)
	}
	errs := p.produce(ctx, batch)
	var refused []*outbox.Message
	var places []int
	for i, err := range errs {
		if isCodecRefusal(err) {
			refused, places = append(refused, batch[i]), append(places, i)
		}
	}
	if len(refused) == 0 {
		return errs
	}
	for n, err := range p.fallback.open(p).produce(ctx, refused) {
		errs[places[n]] = err
		if err == nil {
			p.fallback.remember(ctx, refused[n].Topic)
		}
	}
	return errs
}

func isCodecRefusal(err error) bool {
	return errors.Is(err, kerr.UnsupportedForMessageFormat) ||
		errors.Is(err, kerr.UnsupportedCompressionType)
}

// uncompressed holds a second publisher, for the topics that refuse the compression codec. Other
// topics keep the codec, because their messages may fit only when compressed.
type uncompressed struct {
	topics    sync.Map // a set of names
	once      sync.Once
	publisher *publisher // has no fallback of its own
}

// open returns a copy of p that does not compress, or p itself if there can be none.
func (u *uncompressed) open(p *publisher) *publisher {
	u.once.Do(func() {
		options := append(connectionOf(p.client.Client),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		if client, err := newProducer(p.positions, options...); err == nil {
			u.publisher = &publisher{client: client, positions: p.positions, spares: new(spares)}
		}
	})
	return cmp.Or(u.publisher, p)
}

func (u *uncompressed) remember(ctx context.Context, topic string) {
	if _, known := u.topics.LoadOrStore(topic, nil); !known {
		slog.WarnContext(ctx, "outboxkafka: the brokers refuse the compression codec, so messages "+
			"are sent uncompressed; choose another with "+compressionVariable, "topic", topic)
	}
}

func (u *uncompressed) close() {
	u.once.Do(func() {}) // so that no client is opened later
	if u.publisher != nil {
		u.publisher.client.Close()
		u.publisher.spares.close()
	}
}
