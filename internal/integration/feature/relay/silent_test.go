//go:build servers

package relay_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// In the tests of this file connections fall silent, as in a failover behind one address: what is
// sent is lost, without an error.

// silentWorld returns a world, and a pool whose connections go through a gateway. The pool pings
// each connection before it hands it out, which then never returns either.
func silentWorld(t *testing.T) (*world, *gateway, *pgxpool.Pool) {
	t.Helper()
	w := newWorld(t)
	way := w.gateway(w.url)
	pool := connect(t, way.url, func(c *pgxpool.Config) {
		c.MaxConns, c.MinConns = 10, 6 // as in a pool that is shared with the application
		c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return true }
	})
	t.Cleanup(way.Cut) // before the pool is closed, which would wait for silent connections
	eventually.True(w, "the pool is full", func() bool { return pool.Stat().IdleConns() >= 6 })
	return w, way, pool
}

// brief returns a relay's configuration with time limits that are short enough for a test to wait
// for.
func brief() outbox.Config {
	c := quick()
	c.Lease, c.PublishTimeout = 3*time.Second, time.Second
	return c
}

func TestTheRelayOutlastsConnectionsThatFallSilent(t *testing.T) {
	t.Parallel()
	w, way, pool := silentWorld(t)
	recording := &outboxtest.RecordingPublisher{}
	relay, _ := w.run(events.NewStore(pool), recording, brief())
	eventually.True(w, "it owns all shards, and listens",
		func() bool { return relay.Stats().Shards == 16 && relay.Stats().Listening })
	for n := range 3 {
		way.Silence()
		w.enqueue(thing("a", n))
		w.published(recording, n+1)
		eventually.True(w, "it is settled, and all shards are owned", func() bool {
			return w.pending() == 0 && relay.Stats().Shards == 16
		})
	}
	eventually.True(w, "it listens again", func() bool { return relay.Stats().Listening })
}

// TestARelayEndsOnSilentConnections shows that Run returns, with an error that says that the shards
// become free only later.
func TestARelayEndsOnSilentConnections(t *testing.T) {
	t.Parallel()
	w, way, pool := silentWorld(t)
	gate := &gated{next: &outboxtest.RecordingPublisher{}}
	relay, err := outbox.NewRelay(events.NewStore(pool), gate, brief())
	w.must(err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- relay.Run(ctx) }()
	w.awaitShards(relay, shards)
	gate.close()
	w.enqueue(manyThings(30)...)
	eventually.Equal(w, "in flight", func() int { return relay.Stats().InFlight }, 30)
	way.Silence()
	cancel()
	gate.open()
	t.Logf("Run: %v", eventually.Receive(t, "Run to return", ended))
}

// TestListeningEndsInTime calls Listen while one of its steps never completes, each step in turn.
func TestListeningEndsInTime(t *testing.T) {
	t.Parallel()
	w, way, pool := silentWorld(t)
	way.Silence()
	ended := make(chan error, 1)
	go func() {
		nothing := eventstore.ListenParams{Ready: func() {}, Ring: func() {}}
		_, err := parts.Of(events.NewStore(pool)).Listen(t.Context(), nothing)
		ended <- err
	}()
	if eventually.Receive(t, "Listen to return", ended) == nil {
		t.Error("it listens on a connection that is dead")
	}
	w.must(w.pool.Ping(t.Context()))
}

// TestListeningSaysWhatIsTrue has notifications dropped and nothing else, as some poolers do.
func TestListeningSaysWhatIsTrue(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	way := w.gateway(w.url)
	for name, maxConns := range map[string]int32{"a pool of one": 1, "a pool of two": 2} {
		pool := connect(t, way.url, func(c *pgxpool.Config) { c.MaxConns = maxConns })
		relay, stop := w.run(events.NewStore(pool), &outboxtest.RecordingPublisher{}, quick())
		listening := func() bool { return relay.Stats().Listening }
		eventually.True(w, name+": it listens", listening)
		way.swallow.Store(true)
		eventually.True(w, name+": it knows that it hears nothing",
			func() bool { return !listening() })
		w.enqueue(thing("a", 1))
		eventually.True(w, name+": polling carries on",
			func() bool { return relay.Stats().Published == 1 })
		way.swallow.Store(false)
		eventually.True(w, name+": it listens again", listening)
		stop()
	}
}

// TestUpkeepOutlastsConnectionsThatFallSilent has an operator's replay wait behind a connection
// that never answers.
func TestUpkeepOutlastsConnectionsThatFallSilent(t *testing.T) {
	t.Parallel()
	w, way, pool := silentWorld(t)
	c := inbox.New[pgx.Tx]("stock", events.NewStore(pool), map[string]inbox.Route[pgx.Tx]{
		"thing.happened@1": func(context.Context, pgx.Tx, *outbox.Message) error { return nil },
	})
	way.Silence()
	ended := make(chan error, 1)
	go func() { ended <- c.Upkeep(t.Context()) }()
	if eventually.Receive(t, "Upkeep to return", ended) == nil {
		t.Error("it has looked for replays on a connection that is dead")
	}
	w.must(w.pool.Ping(t.Context()))
}
