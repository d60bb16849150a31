package outboxnats

import (
	"context"
	"errors"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Check implements transport.Transport. It skips consumers that run elsewhere, which may have
// another user and number of partitions.
func (t *Transport) Check(
	ctx context.Context, topology transport.Topology,
) ([]transport.Finding, error) {
	var r report.Report
	var mayReadAccount bool
	if err := t.with(ctx, func(ctx context.Context) error {
		mayReadAccount = t.checkPublishing(ctx, &r, topology.Topics)
		return nil
	}); err != nil {
		return nil, err
	}
	if mayReadAccount {
		// A relay does not need this right, and the other checks report an outage.
		_ = t.with(ctx, func(ctx context.Context) error { return t.checkStorage(ctx, &r) })
	}

	topology.Consumers = slices.DeleteFunc(slices.Clone(topology.Consumers),
		func(c transport.Consumer) bool { return c.Handler == nil })
	for _, topic := range topology.AllTopics() {
		var stream jetstream.Stream
		about := r.About("", topic)
		about.Error(t.with(ctx, func(ctx context.Context) (err error) {
			stream, err = t.checkStream(ctx, about, topic)
			return err
		}))
		if stream != nil && topology.Publishes(topic) {
			checkRoom(about, stream.CachedInfo())
			t.checkReadBack(ctx, about, stream.CachedInfo().Config.Name)
		}
		if stream != nil && stream.CachedInfo().Config.Retention == jetstream.LimitsPolicy {
			r.CompareRetention(topology, topic, stream.CachedInfo().Config.MaxAge)
		}
		for _, c := range topology.Consumers {
			if stream != nil && slices.Contains(c.AllTopics(), topic) {
				about := r.About(c.Name, topic)
				about.Error(t.with(ctx, func(ctx context.Context) error {
					return t.checkDurables(ctx, about, stream, durableFor(topology.Group(c), topic))
				}))
			}
		}
	}
	return r.Result()
}

// checkPublishing also reports whether the user may read the account's limits.
func (t *Transport) checkPublishing(ctx context.Context, r *report.Report, topics []string) bool {
	if len(topics) == 0 {
		return false
	}
	permitted, err := publishPermission(ctx, t.js.Conn())
	if err != nil {
		r.About("", "").Warning("the right to publish was not checked",
			"allow the user to publish to "+userInfoSubject)
	}
	for _, topic := range topics {
		if !permitted.allows(topic) {
			r.About("", topic).Problem("the user may not publish to it", "allow that subject")
		}
	}
	return err == nil && permitted.allows(apiPrefix(t.js)+".INFO")
}

// checkReadBack warns if the relay may not read a stream's messages. The other checks report an
// outage.
func (t *Transport) checkReadBack(ctx context.Context, about report.Subject, stream string) {
	subject := apiPrefix(t.js) + ".STREAM.MSG.GET." + stream
	if errors.Is(probe(ctx, t.js.Conn(), subject), nats.ErrPermissionViolation) {
		about.CannotReadBack("allow the user to publish to " + subject)
	}
}

func (t *Transport) checkStream(
	ctx context.Context, about report.Subject, topic string,
) (jetstream.Stream, error) {
	name, err := t.js.StreamNameBySubject(ctx, topic)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, errors.New("no stream has the subject; create one, or run setup")
	} else if err != nil {
		return nil, err
	}
	stream, err := t.js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	config := stream.CachedInfo().Config
	about.Problems(streamRefusals(config))
	if !t.config.AcceptLoss {
		about.Problems(orAccept(slices.Concat(streamLosses(config), streamLimits(config))))
		t.checkReplicas(about, topic, stream.CachedInfo())
	}
	return stream, nil
}

// checkDurables repeats the read-only requests of NewOrderedSubscriber, and probes the others.
func (t *Transport) checkDurables(
	ctx context.Context, about report.Subject, stream jetstream.Stream,
	config jetstream.ConsumerConfig,
) error {
	conn, api, streamName := t.js.Conn(), apiPrefix(t.js), stream.CachedInfo().Config.Name
	heartbeats, err := heartbeatSubject(ctx, t.js, streamName, config.Durable, t.config.Partitions)
	if err != nil {
		return err
	}
	if err := (&OrderedSubscriber{conn: conn, subject: heartbeats}).CheckOrder(ctx); err != nil {
		about.Error(setupError(err))
	}
	subjects := []string{api + ".CONSUMER.LIST." + streamName}
	for p := range t.config.Partitions {
		name := partitionName(config.Durable, p, t.config.Partitions)
		path := streamName + "." + name
		subjects = append(subjects, api+".CONSUMER.MSG.NEXT."+path, "$JS.ACK."+path+".0.0.0.0.0")
		switch found, err := stream.Consumer(ctx, name); {
		case errors.Is(err, jetstream.ErrConsumerNotFound):
			subjects = append(subjects, api+".CONSUMER.CREATE."+path+"."+config.FilterSubject)
		case err != nil:
			return err
		default:
			info := found.CachedInfo()
			want := config
			if info.Config.OptStartSeq > 0 { // it continues from another number of partitions
				want.DeliverPolicy = info.Config.DeliverPolicy
			}
			problems, _ := compareDurable(ctx, t.js, info, want)
			about.Problems(problems)
		}
	}
	for _, subject := range subjects {
		if err := probe(ctx, conn, subject); err != nil {
			return err
		}
	}
	return nil
}
