package outboxpubsub

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"cloud.google.com/go/pubsub/v2"
	"google.golang.org/api/option"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// TransportFromEnv returns a transport for the project PUBSUB_PROJECT_ID. On first use it loads
// Application Default Credentials. If a variable is invalid, the transport's methods return an
// error. It also reads these variables:
//
//   - PUBSUB_ENDPOINT is the HOST:PORT of a regional endpoint. A service that publishes needs it.
//   - PUBSUB_EMULATOR_HOST is the HOST:PORT of an emulator, which needs no credentials or TLS.
//   - PUBSUB_TOPICS overrides config.Topics, as in uploads=projects/media/topics/bucket-events.
//   - PUBSUB_SUBSCRIPTIONS overrides config.Subscriptions, as in indexer/uploads=shop-uploads.
//   - OUTBOXGEN_PUBSUB_ACCEPT_LOSS overrides config.AcceptLoss.
func TransportFromEnv(config TransportConfig) *Transport {
	t := &Transport{}
	id := t.env.String("PUBSUB_PROJECT_ID")
	if id == "" || strings.Contains(id, "/") {
		t.env.Errorf("set PUBSUB_PROJECT_ID to the id of a Google Cloud project")
	}
	endpoint, emulator := t.readAddress("PUBSUB_ENDPOINT"), t.readAddress("PUBSUB_EMULATOR_HOST")
	t.lacksEndpoint = endpoint == "" && emulator == ""
	if t.env.String(acceptVariable) != "" {
		config.AcceptLoss = t.env.Bool(acceptVariable)
	}
	config.Topics = t.readNames("PUBSUB_TOPICS", "TOPIC=NAME", config.Topics)
	config.Subscriptions = t.readNames("PUBSUB_SUBSCRIPTIONS", "CONSUMER/TOPIC=NAME",
		config.Subscriptions)
	t.configure(config, func() (currentClient, error) {
		client, err := newRenewingClient(func(watch grpc.DialOption) (*pubsub.Client, error) {
			return newClient(id, endpoint, emulator, watch)
		})
		if err != nil {
			return nil, err
		}
		t.opened.Add(client.close)
		return client.get, nil
	})
	return t
}

func (t *Transport) readAddress(variable string) string {
	address := t.env.String(variable)
	if _, _, err := net.SplitHostPort(address); address != "" && err != nil ||
		strings.Contains(address, "/") {
		t.env.Errorf("%s is invalid; use HOST:PORT", variable)
	}
	return address
}

// readNames returns the pairs that a variable lists, or names if it lists none.
func (t *Transport) readNames(variable, form string, names map[string]string) map[string]string {
	entries := broker.List(t.env.String(variable))
	if len(entries) == 0 {
		return names
	}
	names = map[string]string{}
	for _, entry := range entries {
		key, name, _ := strings.Cut(entry, "=")
		if key == "" || name == "" {
			t.env.Errorf("%s is invalid; list %s", variable, form)
		}
		names[key] = name
	}
	return names
}

func newClient(id, endpoint, emulator string, watch grpc.DialOption) (*pubsub.Client, error) {
	delays := backoff.DefaultConfig
	delays.MaxDelay = 5 * time.Second // the default would extend an outage by up to two minutes
	reconnect := grpc.WithConnectParams(
		grpc.ConnectParams{Backoff: delays, MinConnectTimeout: 20 * time.Second})
	if emulator != "" {
		// With a connection of its own, the client never looks for credentials.
		conn, err := grpc.NewClient(emulator, reconnect, watch,
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return nil, err
		}
		return pubsub.NewClient(context.Background(), id, option.WithGRPCConn(conn))
	}
	options := []option.ClientOption{
		option.WithGRPCDialOption(reconnect), option.WithGRPCDialOption(watch),
	}
	if endpoint != "" {
		options = append(options, option.WithEndpoint(endpoint))
	}
	client, err := pubsub.NewClient(context.Background(), id, options...)
	if err != nil {
		return nil, fmt.Errorf("load Application Default Credentials: %w", err)
	}
	return client, nil
}
