//go:build servers

package servertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// TestAnOutageIsReported runs in simulated time, because it waits for the end of the member's
// session. A real session that was short enough to wait for would also end whenever the process
// stalled.
func TestAnOutageIsReported(t *testing.T) {
	t.Parallel()
	t.Run("the members assign", func(t *testing.T) {
		const defaultSession = 45 * time.Second
		synctest.Test(t, func(t *testing.T) { testOutage(t, defaultSession+10*time.Second) })
	})
	t.Run("the broker assigns", func(t *testing.T) {
		// With Kafka 4's protocol, the client says nothing until it has used all of its retries.
		synctest.Test(t, func(t *testing.T) {
			testOutage(t, 10*time.Minute,
				kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
		})
	})
}

// testOutage checks that an outage has been reported by its end, and that deliveries then resume.
func testOutage(t *testing.T, length time.Duration, options ...kgo.Opt) {
	network, dataDir := new(kfake.VirtualNetwork), t.TempDir()
	startCluster := func() *kfake.Cluster {
		cluster, err := kfake.NewCluster(kfake.Ports(9092, 9093, 9094), kfake.DataDir(dataDir),
			kfake.ListenFn(network.Listen), kfake.SeedTopics(4, topic))
		check(t, err)
		t.Cleanup(cluster.Close)
		return cluster
	}
	dialler := kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
		conn, err := network.DialContext(ctx, kind, address)
		if err != nil { // the client tells errors apart by their types
			refused := os.NewSyscallError("connect", syscall.ECONNREFUSED)
			return nil, &net.OpError{Op: "dial", Net: kind, Err: refused}
		}
		return conn, nil
	})

	cluster := startCluster()
	w := &world{addresses: cluster.ListenAddrs()}
	handled := make(chan outbox.ID, 2)
	r := w.start(t, subscribe.Config{}, handing(handled), append(options, dialler)...)
	deliver := func() {
		m := event("k", "{}")
		check(t, w.publisher(t, dialler).Publish(t.Context(), m))
		if got := eventually.Receive(t, "a delivery", handled); got != m.ID {
			t.Fatalf("got the event %v, want %v", got, m.ID)
		}
		r.untilLag(t, 0)
	}
	deliver()

	cluster.Close()
	time.Sleep(length)
	if log := r.log.String(); !strings.Contains(log, "connection refused") {
		t.Errorf("after %v, the log does not report the outage:\n%s", length, log)
	}

	check(t, forgetBrokerAssignments(dataDir))
	startCluster()
	deliver()
	r.Stop()
}

// forgetBrokerAssignments removes the members of groups with Kafka 4's protocol from the data of a
// stopped kfake cluster, so that they have to join again. If a member's session ends while the
// cluster is stopped, kfake would restore its partitions without the member, and so would never
// assign those partitions again.
func forgetBrokerAssignments(dataDir string) error {
	path := filepath.Join(dataDir, "session_state.json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // no client had a session
		return nil
	} else if err != nil {
		return err
	}

	var state map[string]json.RawMessage
	if err := json.Unmarshal(text, &state); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	delete(state, "consumerGroups")
	if text, err = json.Marshal(state); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}
