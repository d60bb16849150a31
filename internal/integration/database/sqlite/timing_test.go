//go:build servers

package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// TestManyHeldKeysGoOnAsABacklog has the broker refuse the first event of many keys once, and then
// counts what the relay reads: each event a few times, and hardly any key by itself, since that
// passes over all that is pending.
func TestManyHeldKeysGoOnAsABacklog(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		const keys, each = 2000, 5
		w.insert(keys*each, keys)
		store := &counting{Store: storetest.Of(w.store)}
		recording := &outboxtest.RecordingPublisher{}
		var up atomic.Bool
		config := quick()
		config.MinRetryDelay, config.MaxRetryDelay = time.Second, time.Second
		config.MaxAttempts = outbox.Unlimited
		relay := w.run(store, publisherFunc(func(ctx context.Context, m *outbox.Message) error {
			if !up.Load() {
				return errors.New("503")
			}
			return recording.Publish(ctx, m)
		}), config)
		eventually.Equal(w, "every key is held", func() int { return relay.Stats().Held }, keys)
		rows, byKey := store.rows.Load(), store.keys.Load()
		up.Store(true)
		w.inOrder(w.published(recording, keys*each), keys*each)
		rows, byKey = store.rows.Load()-rows, store.keys.Load()-byKey
		t.Logf("%d events were read, and %d keys by themselves", rows, byKey)
		if rows > 20*keys*each || byKey > keys*3/4 {
			t.Errorf("%d events were read to publish %d, and %d of %d keys by themselves", rows,
				keys*each, byKey, keys)
		}
	})
}

// TestALongHandlerDelaysOthersAndFailsNobody has a producer and the relay wait for the write lock.
func TestALongHandlerDelaysOthersAndFailsNobody(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		m := w.message()
		w.enqueue(thing("before", 1))
		begun, finish, handled := make(chan bool), make(chan bool), make(chan error)
		witness := events.NewWitness(w.store,
			handler(func(context.Context, events.WitnessTx) error {
				close(begun)
				<-finish
				return nil
			}))
		go func() {
			_, err := witness.Handle(t.Context(), m)
			handled <- err
		}()
		eventually.Receive(t, "the handler to begin", begun)
		enqueued := make(chan error)
		go func() { enqueued <- w.tryEnqueue(thing("after", 1)) }()
		recording := &outboxtest.RecordingPublisher{}
		relay := w.run(w.store, recording, quick())
		close(finish)
		w.must(eventually.Receive(t, "the handler to end", handled))
		w.must(eventually.Receive(t, "the enqueue to end", enqueued))
		w.published(recording, 2)
		relay.stop()
	})
}

// TestABackupIsRestoredUnderARelay restores a backup that was made while the relay was at work, so
// that the relay's own registration is in it. What is pending in the backup is published again, and
// new events are published although the relay has passed their numbers.
func TestABackupIsRestoredUnderARelay(t *testing.T) {
	for name, restore := range map[string]func(w *world, backup string){
		"row by row": restoreRows, "page by page": restorePages,
	} {
		for later, lowered := range map[string]int{"the last seq goes back": 50, "it stays": 0} {
			t.Run(name+", "+later, func(t *testing.T) {
				eachDriver(t, func(t *testing.T, driver string) {
					w := newWorld(t, driver)
					recording := &outboxtest.RecordingPublisher{}
					g := &gate{next: recording}
					store := &checked{Store: storetest.Of(w.store)}
					relay := w.run(store, g, quick())
					w.enqueue(things(10)...)
					eventually.Equal(w, "the relay has settled",
						func() int64 { return relay.Stats().Published }, 10)
					g.pass.Lock()
					w.enqueue(things(30)...)
					backup := w.backup()
					g.pass.Unlock()
					if lowered > 0 {
						w.enqueue(things(lowered)...)
					}
					eventually.Equal(w, "all is settled", func() int { return w.pending() }, 0)
					settled := store.checks.Load()
					eventually.True(w, "the relay has looked at the database",
						func() bool { return store.checks.Load() > settled+1 })
					restore(w, backup)
					eventually.Equal(w, "the relay begins again",
						func() int64 { return relay.Stats().LeasesLost }, 1)
					w.enqueue(things(20)...)
					eventually.Equal(w, "all is settled again",
						func() int { return w.pending() }, 0)
					w.published(recording, 10+30+lowered+30+20)
				})
			})
		}
	}
}

// TestARelayJoinsWhileOthersWrite has another process hold the write lock nearly all the time, and
// a relay join on connections that do not wait for it.
func TestARelayJoinsWhileOthersWrite(t *testing.T) {
	t.Parallel()
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		ctx, stop := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		for range 2 {
			writing.Go(func() {
				for ctx.Err() == nil {
					_ = w.store.Transact(ctx, func(tx *sql.Tx) error {
						_, err := w.store.Enqueue(ctx, tx, things(20)...)
						return errors.Join(err, errRollback)
					})
				}
			})
		}
		impatient := w.again(strings.Replace(settings, "10000", "0", 1)).store
		for i := range 40 {
			relay := eventstore.JoinParams{Relay: outbox.ID{byte(i)}, Lease: eventually.Patience}
			if _, err := parts.Of(impatient).Join(t.Context(), relay); err != nil {
				t.Errorf("relay %d: %v", i, err)
			}
		}
		stop()
		writing.Wait()
	})
}
