package simulator

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// tailFeatures is like features, for a broker that loses what it has last acknowledged.
var tailFeatures = map[string]int{"lost-tail": 20}

// addLostTail inserts a power failure of the broker. It leaves out the plans in which the relay
// would rightly report a loss, because they purge retained events or replay them, and those with
// several stores, where an idle store is checked only every ten minutes.
func (c chooser) addLostTail(p plan) plan {
	isUnrecoverable := func(s step) bool {
		return s.Do == "purge" || strings.HasPrefix(s.Do, "events replay")
	}
	isSuitable := !p.Local && p.Stores == 1 && !slices.ContainsFunc(p.steps, isUnrecoverable)
	if !c.has["lost-tail"] || !isSuitable {
		return p
	}

	p.LosesTail = true
	failure := step{
		Do: "lose-tail", Key: pick(c, "a", "b", "c"), N: 1 + c.IntN(5), Versions: p.Release.one(),
		With: pick(c, "", "", "crash"), For: pick(c, 2*time.Second, 20*time.Second),
	}
	p.steps = slices.Insert(p.steps, c.IntN(len(p.steps)), failure)
	return p
}

// pageCache stands for the part of the broker's log that has not reached its disk. While it is
// doomed, the broker acknowledges messages that Kafka never gets, at offsets beyond Kafka's end.
type pageCache struct {
	isDoomed atomic.Bool
	lost     atomic.Uint64 // counts the messages
}

func (c *pageCache) acknowledge(ctx context.Context, m *outbox.Message) error {
	if err := outbox.ConfirmPositions(ctx, nil); err != nil {
		return err
	}
	offset := 1<<40 + c.lost.Add(1)
	for partition := range int32(2) { // the key's is one of these
		outbox.RecordPosition(ctx, m,
			outbox.BrokerPosition{Log: "kafka ", Partition: partition, Offset: offset})
	}
	return nil
}

// loseTail has a key's events acknowledged and lost, and then enqueues later ones of that key.
func (w *world) loseTail(s step) {
	post := step{Do: "post", Key: s.Key, N: s.N, Versions: s.Versions}
	w.upset(s.For + 2*tick)
	w.cache.isDoomed.Store(true)
	w.do(post)
	w.pass(2 * tick)

	w.interrupt(step{Do: "broker", For: s.For})
	w.cache.isDoomed.Store(false)
	if w.cache.lost.Load() > 0 {
		w.reached.add("lost-tail")
	}
	if s.With == "crash" {
		w.crash(w.replica(0))
	}
	w.do(post)
}

func (p refusingPublisher) Connections(topic string) uint64 {
	return p.ClosingPublisher.(outbox.PositionReader).Connections(topic)
}

func (p refusingPublisher) ReadBack(
	ctx context.Context, topic string, at []outbox.BrokerPosition,
) []error {
	isCached := func(at outbox.BrokerPosition) bool { return at.Offset > 1<<40 }
	if p.w.cache.isDoomed.Load() && slices.ContainsFunc(at, isCached) {
		return make([]error, len(at))
	}
	return p.ClosingPublisher.(outbox.PositionReader).ReadBack(ctx, topic, at)
}

// forward passes messages to the broker.
func (p refusingPublisher) forward(ctx context.Context, batch ...*outbox.Message) (errs []error) {
	if !p.w.cache.isDoomed.Load() {
		return p.ClosingPublisher.PublishBatch(ctx, batch)
	}
	for _, m := range batch {
		errs = append(errs, p.w.cache.acknowledge(ctx, m))
	}
	return errs
}

func TestLostTailIsPublishedAgainBeforeItsKeysContinue(t *testing.T) {
	for _, with := range []string{"running", "crash"} {
		t.Run(with, func(t *testing.T) {
			mustPass(t, settings{Release: v1, Replicas: 2, LosesTail: true},
				step{Do: "post", Key: "a", N: 2, Versions: v1, Then: time.Minute},
				step{Do: "lose-tail", Key: "a", N: 3, Versions: v1, With: with, For: 2 * tick})
		})
	}
}
