//go:build unix && servers

package faults_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func init() {
	dialers["redis"] = func(url string) (client, error) { return dialRedis(url), nil }
}

func TestServersFaultsOnRedis(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	server := redisenv.New(t, build, redisenv.SurvivesKill)
	admin := redis.NewClient(&redis.Options{Addr: server.Address(), ReadTimeout: patience})
	b := singleRedis{openRedis(t, server.URL(), admin), server}
	runWithReplicas(t, func(*world) broker { return b })
}

func TestServersFaultsOnRedisWithSentinel(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	servers := redisenv.NewWatched(t, build)
	admin := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: redisenv.MasterName, SentinelAddrs: []string{servers.Sentinel.Address()},
		ReadTimeout: patience,
	})
	b := watchedRedis{openRedis(t, servers.URL(), admin), servers}
	runWithReplicas(t, func(*world) broker { return b })
}

// singleRedis is a server that the processes reach through proxies.
type singleRedis struct {
	redisBroker
	server *redisenv.Server
}

func (b singleRedis) address(w *world, process string) string {
	_, address := w.through(process+" to the broker", b.server.Address())
	return "redis://" + address
}

func (b singleRedis) faults(w *world) []fault {
	return []fault{
		{"kill the broker", 2, func(*rand.Rand) string {
			b.server.Kill()
			must(w.T, b.server.Restart(w.Context()))
			return "and restart it"
		}},
		{"fill the broker", 1, func(random *rand.Rand) string {
			d := breather(random)
			must(w.T, b.admin.ConfigSet(w.Context(), "maxmemory", "1").Err())
			pause(w.Context(), d)
			must(w.T, b.admin.ConfigSet(w.Context(), "maxmemory", "0").Err())
			return fmt.Sprint("for ", d)
		}},
	}
}

// watchedRedis is a primary and a replica, whose addresses the processes get from a Sentinel.
type watchedRedis struct {
	redisBroker
	servers *redisenv.Watched
}

func (b watchedRedis) address(*world, string) string { return b.servers.URL() }

func (b watchedRedis) faults(w *world) []fault {
	return []fault{{"kill the broker's primary", 2, func(*rand.Rand) string {
		b.servers.FailOver(w.T)
		return "and promote its replica"
	}}}
}

// redisBroker reads the stream's state.
type redisBroker struct{ admin *redis.Client }

func openRedis(t *testing.T, url string, admin *redis.Client) redisBroker {
	t.Cleanup(func() { _ = admin.Close() })
	c := dialRedis(url)
	defer c.Close()
	must(t, c.transport.Ensure(t.Context(), redisTopology(nil)))
	return redisBroker{admin}
}

// unsettled counts the entries itself, instead of trusting the lag that the transport stores.
func (b redisBroker) unsettled(w *world) int {
	groups, err := b.admin.XInfoGroups(w.Context(), "things").Result()
	must(w.T, err)
	after := "(" + groups[0].LastDeliveredID
	unread, err := b.admin.XRange(w.Context(), "things", after, "+").Result()
	must(w.T, err)
	return int(groups[0].Pending) + len(unread)
}

func (b redisBroker) state() string {
	return b.admin.XInfoGroups(context.Background(), "things").String()
}

func (b redisBroker) messages(w *world) (all []message) {
	entries, err := b.admin.XRange(w.Context(), "things", "-", "+").Result()
	must(w.T, err)
	for _, entry := range entries {
		text, _, _ := strings.Cut(entry.ID, "-")
		milliseconds, err := strconv.ParseInt(text, 10, 64)
		must(w.T, err)
		field := func(name string) string {
			value, _ := entry.Values[name].(string)
			return value
		}
		all = append(all, w.message("ce-", field, time.UnixMilli(milliseconds)))
	}
	return all
}

type redisClient struct{ transport transport.Transport }

func dialRedis(url string) redisClient {
	config := outboxredis.TransportConfig{Lease: lease}
	if strings.Contains(url, "master_name") {
		config.Replicas = 1
	}
	return redisClient{outboxredis.NewTransport(url, config)}
}

func redisTopology(h inbox.Handler) transport.Topology {
	topics := []string{"things"}
	return transport.Topology{
		Topics:    topics,
		Consumers: []transport.Consumer{{Name: durable, Topics: topics, Handler: h}},
	}
}

func (c redisClient) Close() { _ = c.transport.Close() }

func (c redisClient) publisher() (outbox.BatchPublisher, error) {
	p, err := c.transport.Publisher(context.Background(), redisTopology(nil))
	if err != nil {
		return nil, err
	}
	return p.(outbox.BatchPublisher), nil
}

func (c redisClient) subscriber(
	ctx context.Context, h inbox.Handler, config subscribe.Config,
) (runner, error) {
	t := redisTopology(h)
	return c.transport.Subscriber(ctx, t, t.Consumers[0], config)
}
