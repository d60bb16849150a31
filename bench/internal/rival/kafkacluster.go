package rival

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/testenv/kafkaenv"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

const kafkaPartitions = 12

// Kafka selects the brokers of a measurement. The zero value starts kfake in this process.
type Kafka struct {
	// Apache is a real cluster. Each measurement creates the topic there and then deletes it.
	Apache *apachekafka.Cluster
}

// withTopic calls f with brokers whose topic is empty.
func (k Kafka) withTopic(ctx context.Context, f func(kgo.Opt, *kadm.Client) error) error {
	topic := Order{}.EventType().Topic
	if c := k.Apache; c != nil {
		if err := c.CreateTopic(ctx, topic, kafkaPartitions); err != nil {
			return err
		}
		err := f(kgo.SeedBrokers(c.Addresses()...), c.Admin)
		_, deleteErr := c.Admin.DeleteTopic(context.WithoutCancel(ctx), topic)
		return errors.Join(err, deleteErr)
	}
	server, err := kafkaenv.Start(kafkaenv.Config{
		Options: []kfake.Opt{kfake.SeedTopics(kafkaPartitions, topic)},
	})
	if err != nil {
		return err
	}
	brokers := kgo.SeedBrokers(server.Addresses()...)
	admin, err := kadm.NewOptClient(brokers, kgo.DisableClientMetrics())
	if err == nil {
		err = f(brokers, admin)
		admin.Close()
	}
	return errors.Join(err, server.Close())
}

// fill calls publish with an empty topic, and checks that the topic then holds n messages.
func (k Kafka) fill(
	ctx context.Context, n int, publish func(brokers kgo.Opt) (time.Duration, error),
) (took time.Duration, err error) {
	err = k.withTopic(ctx, func(brokers kgo.Opt, admin *kadm.Client) (err error) {
		if took, err = publish(brokers); err != nil {
			return err
		}
		ends, err := admin.ListEndOffsets(ctx, Order{}.EventType().Topic)
		var held int64
		ends.Each(func(end kadm.ListedOffset) { held += end.Offset })
		return errors.Join(err, ends.Error(), exactly(n, held))
	})
	return took, err
}

// awaitGroup waits until a group has been assigned its partitions.
func awaitGroup(ctx context.Context, admin *kadm.Client, group string) error {
	for {
		groups, err := admin.DescribeGroups(ctx, group)
		if err == nil && len(groups.AssignedPartitions()) > 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
