//go:build servers

package watermill_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	wmkafka "github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	wmnats "github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/components/cqrs"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/registry/hotel"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	outboxkafka "github.com/outboxgen/outboxgen/runtime/publish/kafka"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

const brokerVariable, databaseVariable = "WATERMILL_TEST_BROKER", "WATERMILL_TEST_DATABASE"

// oldGroup is the name that the service had at the broker before it moved.
const oldGroup = "old-bar"

// connect returns the transport for a URL of NATS or Redis, or the address of a Kafka broker.
func connect(address string) (transport.Transport, error) {
	if strings.HasPrefix(address, "redis:") {
		config := outboxredis.TransportConfig{Lease: time.Second}
		return outboxredis.NewTransport(address, config), nil
	}
	if !strings.HasPrefix(address, "nats:") {
		return outboxkafka.NewTransport([]kgo.Opt{
			kgo.SeedBrokers(address), kgo.SessionTimeout(3 * time.Second),
			kgo.HeartbeatInterval(300 * time.Millisecond),
		}, outboxkafka.TransportConfig{Partitions: 2}), nil
	}
	nc, err := nats.Connect(address, nats.MaxReconnects(-1), nats.Timeout(eventually.Patience))
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(eventually.Patience))
	return outboxnats.NewTransport(js, outboxnats.TransportConfig{}), err
}

// runProcess runs the service until it is killed, or its parent ends.
func runProcess(address string) {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	broker, brokerErr := connect(address)
	db, dbErr := pgxpool.New(context.Background(), os.Getenv(databaseVariable))
	if err := errors.Join(brokerErr, dbErr); err != nil {
		log.Fatal(err)
	}
	c := configure(db, broker, slog.Default())
	c.Handlers.Consumer("bar").Group = oldGroup
	log.Fatal(service.Run(context.Background(), c))
}

func (w world) startProcess(address string) (kill func()) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), brokerVariable+"="+address,
		databaseVariable+"="+w.db.Config().ConnString())
	cmd.Stderr = w.t.Output()
	_, err := cmd.StdinPipe()
	check(w.t, errors.Join(err, cmd.Start()))
	kill = sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	w.t.Cleanup(kill)
	return kill
}

// others is the rest of the system, which uses only Watermill.
type others struct {
	t         *testing.T
	publisher message.Publisher
	subscribe func(group string) (message.Subscriber, error)

	mu       sync.Mutex
	received map[string]string // by message id
}

func (o *others) bus(topic string, marshaler cqrs.CommandEventMarshaler) *cqrs.EventBus {
	bus, err := cqrs.NewEventBusWithConfig(o.publisher, cqrs.EventBusConfig{
		GeneratePublishTopic: func(cqrs.GenerateEventPublishTopicParams) (string, error) {
			return topic, nil
		},
		Marshaler: marshaler,
	})
	check(o.t, err)
	return bus
}

// process runs a CQRS processor, which records a line for each event of type E.
func process[E any](
	o *others, topic string, marshaler cqrs.CommandEventMarshaler, describe func(*E) string,
) {
	router := message.NewDefaultRouter(watermill.NopLogger{})
	processor, err := cqrs.NewEventProcessorWithConfig(router, cqrs.EventProcessorConfig{
		GenerateSubscribeTopic: func(
			cqrs.EventProcessorGenerateSubscribeTopicParams,
		) (string, error) {
			return topic, nil
		},
		SubscriberConstructor: func(
			p cqrs.EventProcessorSubscriberConstructorParams,
		) (message.Subscriber, error) {
			return o.subscribe(p.HandlerName)
		},
		Marshaler: marshaler, AckOnUnknownEvent: true,
	})
	check(o.t, err)
	check(o.t, processor.AddHandlers(cqrs.NewEventHandler(cqrs.StructName(new(E)),
		func(ctx context.Context, e *E) error {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.received[cqrs.OriginalMessageFromCtx(ctx).UUID] = describe(e)
			return nil
		})))
	servicetest.Go(o.t, router.Run)
}

// lines returns one line for each id, because a killed relay can send a message twice.
func (o *others) lines() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Values(o.received))
}

func TestServersWatermillExchangesEventsOnNATS(t *testing.T) {
	t.Parallel()
	url := natsenv.New(t).URL()
	patient := []nats.Option{nats.Timeout(eventually.Patience)}
	js := wmnats.JetStreamConfig{
		ConnectOptions:   []nats.JSOpt{nats.MaxWait(eventually.Patience)},
		SubscribeOptions: []nats.SubOpt{nats.DeliverAll(), nats.ManualAck()},
	}
	publisher, err := wmnats.NewPublisher(
		wmnats.PublisherConfig{URL: url, NatsOptions: patient, JetStream: js}, nil)
	check(t, err)
	subscribe := func(string) (message.Subscriber, error) {
		return wmnats.NewSubscriber(
			wmnats.SubscriberConfig{URL: url, NatsOptions: patient, JetStream: js}, nil)
	}
	exchange(t, url, publisher, subscribe, func() {
		streams := openNATS(t, url)
		stream, err := streams.StreamNameBySubject(t.Context(), "hotel.events")
		check(t, err)
		_, err = streams.CreateConsumer(t.Context(), stream, jetstream.ConsumerConfig{
			Durable: oldGroup + "-hotel_events", FilterSubject: "hotel.events", MaxAckPending: -1,
			DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 2,
		})
		check(t, err)
	})
}

func TestServersWatermillExchangesEventsOnKafka(t *testing.T) {
	t.Parallel()
	brokers := apachekafka.New(t, 1, "broker.session.timeout.ms=120000",
		"group.min.session.timeout.ms=1000").Addresses()
	producing := wmkafka.DefaultSaramaSyncPublisherConfig()
	producing.Version = sarama.V3_6_0_0
	publisher, err := wmkafka.NewPublisher(wmkafka.PublisherConfig{
		Brokers: brokers, Marshaler: wmkafka.DefaultMarshaler{}, OverwriteSaramaConfig: producing,
	}, nil)
	check(t, err)
	subscribe := func(group string) (message.Subscriber, error) {
		consuming := wmkafka.DefaultSaramaSubscriberConfig()
		consuming.Version = sarama.V3_6_0_0
		consuming.Consumer.Offsets.Initial = sarama.OffsetOldest
		return wmkafka.NewSubscriber(wmkafka.SubscriberConfig{
			Brokers: brokers, ConsumerGroup: group, Unmarshaler: wmkafka.DefaultMarshaler{},
			OverwriteSaramaConfig: consuming,
		}, nil)
	}
	exchange(t, brokers[0], publisher, subscribe, func() {
		old, subscribeErr := subscribe(oldGroup)
		admin, adminErr := sarama.NewClusterAdmin(brokers, producing)
		check(t, errors.Join(subscribeErr, adminErr))
		messages, err := old.Subscribe(t.Context(), "hotel.events")
		check(t, err)
		eventually.Receive(t, "the old service's message", messages).Ack()
		eventually.True(t, "the old service's offset", func() bool {
			offsets, err := admin.ListConsumerGroupOffsets(oldGroup, nil)
			return err == nil && len(offsets.Blocks["hotel.events"]) > 0
		})
		check(t, errors.Join(old.Close(), admin.Close()))
	})
}

func TestServersWatermillExchangesEventsOnRedis(t *testing.T) {
	t.Parallel()
	server := redisenv.New(t, redisenv.Default())
	newClient := func() *redis.Client {
		return redis.NewClient(
			&redis.Options{Addr: server.Address(), ReadTimeout: eventually.Patience})
	}
	admin := newClient() // which the publisher closes
	publisher, err := redisstream.NewPublisher(redisstream.PublisherConfig{Client: admin}, nil)
	check(t, err)
	subscribe := func(group string) (message.Subscriber, error) {
		return redisstream.NewSubscriber(redisstream.SubscriberConfig{
			Client: newClient(), ConsumerGroup: group, DisableIndefiniteInitialBlock: true,
		}, nil)
	}
	exchange(t, server.URL(), publisher, subscribe, func() {
		old, err := subscribe(oldGroup)
		check(t, err)
		messages, err := old.Subscribe(t.Context(), "hotel.events")
		check(t, err)
		eventually.Receive(t, "the old service's message", messages).Ack()
		eventually.True(t, "the old service's acknowledgement", func() bool {
			pending, err := admin.XPending(t.Context(), "hotel.events", oldGroup).Result()
			return err == nil && pending.Count == 0
		})
		check(t, old.Close())
	})
}

// exchange has the service answer Watermill's events, and kills it twice while it has a backlog.
// handOver sets the service's position after the first message, which the old service has handled.
func exchange(
	t *testing.T, address string, publisher message.Publisher,
	subscribe func(group string) (message.Subscriber, error), handOver func(),
) {
	defer publisher.Close()
	w := newWorld(t)
	broker, err := connect(address)
	check(t, err)
	check(t, broker.Ensure(t.Context(), w.config(broker).Topology()))
	check(t, broker.Close())

	o := &others{t: t, publisher: publisher, subscribe: subscribe, received: map[string]string{}}
	protobuf, json := cqrs.ProtoMarshaler{}, cqrs.JSONMarshaler{}
	process(o, "hotel.events", protobuf, func(e *hotel.BeerOrdered) string {
		return fmt.Sprint(e.GetRoomId(), " gets ", e.GetCount())
	})
	process(o, "hotel.events", protobuf, func(*hotel.BarClosed) string { return "closed" })
	process(o, "hotel.mail", json, func(e *hotel.WelcomeSent) string { return e.RoomID })

	const rounds, roomsPerRound = 3, 60
	bus, mail := o.bus("hotel.events", protobuf), o.bus("hotel.mail", json)
	check(t, bus.Publish(t.Context(), &hotel.RoomBooked{RoomId: "already handled"}))
	handOver()
	var tabs, answers []string
	for round := range rounds {
		for range roomsPerRound {
			room, price := fmt.Sprintf("room %03d", len(tabs)), int64(1<<53+len(tabs))
			check(t, bus.Publish(t.Context(), &hotel.RoomBooked{
				RoomId: room, Price: price, Starts: timestamppb.Now(), Wishes: []string{"quiet"},
			}))
			check(t, mail.Publish(t.Context(), &hotel.GuestArrived{RoomID: room}))
			tabs = append(tabs, fmt.Sprint(room, " ", price))
			answers = append(answers, room+" gets 2", room)
		}
		check(t, bus.Publish(t.Context(), &hotel.DayEnded{}))
		answers = append(answers, "closed")
		before := w.count("tabs")
		kill := w.startProcess(address)
		if round < rounds-1 {
			eventually.True(t, "progress", func() bool { return w.count("tabs") > before })
			kill()
		}
	}

	slices.Sort(answers)
	eventually.Equal(t, "the events that Watermill has read", o.lines, answers)
	w.wantRows("SELECT room_id || ' ' || price FROM tabs ORDER BY 1", tabs...)
	eventually.Equal(t, "our own events", func() int { return w.count("diary") }, len(tabs))
	if n := w.count("inbox_dead") + w.count("outbox_dead"); n > 0 {
		t.Errorf("%d events are dead or parked", n)
	}
}
