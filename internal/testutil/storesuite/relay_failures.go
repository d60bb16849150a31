package storesuite

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// faultIf returns a publisher that injects a fault for the messages that isAffected selects, and
// passes the other messages to next.
func faultIf(
	next outbox.Publisher, fault outboxtest.Fault, isAffected func(*outbox.Message) bool,
) outbox.Publisher {
	decide := func(m *outbox.Message) outboxtest.Fault {
		if isAffected(m) {
			return fault
		}
		return outboxtest.Deliver
	}
	return &outboxtest.FaultyPublisher{Next: next, Decide: decide}
}

func testHeldKey(w *world) {
	var mended atomic.Bool
	recording := &outboxtest.RecordingPublisher{}
	faulty := faultIf(recording, outboxtest.Refuse,
		func(m *outbox.Message) bool { return m.Key == "held" && !mended.Load() })
	c := config()
	c.MaxAttempts = 1 << 20
	relay, _ := w.run(w.Store, faulty, c)
	const n = 1500 // more than is read of a key at once
	for i := 0; i < n; i += 100 {
		var batch []outbox.Event
		for j := range 100 {
			batch = append(batch, outboxtest.Event{Entity: "held", N: int64(i + j + 1)},
				outboxtest.Event{Entity: "free", N: int64(i + j + 1)})
		}
		w.enqueue(batch...)
	}
	for _, m := range w.wait(recording, n) {
		w.equal("key of what is published", m.Key, "free")
	}
	eventually.Equal(w, "the key is held", func() int { return relay.Stats().Held }, 1)
	mended.Store(true)
	w.onceInOrder(w.wait(recording, 2*n), 2*n)
}

func testDeadLetterPath(w *world) {
	var mended atomic.Bool
	recording := &outboxtest.RecordingPublisher{}
	faulty := &outboxtest.FaultyPublisher{Next: recording,
		Decide: func(m *outbox.Message) outboxtest.Fault {
			switch {
			case !mended.Load() && number(m) == 1:
				return outboxtest.Refuse
			case !mended.Load() && number(m) == 3:
				return outboxtest.RefuseForGood
			}
			return outboxtest.Deliver
		}}
	c := config()
	c.MaxAttempts = 3
	relay, _ := w.run(w.Store, faulty, c)
	ids := w.enqueue(outboxtest.Event{Entity: "a", N: 1}, outboxtest.Event{Entity: "a", N: 2},
		outboxtest.Event{Entity: "a", N: 3}, outboxtest.Event{Entity: "a", N: 4})
	messages := w.wait(recording, 2)
	w.equal("published", fmt.Sprint(number(&messages[0]), number(&messages[1])), "2 4")
	eventually.Equal(w, "two are dead", func() int64 { return relay.Stats().Dead }, 2)
	eventually.Equal(w, "dead letters", func() int { return len(w.deadLetters(10)) }, 2)
	letters := w.deadLetters(10)
	attempts := map[outbox.ID]int32{letters[0].ID: letters[0].Attempts,
		letters[1].ID: letters[1].Attempts}
	w.equal("attempts", attempts, map[outbox.ID]int32{ids[0]: 3, ids[2]: 1})
	mended.Store(true)
	w.equal("replayed", w.replay(ids[0], ids[2]), 2)
	messages = w.wait(recording, 4)
	w.equal("ids of the replayed", fmt.Sprint(messages[2].ID, messages[3].ID),
		fmt.Sprint(ids[0], ids[2]))
}

func testOutage(w *world) {
	var down atomic.Bool
	var tries atomic.Int64
	recording := &outboxtest.RecordingPublisher{}
	faulty := &outboxtest.FaultyPublisher{Next: recording,
		Decide: func(*outbox.Message) outboxtest.Fault {
			if down.Load() {
				tries.Add(1)
				return outboxtest.Unreachable
			}
			return outboxtest.Deliver
		}}
	c := config()
	c.MaxAttempts = 2
	down.Store(true)
	relay, _ := w.run(w.Store, faulty, c)
	w.enqueueMany(500, func(i int) outbox.Event {
		return outboxtest.Event{Entity: fmt.Sprint(i % 20), N: int64(i + 1)}
	})
	eventually.True(w, "the breaker opens", func() bool { return relay.Stats().Open })
	before := tries.Load()
	eventually.True(w, "the broker is tried again, a little",
		func() bool { return tries.Load() >= before+3 })
	// The tries go on, so they are counted before the query, which may be slow.
	w.equal("tries during the outage are few", tries.Load() < 200, true)
	for _, m := range w.all() {
		w.equal("attempts", m.Attempts, 0)
	}
	down.Store(false)
	w.onceInOrder(w.wait(recording, 500), 500)
	w.equal("dead letters", relay.Stats().Dead, 0)
}

func testHang(w *world) {
	recording := &outboxtest.RecordingPublisher{}
	faulty := faultIf(recording, outboxtest.Hang,
		func(m *outbox.Message) bool { return m.Key == "hangs" })
	c := config()
	c.PublishTimeout, c.MaxAttempts = 50*time.Millisecond, 2
	relay, _ := w.run(w.Store, faulty, c)
	w.enqueue(outboxtest.Event{Entity: "hangs", N: 1})
	n := 0
	eventually.True(w, "it is a dead letter, since others get through", func() bool {
		n++
		w.enqueue(outboxtest.Event{Entity: "passes", N: int64(n)})
		return relay.Stats().Dead == 1
	})
	w.ordered(w.wait(recording, n))
}

func testPanic(w *world) {
	recording := &outboxtest.RecordingPublisher{}
	var tried atomic.Bool
	faulty := faultIf(recording, outboxtest.Panic,
		func(m *outbox.Message) bool { return number(m) == 1 && !tried.Swap(true) })
	relay, _ := w.run(w.Store, faulty, config())
	w.enqueue(outboxtest.Event{Entity: "panics", N: 1}, outboxtest.Event{Entity: "panics", N: 2})
	w.ordered(w.wait(recording, 2))
	eventually.Equal(w, "retried", func() int64 { return relay.Stats().Retried }, 1)
}

func testLostAcknowledgement(w *world) {
	var lost atomic.Int64
	recording := &outboxtest.RecordingPublisher{}
	faulty := faultIf(recording, outboxtest.LoseAcknowledgement,
		func(*outbox.Message) bool { return lost.Add(1) == 1 })
	w.run(w.Store, faulty, config())
	ids := w.enqueue(outboxtest.Event{Entity: "a", N: 1})
	messages := w.wait(recording, 2)
	w.equal("ids", fmt.Sprint(messages[0].ID, messages[1].ID), fmt.Sprint(ids[0], ids[0]))
	eventually.Equal(w, "it is settled", func() int { return len(w.all()) }, 0)
}

// testManyHeld holds more keys than are resumed at once, and lets all go.
func testManyHeld(w *world) {
	var mended atomic.Bool
	recording := &outboxtest.RecordingPublisher{}
	faulty := faultIf(recording, outboxtest.Refuse,
		func(*outbox.Message) bool { return !mended.Load() })
	c := config()
	c.MaxAttempts = 1 << 20
	relay, _ := w.run(w.Store, faulty, c)
	for n := range 3 {
		w.enqueueMany(300, func(k int) outbox.Event {
			return outboxtest.Event{Entity: fmt.Sprint("key ", k), N: int64(n + 1)}
		})
	}
	eventually.Equal(w, "all keys are held", func() int { return relay.Stats().Held }, 300)
	mended.Store(true)
	w.onceInOrder(w.wait(recording, 900), 900)
}
