package transport_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// recordingTransport notes what a router asks of it.
type recordingTransport struct {
	transport.Base
	publisher outboxtest.RecordingPublisher
	ensureErr error
	calls     []string
}

func (r *recordingTransport) Ensure(_ context.Context, t transport.Topology) error {
	r.calls = append(r.calls, fmt.Sprint("ensure ", t.AllTopics()))
	return r.ensureErr
}

func (r *recordingTransport) Publisher(
	context.Context, transport.Topology,
) (outbox.Publisher, error) {
	return &r.publisher, nil
}

func (r *recordingTransport) Subscriber(
	_ context.Context, t transport.Topology, c transport.Consumer, _ subscribe.Config,
) (transport.Subscriber, error) {
	r.calls = append(r.calls, fmt.Sprint("subscribe ", c.Name, " of ", len(t.Consumers)))
	return nil, nil
}

func (r *recordingTransport) Close() error {
	r.calls = append(r.calls, "close")
	return nil
}

func routedTopology() transport.Topology {
	return transport.Topology{
		Topics: []string{"orders", "partners", "resellers"},
		Consumers: []transport.Consumer{
			{Name: "stock", Topics: []string{"orders"}, FormerTopics: []string{"sales"}},
			{Name: "replies", Topics: []string{"partners"}},
		},
	}
}

func TestRouterGivesEachTransportOnlyItsOwnTopicsAndConsumers(t *testing.T) {
	t.Parallel()
	var hooks, broker recordingTransport
	topology := routedTopology()
	r := transport.NewRouter(
		map[string]transport.Transport{"partners": &hooks, "resellers": &hooks}, &broker)

	p, err := r.Publisher(t.Context(), topology)
	if err = errors.Join(err, r.Ensure(t.Context(), topology)); err != nil {
		t.Fatal(err)
	}
	for _, topic := range topology.Topics {
		err = errors.Join(err, p.Publish(t.Context(), &outbox.Message{Topic: topic}))
	}
	for _, c := range topology.Consumers {
		_, failure := r.Subscriber(t.Context(), topology, c, subscribe.Config{})
		err = errors.Join(err, failure)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}

	for got, want := range map[*recordingTransport]string{
		&hooks:  "2 [ensure [partners resellers] subscribe replies of 1 close]",
		&broker: "1 [ensure [orders sales] subscribe stock of 1 close]",
	} {
		if got := fmt.Sprint(len(got.publisher.Messages()), got.calls); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRouterRefusesWhatItCannotRoute(t *testing.T) {
	t.Parallel()
	type byTopic = map[string]transport.Transport
	hooks, broker := new(recordingTransport), new(recordingTransport)
	captured := routedTopology()
	captured.HeartbeatTopic = "heartbeats"
	split := transport.NewRouter(byTopic{"sales": hooks}, broker)
	partial := transport.NewRouter(byTopic{"partners": hooks}, nil)

	for want, err := range map[string]error{
		"stock reads orders and sales":      split.CheckCodecs(routedTopology()),
		"no transport for the topic orders": partial.CheckCodecs(routedTopology()),
		"Debezium":                          transport.NewRouter(nil, broker).CheckCodecs(captured),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}

func TestRouterWarnsOfAMisspeltTopic(t *testing.T) {
	t.Parallel()
	r := transport.NewRouter(map[string]transport.Transport{"partnres": new(recordingTransport)},
		new(recordingTransport))
	found, err := r.Check(t.Context(), routedTopology())
	if err != nil || len(found) != 1 || found[0].Topic != "partnres" {
		t.Errorf("got %v and error %v, want a warning of partnres", found, err)
	}
}

func TestOneBrokersOutageDoesNotHideAnothersRefusal(t *testing.T) {
	t.Parallel()
	denied := errors.New("denied")
	down := &recordingTransport{ensureErr: outbox.ErrUnreachable}
	r := transport.NewRouter(map[string]transport.Transport{"partners": down},
		&recordingTransport{ensureErr: denied})
	err := r.Ensure(t.Context(), routedTopology())
	if !errors.Is(err, denied) || errors.Is(err, outbox.ErrUnreachable) {
		t.Errorf("got error %v, want only the refusal", err)
	}
}
