//go:build servers

package servertest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

func TestStreamsThatLoseEventsAreRisksUnlikeSizeLimits(t *testing.T) {
	t.Parallel()
	type config = jetstream.StreamConfig
	for want, change := range map[string]func(*config){
		"FileStorage":       func(c *config) { c.Storage = jetstream.MemoryStorage },
		"LimitsPolicy":      func(c *config) { c.Retention = jetstream.InterestPolicy },
		"AsyncPersistMode":  func(c *config) { c.PersistMode = jetstream.AsyncPersistMode },
		"MaxMsgsPerSubject": func(c *config) { c.MaxMsgsPerSubject = 1 },
		"":                  func(c *config) { c.MaxMsgs, c.MaxMsgsPerSubject = 100, 10 },
	} {
		p := publisher(t, newWorld(t, change).js)
		transporttest.ExpectRisk(t, p, "orders.placed", want)
		transporttest.ExpectRisk(t, p, "missing", "")
	}
}

func TestStreamThatMayNotBeReadIsNoRisk(t *testing.T) {
	s := hosted(t, func(o *server.Options) {
		o.Users = []*server.User{
			{Username: "admin", Password: "hunter2"},
			{Username: "relay", Permissions: &server.Permissions{
				Publish: &server.SubjectPermission{Allow: []string{"orders"}},
			}},
		}
	})
	_, err := administer(t, s).CreateStream(t.Context(),
		jetstream.StreamConfig{Name: "orders", Storage: jetstream.MemoryStorage})
	check(t, err)

	t.Setenv("OUTBOXGEN_NATS_USERNAME", "relay")
	service := transporttest.New(t, fromEnv(), "orders")
	p, err := service.Transport.Publisher(t.Context(), service.Topology)
	check(t, err)
	transporttest.ExpectRisk(t, p, "orders", "")
}

func joinCluster(t *testing.T) (map[string]*server.Server, jetstream.JetStream) {
	servers, urls := startCluster(t)
	conn, err := nats.Connect(urls, nats.Timeout(eventually.Patience))
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(eventually.Patience))
	check(t, err)
	return servers, js
}

func createOnCluster(t *testing.T, js jetstream.JetStream, config jetstream.StreamConfig) {
	repeatRequest(t, func(ctx context.Context) error {
		_, err := js.CreateStream(ctx, config)
		return err
	})
}

// awaitFindings waits until the findings of a check contain text, or until they do not.
func awaitFindings(t *testing.T, s *transporttest.Service, text string, want bool) {
	t.Helper()
	repeatRequest(t, func(ctx context.Context) error {
		found, err := s.Transport.Check(ctx, s.Topology)
		if err == nil && strings.Contains(fmt.Sprint(found), text) != want {
			err = fmt.Errorf("got the findings %v, want %q in them: %t", found, text, want)
		}
		return err
	})
}

func TestServersOwnStreamsUseTheClustersReplicas(t *testing.T) {
	_, js := joinCluster(t)
	createOnCluster(t, js, jetstream.StreamConfig{Name: "ready", Replicas: 3})
	createOnCluster(t, js, jetstream.StreamConfig{Name: "old"})
	createOnCluster(t, js, jetstream.StreamConfig{Name: "THEIRS", Subjects: []string{"theirs"}})
	s := transporttest.New(t, outboxnats.NewTransport(js, outboxnats.TransportConfig{}), "new")
	s.Topology.Topics, s.Topology.Consumers = []string{"new", "old", "theirs"}, nil
	wantReplicas := func(want string) {
		t.Helper()
		repeatRequest(t, func(ctx context.Context) error {
			return s.Transport.Ensure(ctx, s.Topology)
		})
		repeatRequest(t, func(ctx context.Context) error {
			var got []int
			for _, name := range []string{"new", "old", "THEIRS"} {
				stream, err := js.Stream(ctx, name)
				if err != nil {
					return err
				}
				got = append(got, stream.CachedInfo().Config.Replicas)
			}
			if fmt.Sprint(got) != want {
				return fmt.Errorf("got the replicas %v, want %s", got, want)
			}
			return nil
		})
	}

	wantReplicas("[3 1 1]")
	awaitFindings(t, s, "run setup", true)

	s.Topology.Upgrade = true
	wantReplicas("[3 3 1]")
	awaitFindings(t, s, "run setup", false)
	s.ExpectProblems("topic theirs: its stream's replica count is 1")
}

func TestServersCheckCountsATiersStorageOnce(t *testing.T) {
	const limit, size = 2_000_000, 100_000
	servers, js := joinCluster(t)
	for _, s := range servers {
		check(t, s.GlobalAccount().UpdateJetStreamLimits(map[string]server.JetStreamAccountLimits{
			"R3": {MaxStore: limit, MaxMemory: -1, MaxStreams: -1, MaxConsumers: -1},
		}))
	}
	createOnCluster(t, js, jetstream.StreamConfig{Name: "orders", Replicas: 3})
	s := transporttest.New(t, outboxnats.NewTransport(js, outboxnats.TransportConfig{}), "orders")
	s.Topology.Consumers = nil

	stored := 0
	for _, percent := range []int{50, 85} {
		for ; stored < limit*percent/100; stored += size {
			repeatRequest(t, func(ctx context.Context) error {
				id := jetstream.WithMsgID(fmt.Sprint(stored))
				_, err := js.Publish(ctx, "orders", make([]byte, size), id)
				return err
			})
		}
		eventually.True(t, "the servers have exchanged their figures", func() bool {
			account, err := js.AccountInfo(t.Context())
			return err == nil && int(account.Tiers["R3"].Store) >= 3*stored
		})
		awaitFindings(t, s, "over 80% full", percent > 80)
	}
}
