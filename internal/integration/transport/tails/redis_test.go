//go:build unix && servers

package tails_test

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/integration/transport/transporttest"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

func redisAt(url string) func() transport.Transport {
	return func() transport.Transport {
		return outboxredis.NewTransport(url, outboxredis.TransportConfig{})
	}
}

func adminOf(t *testing.T, s *redisenv.Server) *redis.Client {
	admin := redis.NewClient(&redis.Options{Addr: s.Address(), ReadTimeout: eventually.Patience})
	t.Cleanup(func() { _ = admin.Close() })
	return admin
}

func brokerOf(t *testing.T, s *redisenv.Server) transporttest.Broker {
	return transporttest.Broker{
		Open: redisAt(s.URL()), Files: s.AppendOnlyDir(),
		Stop: s.Kill, Start: func() { check(t, s.Restart(t.Context())) },
	}
}

func TestServersLostTailOfRedisIsPublishedAgain(t *testing.T) {
	t.Parallel()
	s := redisenv.New(t, redisenv.Default(), redisenv.SurvivesKill)
	transporttest.TestLostTail(t, brokerOf(t, s))
}

// Without an older entry, the lost ones could have been trimmed, or be those of a deleted stream.
func TestServersLostTailOfAnEmptyRedisStreamIsPublishedAgain(t *testing.T) {
	t.Parallel()
	for name, earlierEvents := range map[string]int{"new": 0, "trimmed": 3} {
		t.Run(name, func(t *testing.T) {
			s := redisenv.New(t, redisenv.Default(), redisenv.SurvivesKill)
			admin, b := adminOf(t, s), brokerOf(t, s)
			p := transporttest.NewProducer(t, "shop", b.Open)
			other := transporttest.NewProducer(t, "other", b.Open)
			stop := other.Start("relay")
			other.Publish(earlierEvents)
			eventually.True(t, "the stream is set up", func() bool {
				return admin.Exists(t.Context(), "{things}::identity").Val() == 1
			})
			stop()
			check(t, admin.XTrimMaxLen(t.Context(), things, 0).Err())

			losePower := b.Sync(t)
			stop = p.Start("relay")
			p.Publish(5)
			stop()
			losePower()
			check(t, admin.Do(t.Context(), "xadd", things, "*", "payload", "later").Err())

			p.Start("relay")
			eventually.Equal(t, "the resent events", p.Resent.Load, 5)
		})
	}
}

func TestServersUpkeepOfRedisIsNoLoss(t *testing.T) {
	t.Parallel()
	s := redisenv.New(t, redisenv.Default(), "appendfsync always")
	admin := adminOf(t, s)
	restart := func() { s.Kill(); check(t, s.Restart(t.Context())) }
	trimTo := func(n int64) { check(t, admin.XTrimMaxLen(t.Context(), things, n).Err()) }

	transporttest.TestNoLoss(t, redisAt(s.URL()),
		transporttest.Change{Name: "a restart", Do: restart},
		transporttest.Change{Name: "a deletion", Removes: true, Do: func() {
			last := admin.XRevRangeN(t.Context(), things, "+", "-", 1).Val()[0]
			check(t, admin.XDel(t.Context(), things, last.ID).Err())
		}},
		transporttest.Change{Name: "a trim", Removes: true, Do: func() { trimTo(1) }},
		transporttest.Change{Name: "a purge and a restart", Removes: true, Do: func() {
			trimTo(0)
			restart()
		}},
		transporttest.Change{Name: "a new replica", Do: func() {
			primary := strings.Replace(s.Address(), ":", " ", 1)
			redisenv.New(t, redisenv.Default(), "replicaof "+primary)
			eventually.True(t, "the replica is online", func() bool {
				info := admin.Info(t.Context(), "replication").Val()
				return strings.Contains(info, "state=online")
			})
		}})
}

func TestServersFailoverOfRedisIsNoLoss(t *testing.T) {
	t.Parallel()
	watched := redisenv.NewWatched(t, redisenv.Default())
	transporttest.TestNoLoss(t, redisAt(watched.URL()),
		transporttest.Change{Name: "a failover", Do: func() { watched.FailOver(t) }})
}

func TestServersNewStreamOfRedisIsReported(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"del", "flushall"} {
		t.Run(command, func(t *testing.T) {
			s := redisenv.New(t, redisenv.Default(), "appendfsync always")
			admin := adminOf(t, s)
			expectReplacement(t, redisAt(s.URL()), func() {
				if command == "del" {
					check(t, admin.Del(t.Context(), things).Err())
					check(t, admin.ClientKillByFilter(t.Context(), "type", "normal").Err())
					return
				}
				check(t, admin.FlushAll(t.Context()).Err())
				s.Kill()
				check(t, s.Restart(t.Context()))
			})
		})
	}
}

func TestServersUserOfRedisWhoMayNotReadIsNotHeld(t *testing.T) {
	t.Parallel()
	s := redisenv.New(t, redisenv.Default(), "user relay on >secret +@all ~things ~orders "+
		"~customers ~{*}:outboxgen* ~{*}::re* ~{*}::shortage") // without the key of the identity
	expectDenial(t, redisAt("redis://relay:secret@"+s.Address()))
}
