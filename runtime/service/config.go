package service

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/stores"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Store is any generated store, or a wrapper that embeds one.
type Store interface{ storage.Operator }

// Config describes a service. It needs Handlers, and either Store or Stores.
type Config struct {
	Store Store
	// RelayStore, if set, is a second store on the same database, with its own connection pool. The
	// relay and /readyz use it, so that slow handlers cannot take all their connections.
	RelayStore Store
	// Stores runs the service on several databases or schemas. It replaces Store, RelayStore and
	// CheckMigrations. Handlers then only describes the catalogue, so bind it to an empty store.
	Stores *stores.Config
	// Transport connects the relay and the consumers to a broker. Run closes it. A service with
	// only jobs and endpoints needs none.
	Transport transport.Transport
	// Codec is required if a topic of the catalogue has a codec; see package outboxregistry.
	Codec transport.Codec
	// Handlers is the result of the generated Handlers.Bind.
	Handlers binding.Set
	// CheckMigrations, if set, returns nil once all of this release's migrations are applied. Until
	// then the service logs the error, takes no work and is not ready. See [GooseCheck].
	CheckMigrations func(context.Context) error
	// CheckLogin, if set, opens a new connection to the database, as packages pglogin and
	// mysqllogin do. It is called every 30 s, so that the service can report rejected credentials
	// while its older connections still work.
	CheckLogin func(context.Context) error

	// Roles selects from relay, consume, work and serve. Defaults to all that the service has.
	Roles []string
	// Consumers and Queues select handlers by name. Each defaults to all.
	Consumers, Queues []string

	// Relay configures the relay. Its WaitForSchema applies to consumers and jobs too.
	Relay outbox.Config
	// Subscriber configures each consumer's subscriber.
	Subscriber subscribe.Config
	// KeepSlowSets lets a slow set or batch run until its timeout. By default it is split after
	// five seconds, or the consumer's cancel_slow_after, so that one key cannot delay the others.
	KeepSlowSets bool
	// Jobs configures the job runner. Workers, if set, overrides each queue's number of workers.
	Jobs    jobs.Config
	Workers int
	// API configures the endpoints' server.
	API APIConfig

	// Listen is the address of /healthz, /readyz and /metrics. By default they are not served; see
	// [Service.Probes].
	Listen string
	// Health watches the roles. Defaults to a new monitor.
	Health *health.Monitor
	// Logger is for the service, and for each role that has none. Defaults to slog.Default().
	Logger *slog.Logger
	// Metrics receives the measurements of every role. If it is also an http.Handler, as
	// outboxprom.Observer is, it serves /metrics.
	Metrics metrics.Observer
	// Telemetry, if set, starts exporters before the roles start; see package outboxotlp. It
	// returns an observer, which may be nil, and a function to call after the roles have stopped.
	Telemetry func(context.Context) (metrics.Observer, func(context.Context) error, error)
	// Variables lists the OUTBOXGEN_ environment variables that the program reads, apart from the
	// transport's and the codec's. Run warns of any others.
	Variables []string
}

// APIConfig configures the HTTP server of the serve role.
type APIConfig struct {
	// Listen is the server's address. Defaults to 127.0.0.1:8080.
	Listen string
	// DrainTimeout is how long running requests may continue at shutdown. Defaults to 30 s.
	DrainTimeout time.Duration
}

func (c Config) withDefaults() Config {
	c.RelayStore = cmp.Or(c.RelayStore, c.Store)
	c.Health = cmp.Or(c.Health, new(health.Monitor))
	c.Relay.Logger = cmp.Or(c.Relay.Logger, c.Logger)
	c.Jobs.Logger = cmp.Or(c.Jobs.Logger, c.Logger)
	c.Subscriber.Logger = cmp.Or(c.Subscriber.Logger, c.Logger)
	c.Logger = logs.Limit(cmp.Or(c.Logger, c.Relay.Logger, slog.Default()))
	c.Subscriber.WaitForSchema = c.Subscriber.WaitForSchema || c.Relay.WaitForSchema
	c.Subscriber.Decoders = c.Decoders()
	c.API.Listen = cmp.Or(c.API.Listen, "127.0.0.1:8080")
	c.API.DrainTimeout = cmp.Or(c.API.DrainTimeout, 30*time.Second)
	if c.Relay.Types == nil {
		c.Relay.Types = c.Handlers.Types
	}
	if len(c.Roles) == 0 {
		c.Roles = c.availableRoles()
	}
	c.Roles = slices.Compact(slices.Sorted(slices.Values(c.Roles)))
	return c
}

func (c Config) availableRoles() (names []string) {
	if c.Transport != nil {
		names = append(names, "relay")
	}
	if len(c.handledConsumers())+len(c.Consumers) > 0 {
		names = append(names, "consume")
	}
	if len(c.handledQueues())+len(c.Queues) > 0 {
		names = append(names, "work")
	}
	if e := c.Handlers.Endpoints; e != nil && e.Handled {
		names = append(names, "serve")
	}
	return names
}

// Topology returns the topics and subscriptions that the service needs, whichever roles it runs.
func (c Config) Topology() transport.Topology {
	t := transport.Topology{
		Service: c.Handlers.Service, CodecTopics: c.codecTopics(), Codec: c.Codec,
		Types: c.Handlers.Types, Logger: cmp.Or(c.Subscriber.Logger, c.Logger, c.Relay.Logger),
		RetainsEvents: c.Handlers.RetainsEvents,
	}
	for _, e := range c.Handlers.Types {
		if e.External || slices.Contains(c.Handlers.Imported, e.String()) {
			continue
		}
		t.Topics = append(t.Topics, e.Topic)
		if store := parts.Of(c.Store).Capture; store != nil && e.Captured {
			t.HeartbeatTopic = store.HeartbeatTopic()
		}
	}
	slices.Sort(t.Topics)
	t.Topics = slices.Compact(t.Topics)
	for _, b := range c.Handlers.Consumers {
		consumer := transport.Consumer{Name: b.Name, Group: b.Group, FormerTopics: b.FormerTopics}
		if b.Inbox != nil {
			config := b.Inbox.Config()
			consumer.Topics, consumer.Since = config.Topics, config.Since
		}
		if b.Handled {
			consumer.Handler = b.Inbox
		}
		t.Consumers = append(t.Consumers, consumer)
	}
	return t
}
