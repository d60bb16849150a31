package rival

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// asyncWindow is how many asynchronous publishes may be unacknowledged when the client alone
// publishes.
const asyncWindow = 4096

// Streamer is an outbox that can publish to a stream.
type Streamer interface {
	Keeper
	// drainTo is Contestant.Drain, where an event is published when the stream has acknowledged
	// it. It need not count what the stream holds.
	drainTo(ctx context.Context, db *lab.Database, n int, s *stream) (time.Duration, error)
}

// ToJetStream is a contestant that publishes to a JetStream server. Each drain has a new server,
// whose start and end are not counted.
type ToJetStream struct{ Streamer }

// Name implements Contestant.
func (j ToJetStream) Name() string { return j.Streamer.Name() + ", to JetStream" }

// Drain implements Contestant. The stream must hold n events afterwards.
func (j ToJetStream) Drain(ctx context.Context, db *lab.Database, n int) (time.Duration, error) {
	return onStream(ctx, n, func(s *stream) (time.Duration, error) {
		return j.drainTo(ctx, db, n, s)
	})
}

// stream is the only one of a JetStream server of its own. It is kept in files and takes orders.
type stream struct {
	jetstream.Stream
	js jetstream.JetStream
}

// onStream calls publish with a new stream, and returns an error unless that holds n messages
// afterwards.
func onStream(
	ctx context.Context, n int, publish func(*stream) (time.Duration, error),
) (took time.Duration, err error) {
	err = withStream(ctx, func(s *stream) (err error) {
		took, err = publish(s)
		return errors.Join(err, s.expect(ctx, n))
	})
	return took, err
}

// withStream calls f with the empty stream of a new server.
func withStream(ctx context.Context, f func(*stream) error) (err error) {
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	conn, err := nats.Connect(server.URL())
	if err != nil {
		return fmt.Errorf("bench: connect to JetStream: %w", err)
	}
	defer conn.Close()
	s, err := createStream(ctx, conn)
	if err != nil {
		return fmt.Errorf("bench: create a stream: %w", err)
	}
	return f(s)
}

func createStream(ctx context.Context, conn *nats.Conn) (*stream, error) {
	js, err := jetstream.New(conn)
	if err != nil {
		return nil, err
	}
	created, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "ORDERS", Subjects: []string{Order{}.EventType().Topic},
		Storage: jetstream.FileStorage,
	})
	return &stream{created, js}, err
}

// expect returns an error unless the stream holds n messages. It asks even if ctx has ended.
func (s *stream) expect(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopLimit)
	defer cancel()
	info, err := s.Info(ctx)
	if err != nil {
		return fmt.Errorf("bench: count what the stream holds: %w", err)
	}
	return exactly(n, int64(info.State.Msgs))
}

// cloudEvent returns the message that outboxnats makes of an order's event, written by hand. The
// stream drops a second one with the same id.
func cloudEvent(id string, created time.Time, o Order, payload []byte) *nats.Msg {
	t := o.EventType()
	return &nats.Msg{Subject: t.Topic, Data: payload, Header: nats.Header{
		"ce-specversion":      {"1.0"},
		"ce-id":               {id},
		"ce-type":             {t.String()},
		"ce-source":           {events.Service},
		"ce-datacontenttype":  {eventstore.ContentType},
		"ce-partitionkey":     {o.EventKey()},
		"ce-time":             {created.UTC().Format(time.RFC3339Nano)},
		jetstream.MsgIDHeader: {id + "/" + t.String()},
	}}
}
