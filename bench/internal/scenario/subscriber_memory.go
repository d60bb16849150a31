package scenario

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/reader"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"golang.org/x/sync/errgroup"
)

const mebibyte = 1 << 20

func memoryOnNATS(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	return subscriberMemory(ctx, l, "NATS", reader.Backlog{NATS: server.URL()})
}

func memoryOnKafka(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	cluster, err := apachekafka.Start(ctx, apachekafka.Config{})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	return subscriberMemory(ctx, l, "Apache Kafka", reader.Backlog{Kafka: cluster.Addresses()})
}

func memoryOnRabbitMQ(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	server, err := rabbitmqenv.Start(ctx, rabbitmqenv.Testdeps)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	return subscriberMemory(ctx, l, "RabbitMQ",
		reader.Backlog{RabbitMQ: rabbitmqenv.URL(server.Address())})
}

// subscriberMemory measures a subscriber, alone in its process, on a backlog of large messages. Its
// handler fails at first, so that the subscriber reaches its limits.
func subscriberMemory(
	ctx context.Context, l *lab.Lab, broker string, b reader.Backlog,
) (report.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	b.Topic, b.Messages, b.Outage = "large", lab.Pick(l, 2000, 1000), 8*time.Second
	if err := publishLarge(ctx, b); err != nil {
		return report.Result{}, err
	}
	peak, err := drainAlone(ctx, b)
	if err != nil {
		return report.Result{}, err
	}
	return report.Result{Claims: []report.Claim{{
		What: fmt.Sprintf("%s: peak resident memory of a subscriber with %s messages of 200 kB",
			broker, report.Number(float64(b.Messages))),
		Values: measure.Series{peak / mebibyte}, Unit: "MiB", Bound: report.AtMost(128),
		Detail: fmt.Sprintf("200 keys; the handler fails for the first %v", b.Outage),
	}}}, nil
}

// drainAlone drains b in a program of its own, and returns that program's peak memory in bytes.
func drainAlone(ctx context.Context, b reader.Backlog) (peak float64, err error) {
	description, err := json.Marshal(b)
	if err != nil {
		return 0, err
	}
	dir, err := tempdir.New("outboxgen-bench-memory-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = dir.Remove() }()
	program := dir.Join("subscriber")
	_, err = outputOf(ctx, ".", "go", "build", "-o", program, commandPrefix+"reader/subscriber")
	if err != nil {
		return 0, err
	}
	output, err := outputOf(ctx, ".", program, string(description))
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(output, 64)
}

// publishLarge fills the topic with payloads that do not compress.
func publishLarge(ctx context.Context, b reader.Backlog) (err error) {
	over, disconnect, err := b.Transport()
	if err != nil {
		return err
	}
	defer disconnect()
	defer func() { err = errors.Join(err, over.Close()) }()
	t := b.Topology(nil)
	if err := over.Ensure(ctx, t); err != nil {
		return err
	}
	p, err := over.Publisher(ctx, t)
	if err != nil {
		return err
	}
	noise := make([]byte, 150_000) // 200,000 in base64
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	payload := fmt.Appendf(nil, "%q", base64.StdEncoding.EncodeToString(noise))
	var publishing errgroup.Group
	publishing.SetLimit(8)
	for i := range b.Messages {
		publishing.Go(func() error {
			return p.Publish(ctx, &outbox.Message{
				ID: uuid.New(), Type: "document.stored", Version: 1, Source: "bench",
				Topic: b.Topic, Key: fmt.Sprint(i % 200), ContentType: eventstore.ContentType,
				CreatedAt: time.Now(), Payload: payload,
			})
		})
	}
	return publishing.Wait()
}
