//go:build unix && servers

package redis_test

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

func TestServersEventsFollowAStreamToAnotherNode(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	nodes := redisenv.NewCluster(t, build)
	w := &world{T: t}
	w.use(nodes[1].URL(), outboxredis.TransportConfig{})
	r := w.start(w.subscribe())
	w.publish("a")
	w.wantHandled(r, "a")

	moveSlot(t, nodes)
	w.publishEventually("b")
	w.wantHandled(r, "a", "b")
	wantNoText(t, r.logged(), "lost")

	for _, node := range nodes {
		check(t, connect(t, node).ConfigSet(t.Context(), "appendonly", "no").Err())
	}
	wantText(t, w.findings(), "problem the node 127.0.0.1:", "appendonly no")
}

func TestServersEventsFollowAFailoverInACluster(t *testing.T) {
	t.Parallel()
	build := redisenv.Default()
	nodes := redisenv.NewCluster(t, build)
	_, owner := slotOf(t, nodes)
	primary, standby := nodes[owner], redisenv.AddReplica(t, build, nodes, owner)
	w := &world{T: t, admin: connect(t, standby)}
	w.use(primary.URL(), outboxredis.TransportConfig{Replicas: 1})
	r := w.start(w.subscribe())
	w.publishEventually("a")
	w.wantHandled(r, "a")

	primary.Kill()
	w.do("cluster", "failover", "takeover")
	check(t, primary.Restart(t.Context()))
	w.publishEventually("b")
	w.wantHandled(r, "a", "b")
}

// slotOf returns the topic's hash slot, and the index of the node that has it at first.
func slotOf(t *testing.T, nodes []*redisenv.Server) (slot int64, owner int) {
	slot, err := connect(t, nodes[0]).ClusterKeySlot(t.Context(), topic).Result()
	check(t, err)
	return slot, min(int(slot/5461), 2)
}

// moveSlot moves the topic's keys to the next node, as redis-cli does when it reshards.
func moveSlot(t *testing.T, nodes []*redisenv.Server) {
	ctx := t.Context()
	slot, owner := slotOf(t, nodes)
	target := nodes[(owner+1)%3]
	from, to := connect(t, nodes[owner]), connect(t, target)
	fromID, toID := from.ClusterMyID(ctx).Val(), to.ClusterMyID(ctx).Val()
	host, port, _ := strings.Cut(target.Address(), ":")

	check(t, to.Do(ctx, "cluster", "setslot", slot, "importing", fromID).Err())
	check(t, from.Do(ctx, "cluster", "setslot", slot, "migrating", toID).Err())
	migrate := []any{"migrate", host, port, "", 0, eventually.Patience.Milliseconds(), "keys"}
	for _, key := range from.ClusterGetKeysInSlot(ctx, int(slot), 100).Val() {
		migrate = append(migrate, key)
	}
	check(t, from.Do(ctx, migrate...).Err())
	check(t, to.Do(ctx, "cluster", "setslot", slot, "node", toID).Err())
	check(t, from.Do(ctx, "cluster", "setslot", slot, "node", toID).Err())
}
