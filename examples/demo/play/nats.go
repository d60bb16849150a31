package play

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// NATS is NATS JetStream.
var NATS = Broker{Start: startNATS, Connect: connectNATS}

// streams maps topics to streams.
var streams = map[string]string{OrderTopic: "ORDERS", StockTopic: "STOCK"}

// natsServer connects to each process through a breakable link.
type natsServer struct {
	*natsenv.Server
	conn             *nats.Conn
	js               jetstream.JetStream
	relay, inventory *link
	endLinks         context.CancelFunc
}

func startNATS(ctx context.Context) (Server, error) {
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return nil, err
	}
	s := &natsServer{Server: server}
	if err := s.open(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *natsServer) open(ctx context.Context) (err error) {
	s.conn, err = nats.Connect(s.Server.URL(), nats.MaxReconnects(-1), nats.ReconnectWait(interval))
	if err != nil {
		return err
	}
	if s.js, err = jetstream.New(s.conn); err != nil {
		return err
	}
	for topic, stream := range streams {
		if _, err := s.js.CreateStream(ctx, jetstream.StreamConfig{
			Name: stream, Subjects: []string{topic}, Duplicates: duplicateWindow,
		}); err != nil {
			return err
		}
	}
	links, end := context.WithCancel(context.Background())
	s.endLinks = end
	address := strings.TrimPrefix(s.Server.URL(), "nats://")
	if s.relay, err = newLink(links, address); err != nil {
		return err
	}
	s.inventory, err = newLink(links, address)
	return err
}

func (s *natsServer) Close() error {
	if s.endLinks != nil {
		s.endLinks()
	}
	if s.conn != nil {
		s.conn.Close()
	}
	return s.Server.Close()
}

func (s *natsServer) Name() string {
	return "NATS JetStream " + s.conn.ConnectedServerVersion() + ", in this process"
}

func (s *natsServer) URL(process string) string {
	switch process {
	case relayRole:
		return s.relay.url()
	case inventoryRole:
		return s.inventory.url()
	default:
		return s.Server.URL()
	}
}

func (s *natsServer) Count(ctx context.Context, topic string) (int, error) {
	stream, err := s.js.Stream(ctx, streams[topic])
	if err != nil {
		return 0, err
	}
	return int(stream.CachedInfo().State.Msgs), nil
}

func (s *natsServer) Unhandled(ctx context.Context) (int, error) {
	consumer, err := s.js.Consumer(ctx, streams[OrderTopic], inventoryRole)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return s.Count(ctx, OrderTopic)
	}
	if err != nil {
		return 0, err
	}
	info := consumer.CachedInfo()
	return int(info.NumPending) + info.NumAckPending, nil
}

func (s *natsServer) Last(ctx context.Context, n int) (last []Record, err error) {
	stream, err := s.js.Stream(ctx, streams[OrderTopic])
	if err != nil {
		return nil, err
	}
	newest := stream.CachedInfo().State.LastSeq
	for i := range n {
		m, err := stream.GetMsg(ctx, newest-uint64(i))
		if err != nil {
			return nil, err
		}
		last = append(last,
			Record{EventID: m.Header.Get("ce-id"), Data: string(m.Data), Time: m.Time})
	}
	return last, nil
}

func (s *natsServer) Purge(ctx context.Context) error {
	stream, err := s.js.Stream(ctx, streams[OrderTopic])
	if err != nil {
		return err
	}
	return stream.Purge(ctx)
}

func (s *natsServer) LoseAnswer() <-chan struct{} {
	return s.relay.breakAfter("PUB " + OrderTopic + " ")
}

func (s *natsServer) LoseAcknowledgement() <-chan struct{} { return s.inventory.breakAt("+ACK") }

func (s *natsServer) Mend() {
	s.relay.mend()
	s.inventory.mend()
}

// duplicateWindow is the shortest that JetStream allows, to show what consumers receive after it.
const duplicateWindow = 100 * time.Millisecond

func (s *natsServer) Deduplication() (string, time.Duration) {
	return fmt.Sprintf("JetStream itself drops an id that it has seen within its duplicate "+
		"window:\n  by default 2 minutes, here %v.", duplicateWindow), duplicateWindow
}

type natsClient struct {
	conn *nats.Conn
	js   jetstream.JetStream
}

func connectNATS(url string) (Client, error) {
	// A relay survives outages of the broker, so its connection must never give up.
	conn, err := nats.Connect(url, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.ReconnectWait(time.Second))
	if err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	js, err := jetstream.New(conn)
	return &natsClient{conn, js}, err
}

func (c *natsClient) Close() { c.conn.Close() }

func (c *natsClient) Publish(ctx context.Context, data string) error {
	_, err := c.js.Publish(ctx, OrderTopic, []byte(data))
	return err
}

func (c *natsClient) Publisher() (outbox.Publisher, error) {
	return outboxnats.NewPublisher(c.js, outboxnats.PublisherConfig{})
}

func (c *natsClient) Subscribe(ctx context.Context, inventory inbox.Handler) error {
	config := outboxnats.OrderedConfig{
		Stream:   streams[OrderTopic],
		Consumer: jetstream.ConsumerConfig{Durable: inventoryRole, AckWait: AckWait},
	}
	subscriber, err := outboxnats.NewOrderedSubscriber(ctx, c.js, inventory, config)
	if err != nil {
		return err
	}
	return subscriber.Run(ctx)
}
