//go:build unix && servers

package tails_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// connectNATS connects as TransportFromEnv does, but reconnects sooner.
func connectNATS(t *testing.T, url string) jetstream.JetStream {
	nc, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectBufSize(-1),
		nats.ReconnectWait(20*time.Millisecond), nats.Timeout(eventually.Patience),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	check(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	check(t, err)
	return js
}

func natsAt(t *testing.T, url string) func() transport.Transport {
	return func() transport.Transport {
		return outboxnats.NewTransport(connectNATS(t, url), outboxnats.TransportConfig{})
	}
}

func startNATS(t *testing.T, config natsenv.Config) *natsenv.Server {
	s, err := natsenv.Start(config)
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

// onStream returns a function that repeats a request about the topic's stream until it succeeds.
func onStream(
	t *testing.T, js jetstream.JetStream, request func(context.Context, jetstream.Stream) error,
) func() {
	return func() {
		eventually.Succeeds(t, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			stream, err := js.Stream(ctx, things)
			if err != nil {
				return err
			}
			return request(ctx, stream)
		})
	}
}

func reconfigure(t *testing.T, js jetstream.JetStream, edit func(*jetstream.StreamConfig)) func() {
	return onStream(t, js, func(ctx context.Context, stream jetstream.Stream) error {
		config := stream.CachedInfo().Config
		edit(&config)
		_, err := js.UpdateStream(ctx, config)
		return err
	})
}

func TestServersLostTailOfNATSIsPublishedAgain(t *testing.T) {
	t.Parallel()
	files := filepath.Join(t.TempDir(), "files")
	s := startNATS(t, natsenv.Config{StoreDir: files})
	transporttest.TestLostTail(t, transporttest.Broker{
		Open: natsAt(t, s.URL()), Files: files,
		Stop: s.Stop, Start: func() { check(t, s.Restart()) },
	})
}

func TestServersUpkeepOfNATSIsNoLoss(t *testing.T) {
	t.Parallel()
	s := natsenv.New(t)
	js := connectNATS(t, s.URL())
	limit := func(n int64) func() {
		return reconfigure(t, js, func(c *jetstream.StreamConfig) {
			c.MaxMsgs, c.Discard = n, jetstream.DiscardOld
		})
	}

	transporttest.TestNoLoss(t, natsAt(t, s.URL()),
		transporttest.Change{Name: "a restart", Do: func() { s.Stop(); check(t, s.Restart()) }},
		transporttest.Change{Name: "a deletion", Removes: true, Do: onStream(t, js,
			func(ctx context.Context, stream jetstream.Stream) error {
				return stream.DeleteMsg(ctx, stream.CachedInfo().State.LastSeq)
			})},
		transporttest.Change{Name: "a limit", Removes: true, Do: func() {
			limit(1)()
			limit(-1)()
		}},
		transporttest.Change{Name: "a purge and a restart", Removes: true, Do: func() {
			onStream(t, js, func(ctx context.Context, stream jetstream.Stream) error {
				return stream.Purge(ctx)
			})()
			s.Stop()
			check(t, s.Restart())
		}})
}

// The server's index can reach the disk before its messages, which it then counts as deleted.
func TestServersGapInNATSIsALossUnlessItsMessageWasSeenDeleted(t *testing.T) {
	t.Parallel()
	files := filepath.Join(t.TempDir(), "files")
	s := startNATS(t, natsenv.Config{StoreDir: files})
	js := connectNATS(t, s.URL())
	p := transporttest.NewProducer(t, "shop", natsAt(t, s.URL()))
	runRelay := func(keys int) {
		stop := p.Start("relay")
		p.Publish(keys)
		stop()
	}
	messages := func() (n uint64) {
		onStream(t, js, func(_ context.Context, stream jetstream.Stream) error {
			n = stream.CachedInfo().State.Msgs
			return nil
		})()
		return n
	}

	runRelay(3)
	onStream(t, js, func(ctx context.Context, stream jetstream.Stream) error {
		return stream.DeleteMsg(ctx, 3)
	})()
	rows := p.Count("app_outbox_position")
	stop := p.Start("relay")
	eventually.True(t, "the relay forgets the position",
		func() bool { return p.Count("app_outbox_position") > rows })
	stop()

	s.Stop()
	block := filepath.Join(files, "jetstream", "$G", "streams", things, "msgs", "1.blk")
	synced, err := os.ReadFile(block)
	check(t, errors.Join(err, s.Restart()))
	runRelay(4)
	if n := p.Resent.Load(); n > 0 {
		t.Fatalf("%d events were resent after a deletion and a restart", n)
	}

	s.Stop()
	check(t, errors.Join(os.WriteFile(block, synced, 0o600), s.Restart()))
	if n := messages(); n != 2 {
		t.Fatalf("the stream has %d messages after the power failure, want 2", n)
	}
	p.Start("relay")
	eventually.True(t, "the lost events return", func() bool { return messages() >= 6 })
}

func startNATSCluster(t *testing.T) (servers map[string]*server.Server, urls string) {
	servers = map[string]*server.Server{}
	seed := "nats://127.0.0.1:0" // JetStream requires a route, even on the first server
	for n := range 3 {
		s, err := server.NewServer(&server.Options{
			ServerName: fmt.Sprint("s", n), Host: "127.0.0.1", Port: server.RANDOM_PORT,
			JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true,
			Cluster: server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: server.RANDOM_PORT},
			Routes:  server.RoutesFromStr(seed),
		})
		check(t, err)
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		if !s.ReadyForConnections(eventually.Patience) {
			t.Fatal("the server is not ready")
		}
		servers[s.Name()], urls = s, urls+","+s.ClientURL()
		seed = "nats://" + s.ClusterAddr().String()
	}
	return servers, strings.TrimPrefix(urls, ",")
}

func TestServersKilledLeaderOfNATSIsNoLoss(t *testing.T) {
	servers, urls := startNATSCluster(t)
	js := connectNATS(t, urls)
	scaleTo := func(replicas int) {
		reconfigure(t, js, func(c *jetstream.StreamConfig) { c.Replicas = replicas })()
		onStream(t, js, func(_ context.Context, stream jetstream.Stream) error {
			current := 1
			for _, peer := range stream.CachedInfo().Cluster.Replicas {
				if peer.Current {
					current++
				}
			}
			if current != replicas {
				return fmt.Errorf("%d replicas are current, want %d", current, replicas)
			}
			return nil
		})()
	}

	transporttest.TestNoLoss(t, natsAt(t, urls),
		transporttest.Change{Name: "scaling", Do: func() { scaleTo(1); scaleTo(3) }},
		transporttest.Change{Name: "a failover", Do: onStream(t, js,
			func(_ context.Context, stream jetstream.Stream) error {
				leader, found := servers[stream.CachedInfo().Cluster.Leader]
				if !found {
					return fmt.Errorf("the stream has no leader")
				}
				leader.Shutdown()
				return nil
			})})
}

func TestServersNewStreamOfNATSIsReported(t *testing.T) {
	t.Parallel()
	s := natsenv.New(t)
	js := connectNATS(t, s.URL())
	expectReplacement(t, natsAt(t, s.URL()), onStream(t, js,
		func(ctx context.Context, stream jetstream.Stream) error {
			check(t, js.DeleteStream(ctx, things))
			_, err := js.CreateStream(ctx, stream.CachedInfo().Config)
			return err
		}))
}

func TestServersUserOfNATSWhoMayNotReadIsNotHeld(t *testing.T) {
	t.Parallel()
	s := startNATS(t, natsenv.Config{Configure: func(o *server.Options) {
		o.Users = []*server.User{{Username: "relay", Password: "secret",
			Permissions: &server.Permissions{
				Publish: &server.SubjectPermission{Deny: []string{"$JS.API.STREAM.MSG.GET.>"}},
			}}}
	}})
	expectDenial(t, natsAt(t, strings.Replace(s.URL(), "//", "//relay:secret@", 1)))
}
