package redisenv

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// NewCluster starts a Cluster of three primaries for one test.
func NewCluster(t testing.TB, build Build) []*Server {
	t.Helper()
	var nodes []*Server
	for _, slots := range []string{"0 5460", "5461 10922", "10923 16383"} {
		node := newNode(t, build, nodes)
		check(t, node.await(t.Context(), "CLUSTER ADDSLOTSRANGE "+slots, "OK"))
		nodes = append(nodes, node)
	}

	for _, node := range nodes {
		check(t, node.await(t.Context(), "CLUSTER INFO", "cluster_state:ok"))
	}
	return nodes
}

// AddReplica starts a replica of the Cluster's node with the given index.
func AddReplica(t testing.TB, build Build, nodes []*Server, primary int) *Server {
	t.Helper()
	id, err := nodes[primary].ask("CLUSTER MYID")
	check(t, err)
	replica := newNode(t, build, nodes)
	// In a failover, the replica takes only those of its primary's slots that it has heard of.
	check(t, replica.await(t.Context(), "CLUSTER INFO", "cluster_slots_assigned:16384"))
	check(t, replica.await(t.Context(), "CLUSTER REPLICATE "+id, "+OK"))
	for _, node := range nodes {
		check(t, node.await(t.Context(), "CLUSTER NODES", "slave "+id))
	}
	return replica
}

// newNode starts a node, and introduces it to the others.
func newNode(t testing.TB, build Build, others []*Server) *Server {
	t.Helper()
	busPort, err := process.FreePort()
	check(t, err)
	node := New(t, build, "cluster-enabled yes", fmt.Sprint("cluster-port ", busPort),
		fmt.Sprint("cluster-node-timeout ", patience.Milliseconds()))
	meet := fmt.Sprintf("CLUSTER MEET 127.0.0.1 %d %d", node.port, busPort)
	for _, other := range others {
		check(t, other.await(t.Context(), meet, "OK"))
	}
	return node
}

// MasterName is the name under which a Watched's Sentinel knows the primary.
const MasterName = "events"

// Watched is a primary and one replica, with a Sentinel. The Sentinel is patient except during
// FailOver, so that a busy machine causes no failover.
type Watched struct {
	Sentinel *Server
	servers  [2]*Server
}

// NewWatched starts the three servers for one test.
func NewWatched(t testing.TB, build Build) *Watched {
	t.Helper()
	primary := New(t, build)
	w := &Watched{}
	w.servers[0] = primary
	w.servers[1] = New(t, build, fmt.Sprint("replicaof 127.0.0.1 ", primary.port))
	check(t, primary.await(t.Context(), "INFO replication", "state=online"))

	w.Sentinel = New(t, build,
		fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 1", MasterName, primary.port),
		"sentinel failover-timeout "+MasterName+" 5000")
	w.setPatience(t, patience)
	check(t, w.Sentinel.await(t.Context(), "INFO sentinel", "slaves=1"))
	return w
}

// setPatience sets how long a server must be silent until the Sentinel counts it as down.
func (w *Watched) setPatience(t testing.TB, d time.Duration) {
	t.Helper()
	set := fmt.Sprintf("SENTINEL SET %s down-after-milliseconds %d", MasterName, d.Milliseconds())
	check(t, w.Sentinel.await(t.Context(), set, "OK"))
}

// URL returns the URL by which a client finds the primary.
func (w *Watched) URL() string { return w.Sentinel.URL() + "?master_name=" + MasterName }

// FailOver kills the primary, waits until the Sentinel has promoted the replica, and starts the
// former primary again as a replica.
func (w *Watched) FailOver(t testing.TB) {
	t.Helper()
	state, err := w.Sentinel.ask("INFO sentinel")
	check(t, err)
	primary, replica := w.servers[0], w.servers[1]
	if strings.Contains(state, "address="+replica.Address()+",") {
		primary, replica = replica, primary
	}
	check(t, primary.await(t.Context(), "INFO replication", "state=online"))

	primary.Kill()
	w.setPatience(t, 2*time.Second)
	check(t, w.Sentinel.await(t.Context(), "INFO sentinel", "address="+replica.Address()+","))
	w.setPatience(t, patience)

	check(t, primary.Restart(t.Context()))
	// The Sentinel would do this too, but only after several seconds.
	check(t, primary.await(t.Context(), fmt.Sprint("REPLICAOF 127.0.0.1 ", replica.port), "OK"))
}
