package outboxwebhook

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/internal/runtime/pausing"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	outboxtransport "github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportConfig configures a Transport. A zero field selects its default.
type TransportConfig struct {
	// URL receives the events of every topic that Publisher.Endpoints does not list.
	URL string
	// Secrets sign the requests to URL and verify incoming ones; see Endpoint.
	Secrets []string
	// Senders verify the requests of other systems; see ReceiverConfig.
	Senders map[string]Verifier
	// Listen is the address on which the consumers receive events. It serves plain HTTP, so put a
	// proxy that terminates TLS in front of it. Defaults to 127.0.0.1:8090.
	Listen string
	// Name distinguishes this receiver from those at other URLs; see ReceiverConfig.
	Name string
	// MaxBytes limits the body of an incoming request; see ReceiverConfig.
	MaxBytes int
	// Publisher configures the publisher.
	Publisher PublisherConfig
}

// Transport connects a service through webhooks. Each event is posted only once, so all consumers
// share one server, which runs while any of their subscribers does.
type Transport struct {
	outboxtransport.Base
	//lint:ignore U1000 its unexported methods implement broker.Brokerless and broker.Receiving
	direct
	config TransportConfig
	env    outboxtransport.Env
	opened broker.Closers
	server sharedServer

	reload func() target // reads URL and Secrets again, if they come from variables
}

type direct = broker.Receiver

var (
	_ broker.Brokerless = (*Transport)(nil)
	_ broker.Receiving  = (*Transport)(nil)
)

// NewTransport returns a transport, which does not listen yet.
func NewTransport(config TransportConfig) *Transport {
	config.Listen = cmp.Or(config.Listen, "127.0.0.1:8090")
	return &Transport{config: config}
}

// TransportFromEnv is like NewTransport, but the WEBHOOK_ variables of docs/transports/webhooks.md
// and the OUTBOXGEN_WEBHOOK_TLS variables override config. If a variable is invalid, the
// transport's methods return an error.
//
// WEBHOOK_SENDERS adds senders, as in payments=stripe,repos=github. Their secrets are in variables
// named after their topics, such as WEBHOOK_PAYMENTS_SECRETS.
func TransportFromEnv(config TransportConfig) *Transport {
	var env outboxtransport.Env
	secure := env.ReloadingTLS("OUTBOXGEN_WEBHOOK_TLS")
	current := followTarget(&env, Endpoint{config.URL, config.Secrets}, secure() != nil)
	first := current()
	config.URL, config.Secrets = first.URL, first.Secrets
	config.MaxBytes = cmp.Or(env.Count("WEBHOOK_MAX_BYTES", 1<<30), config.MaxBytes)
	config.Listen = cmp.Or(env.String("WEBHOOK_LISTEN"), config.Listen)
	config.Name = cmp.Or(env.String("WEBHOOK_NAME"), config.Name)
	if env.Bool("WEBHOOK_TRUST_STATUSES") {
		config.Publisher.TrustStatuses = true
	}
	config.Senders = sendersFromEnv(&env, config.Senders)
	if secure() != nil {
		config.Publisher.Transport = broker.NewRotatingHTTP(newRoundTripper(), secure)
	}
	t := NewTransport(config)
	t.env, t.reload = env, current
	return t
}

// Variables implements transport.Transport.
func (t *Transport) Variables() []string { return t.env.Names() }

// Close implements transport.Transport.
func (t *Transport) Close() error { return t.opened.Close() }

// Check implements transport.Transport; see Publisher.CheckTopic.
func (t *Transport) Check(
	ctx context.Context, topology outboxtransport.Topology,
) ([]outboxtransport.Finding, error) {
	p, err := t.newPublisher(topology)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	var r report.Report
	for _, topic := range topology.Topics {
		r.About("", topic).Error(p.CheckTopic(ctx, topic))
	}
	runsHere := func(c outboxtransport.Consumer) bool { return c.Handler != nil }
	if slices.ContainsFunc(topology.Consumers, runsHere) {
		_, err := t.newReceiver(topology, subscribe.Config{MaxRetryDelay: time.Second})
		r.About("", "").Error(err)
	}
	for _, c := range topology.Consumers {
		checkBackoff(r.About(c.Name, ""), c.Handler, p.maxRetryAfter)
	}
	return r.Result()
}

// Publisher implements transport.Transport.
func (t *Transport) Publisher(
	_ context.Context, topology outboxtransport.Topology,
) (outbox.Publisher, error) {
	p, err := t.newPublisher(topology)
	if err != nil {
		return nil, err
	}
	t.opened.Add(p.Close)
	return p, nil
}

func (t *Transport) newPublisher(topology outboxtransport.Topology) (*Publisher, error) {
	config := t.config.Publisher
	config.Endpoints = map[string]Endpoint{}
	for _, topic := range topology.AllTopics() { // pending events may have a former topic
		if t.config.URL != "" || topology.Publishes(topic) {
			config.Endpoints[topic] = Endpoint{URL: t.config.URL, Secrets: t.config.Secrets}
		}
	}
	maps.Copy(config.Endpoints, t.config.Publisher.Endpoints)
	p, err := NewPublisher(config)
	if err == nil {
		for topic, e := range p.endpoints {
			if _, isListed := t.config.Publisher.Endpoints[topic]; !isListed {
				e.reload = t.reload
			}
		}
	}
	return p, t.explain(err, "WEBHOOK_URL and WEBHOOK_SECRETS")
}

// explain adds the variables that may have caused err. An invalid variable takes precedence.
func (t *Transport) explain(err error, variables string) error {
	if err != nil && len(t.Variables()) > 0 {
		err = fmt.Errorf("%w; check %s", err, variables)
	}
	return cmp.Or(t.env.Err(), err)
}

// Subscriber implements transport.Transport. It fails if any consumer runs elsewhere.
func (t *Transport) Subscriber(
	_ context.Context, topology outboxtransport.Topology, c outboxtransport.Consumer,
	config subscribe.Config,
) (outboxtransport.Subscriber, error) {
	open := func() (*Receiver, error) { return t.newReceiver(topology, config) }
	if _, err := open(); err != nil {
		return nil, err
	}
	user := &serverUser{sharedServer: &t.server, address: t.config.Listen, open: open}
	if pausing.New(c.Handler) != nil {
		user.consumer = c.Name
	}
	return user, nil
}

func (t *Transport) newReceiver(
	topology outboxtransport.Topology, config subscribe.Config,
) (*Receiver, error) {
	var handlers []inbox.Handler
	for _, c := range topology.Consumers {
		if c.Handler == nil {
			return nil, fmt.Errorf("outboxwebhook: consumer %s would miss the events that this "+
				"program acknowledges; run all consumers in one program", c.Name)
		}
		handlers = append(handlers, c.Handler)
	}
	r, err := NewReceiver(ReceiverConfig{
		Secrets: t.config.Secrets, Senders: t.config.Senders, Name: t.config.Name, Config: config,
		MaxBytes: t.config.MaxBytes,
	}, handlers...)
	if err == nil {
		r.reload = t.reload
	}
	return r, t.explain(err, "WEBHOOK_SECRETS and WEBHOOK_SENDERS")
}
