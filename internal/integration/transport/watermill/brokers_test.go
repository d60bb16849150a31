//go:build servers

package watermill_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"

	"cloud.google.com/go/pubsub/v2"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/google/uuid"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/pubsubenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/registry/hotel"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	outboxrabbitmq "github.com/outboxgen/outboxgen/runtime/publish/rabbitmq"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/service"
)

const idHeader = "_watermill_message_uuid"

// peer is another service, which uses only the broker's client and package proto.
type peer struct {
	t       *testing.T
	produce func(topic string, headers map[string]string, body []byte) error

	mu     sync.Mutex
	bodies map[string][]byte // of the last message on hotel.events, by name and content type
}

func (p *peer) receive(name, contentType string, body []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bodies[name+" "+contentType] = append([]byte{}, body...)
}

func (p *peer) send(topic, name string, body []byte) {
	id := uuid.NewString()
	check(p.t, p.produce(topic,
		map[string]string{idHeader: id, "name": name, "id": id, "type": name}, body))
}

func (p *peer) want(want proto.Message) {
	p.t.Helper()
	name := string(proto.MessageName(want))
	var body []byte
	eventually.True(p.t, "a message "+name, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		body = p.bodies[name+" application/protobuf"]
		return body != nil
	})
	got := want.ProtoReflect().New().Interface()
	check(p.t, proto.Unmarshal(body, got))
	if !proto.Equal(got, want) {
		p.t.Errorf("got %v, want %v", got, want)
	}
}

func marshal(t *testing.T, m proto.Message) []byte {
	body, err := proto.Marshal(m)
	check(t, err)
	return body
}

func TestServersPlainProtobufOnRabbitMQ(t *testing.T) {
	t.Parallel()
	url := rabbitmqenv.URL(rabbitmqenv.New(t, rabbitmqenv.Default()).Address())
	w := newWorld(t)
	c := w.config(outboxrabbitmq.NewTransport(outboxrabbitmq.Server{URLs: []string{url}},
		outboxrabbitmq.TransportConfig{}))
	conn, err := amqp.Dial(url)
	check(t, err)
	defer conn.Close()
	channel, err := conn.Channel()
	check(t, err)
	for _, topic := range c.Topology().AllTopics() {
		check(t, channel.ExchangeDeclare(topic, "topic", true, false, false, false, nil))
	}
	check(t, c.Transport.Ensure(t.Context(), c.Topology()))
	queue, err := channel.QueueDeclare("", false, true, true, false, nil)
	check(t, err)
	check(t, channel.QueueBind(queue.Name, "#", "hotel.events", false, nil))
	deliveries, err := channel.Consume(queue.Name, "", true, true, false, false, nil)
	check(t, err)

	p := &peer{t: t, bodies: map[string][]byte{}}
	go func() {
		for d := range deliveries {
			p.receive(fmt.Sprint(d.Headers["name"]), d.ContentType, d.Body)
		}
	}()
	p.produce = func(topic string, headers map[string]string, body []byte) error {
		m := amqp.Publishing{Headers: amqp.Table{}, Body: body}
		for name, value := range headers {
			m.Headers[name] = value
		}
		return channel.Publish(topic, "", false, false, m)
	}
	w.exchangeWith(p, c)
}

func TestServersPlainProtobufOnRedis(t *testing.T) {
	t.Parallel()
	server, w := redisenv.New(t, redisenv.Default()), newWorld(t)
	c := w.config(outboxredis.NewTransport(server.URL(), outboxredis.TransportConfig{}))
	client := redis.NewClient(
		&redis.Options{Addr: server.Address(), ReadTimeout: eventually.Patience})
	defer client.Close()

	p := &peer{t: t, bodies: map[string][]byte{}}
	servicetest.Go(t, func(ctx context.Context) error {
		for after := "0"; ctx.Err() == nil; {
			args := &redis.XReadArgs{Streams: []string{"hotel.events", after}}
			streams, err := client.XRead(ctx, args).Result()
			if err != nil {
				return nil // the test has closed the client
			}
			for _, entry := range streams[0].Messages {
				after = entry.ID
				m, err := redisstream.DefaultMarshallerUnmarshaller{}.Unmarshal(entry.Values)
				if err != nil {
					return err
				}
				attributes, _ := url.ParseQuery(m.Metadata["outboxgen-event"])
				p.receive(m.Metadata["name"], attributes.Get("datacontenttype"), m.Payload)
			}
		}
		return nil
	})
	p.produce = func(topic string, headers map[string]string, body []byte) error {
		fields := []any{"payload", body}
		for name, value := range headers {
			fields = append(fields, name, value)
		}
		return client.XAdd(t.Context(), &redis.XAddArgs{Stream: topic, Values: fields}).Err()
	}
	w.exchangeWith(p, c)
}

func TestServersPlainProtobufOnPubSub(t *testing.T) {
	t.Parallel()
	client, w := pubsubenv.Client(t, pubsubenv.New(t).Address()), newWorld(t)
	c := w.config(outboxpubsub.NewTransport(client, outboxpubsub.TransportConfig{}))
	const project = "projects/" + pubsubenv.Project
	for _, topic := range c.Topology().AllTopics() {
		_, err := client.TopicAdminClient.CreateTopic(t.Context(),
			&pubsubpb.Topic{Name: project + "/topics/" + topic})
		check(t, err)
	}
	check(t, c.Transport.Ensure(t.Context(), c.Topology()))
	subscription, err := client.SubscriptionAdminClient.CreateSubscription(t.Context(),
		&pubsubpb.Subscription{
			Name: project + "/subscriptions/peer", Topic: project + "/topics/hotel.events",
			AckDeadlineSeconds: 600,
		})
	check(t, err)

	p := &peer{t: t, bodies: map[string][]byte{}}
	servicetest.Go(t, func(ctx context.Context) error {
		for ctx.Err() == nil {
			pulled, _ := client.SubscriptionAdminClient.Pull(ctx,
				&pubsubpb.PullRequest{Subscription: subscription.Name, MaxMessages: 100})
			for _, r := range pulled.GetReceivedMessages() {
				attributes := r.Message.Attributes
				p.receive(attributes["name"], attributes["Content-Type"], r.Message.Data)
			}
		}
		return nil
	})
	p.produce = func(topic string, headers map[string]string, body []byte) error {
		publisher := client.Publisher(topic)
		defer publisher.Stop()
		m := &pubsub.Message{Attributes: headers, Data: body}
		_, err := publisher.Publish(t.Context(), m).Get(t.Context())
		return err
	}
	w.exchangeWith(p, c)
}

// exchangeWith covers own, external and imported events, empty messages and a malformed one.
func (w world) exchangeWith(p *peer, c service.Config) {
	t := w.t
	servicetest.Start(t, c)
	booked := marshal(t, &hotel.RoomBooked{RoomId: "7", Price: -1, Guest: "s3cret"})
	truncated := booked[:len(booked)-1]
	withNewField := append(protowire.AppendTag(booked, 99, protowire.VarintType), 1)
	p.send("hotel.events", "hotel.RoomBooked", truncated)
	p.send("hotel.events", "hotel.Undeclared", []byte{0xff})
	p.send("hotel.events", "hotel.RoomBooked", withNewField)
	p.send("hotel.events", "hotel.DayEnded", marshal(t, &hotel.DayEnded{}))
	p.send("hotel.kitchen", "meal.served@1", marshal(t, &hotel.MealServed{Dish: "soup"}))
	for _, door := range []*hotel.DoorEvent{
		{Kind: "opened", Id: "1",
			Event: &hotel.DoorEvent_Opened_{Opened: &hotel.DoorEvent_Opened{Door: "front"}}},
		{Kind: "painted", Id: "2"},
		{Kind: "locked", Id: "3",
			Event: &hotel.DoorEvent_Locked_{Locked: &hotel.DoorEvent_Locked{}}},
	} {
		p.send("hotel.doors", "", marshal(t, door))
	}

	p.want(&hotel.BeerOrdered{RoomId: "7", Count: 2})
	p.want(&hotel.BarClosed{})
	w.wantRows("SELECT room_id || ' ' || price FROM tabs", "7 -1")
	w.wantRows("SELECT event || payload FROM diary ORDER BY 1",
		`beer.ordered{"room_id":"7","count":2}`, `door.locked{"code":0}`,
		`door.opened{"door":"front"}`, `meal.served{"dish":"soup"}`)
	w.wantRows("SELECT encode(payload, 'hex') FROM inbox_dead", fmt.Sprintf("%x", truncated))
	parked := servicetest.Command(t, operate.Config{Service: w.config(nil)}, "inbox list --json")
	if wantText(t, parked, "truncated or malformed"); strings.Contains(parked, "s3cre") {
		t.Errorf("personal data is shown in\n%s", parked)
	}
}
