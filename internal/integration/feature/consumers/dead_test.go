//go:build servers

package consumers_test

import (
	"context"
	"crypto/rand"
	"log/slog"
	"math"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

var (
	parking  = inbox.Config{MaxAttempts: 1}
	blocking = inbox.Config{MaxAttempts: 1, OnFailure: inbox.PolicyBlock}
)

// overrun delivers a message whose handler returns nil after its deadline.
func overrun[Tx any](t *testing.T, store inbox.Store[Tx]) inbox.Outcome {
	ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
	defer cancel()
	outcome, _ := consumer(store, parking, func(context.Context, Tx, *outbox.Message) error {
		<-ctx.Done()
		return nil
	}).Handle(ctx, message(1))
	return outcome
}

func (s *suite[Tx]) testOverrun() {
	for range 100 { // on a busy machine, some deliveries wait
		if overrun(s.T, s.store) == inbox.OutcomeParked {
			return
		}
	}
	s.Fatal("no message was parked")
}

func (s *suite[Tx]) testCrashBlocks() {
	m := message(1)
	_, err := parts.Of(s.store).Inbox.BeginAttempt(s.Context(),
		consumerstore.BeginAttemptParams{Consumer: "books", Event: m.ID, Version: 1})
	must(s.T, err)
	for range 3 {
		i := consumer(s.store, blocking, s.book)
		expect(s.T, i, m, inbox.ErrBlocked)
		execute(s.T, s.db, "UPDATE inbox_attempt SET failed_at = failed_at - "+s.month)
		must(s.T, i.Upkeep(s.Context()))
	}
}

func (s *suite[Tx]) testRedeliveredDead() {
	m, i := message(1), consumer(s.store, blocking, s.refuse)
	expect(s.T, i, m, inbox.ErrBlocked)
	execute(s.T, s.db, "UPDATE inbox_dead SET died_at = died_at - "+s.month)
	s.replay(m)
	before := s.dead(inboxstore.Filter{})[0]
	expect(s.T, i, m, inbox.ErrBlocked)
	after := s.dead(inboxstore.Filter{})[0]
	equal(s.T, "time", after.DiedAt, before.DiedAt)
	equal(s.T, "replaying", after.Replaying, true)
}

func (s *suite[Tx]) testOddMessages() {
	const binary = "a\x00\xff"
	var long string
	for len(long) < 10_000 {
		long += rand.Text()
	}
	for name, change := range map[string]func(*outbox.Message){
		"long key":          func(m *outbox.Message) { m.Key = long },
		"longest plain key": func(m *outbox.Message) { m.Key = long[:2600] },
		"binary key":        func(m *outbox.Message) { m.Key = binary },
		"binary source":     func(m *outbox.Message) { m.Source, m.Topic = binary, binary },
		"binary header":     func(m *outbox.Message) { m.Headers[binary] = binary },
		"reserved header":   func(m *outbox.Message) { m.Headers["outboxgen-original"] = "{}" },
		"far future":        func(m *outbox.Message) { m.CreatedAt = time.UnixMilli(1 << 62) },
		"far past":          func(m *outbox.Message) { m.CreatedAt = time.UnixMilli(-1 << 50) },
	} {
		m := message(1)
		m.Headers = map[string]string{"a": "b"}
		change(m)
		expect(s.T, consumer(s.store, parking, s.refuse), m, inbox.OutcomeParked)
		found := s.dead(inboxstore.Filter{Key: m.Key})
		equal(s.T, name+": found by key", len(found) == 1 && found[0].Key == m.Key, true)
		s.replay(m)
		var got outbox.Message
		i := consumer(s.store, parking, func(_ context.Context, _ Tx, m *outbox.Message) error {
			got = *m
			return nil
		})
		must(s.T, i.Upkeep(s.Context()))
		equal(s.T, name+": time", got.CreatedAt.UTC(), m.CreatedAt.UTC())
		got.CreatedAt = m.CreatedAt
		equal(s.T, name+": replayed unchanged", reflect.DeepEqual(&got, m), true)
	}
	i := consumer(s.store, inbox.Config{Unknown: inbox.PolicyPark}, s.book)
	for _, version := range []int32{math.MinInt32, 0, math.MaxInt32} {
		m := message(1)
		m.Version, m.Payload = version, nil
		expect(s.T, i, m, inbox.OutcomeParked)
	}
}

type gauges map[*metrics.Metric]float64

func (g gauges) Observe(m metrics.Measurement) { g[m.Metric] = m.Value }

func (s *suite[Tx]) testAppliedAfterAll() {
	parked, blocked, g := message(1), message(2), gauges{}
	expect(s.T, consumer(s.store, parking, s.refuse), parked, inbox.OutcomeParked)
	expect(s.T, consumer(s.store, blocking, s.refuse), blocked, inbox.ErrBlocked)
	restarted := consumer(s.store, parking, s.book).Observe(g)
	measure := func() []float64 {
		must(s.T, restarted.Upkeep(s.Context()))
		return []float64{g[metric.DeadMessages], g[metric.BlockingMessages]}
	}
	equal(s.T, "dead and blocking", measure(), "[2 1]")
	expect(s.T, restarted, parked, inbox.OutcomeApplied)
	expect(s.T, restarted, blocked, inbox.OutcomeApplied)
	equal(s.T, "dead and blocking", measure(), "[0 0]")
	equal(s.T, "listed", s.dead(inboxstore.Filter{}), "[]")
}

// crashing is a store whose process ends once some deliveries are about to start their handlers.
type crashing[Tx any] struct {
	inbox.Store[Tx]
	deliveries *sync.WaitGroup
}

func (c crashing[Tx]) InTx(
	context.Context, inboxstore.InTxParams[Tx],
) (inboxstore.InTxResult, error) {
	c.deliveries.Done()
	c.deliveries.Wait()
	runtime.Goexit()
	return inboxstore.InTxResult{}, nil
}

func (s *suite[Tx]) testCrashAmongOthers() {
	all := []*outbox.Message{message(0), message(1), message(2), message(3)}
	redeliver := func(i inbox.Handler) {
		var running sync.WaitGroup
		for _, m := range all {
			running.Go(func() { _, _ = i.Handle(inbox.ContextWithRedelivery(s.Context()), m) })
		}
		running.Wait()
	}
	var deliveries sync.WaitGroup
	deliveries.Add(len(all))
	redeliver(consumer(crashing[Tx]{s.store, &deliveries}, parking, s.book))
	crashes, rounds := 0, 0
	// A round is wasted if the server has not yet released the crashed process's locks.
	eventually.True(s.T, "a message is parked", func() bool {
		redeliver(consumer(s.store, parking,
			func(ctx context.Context, tx Tx, m *outbox.Message) error {
				if m.ID == all[2].ID {
					crashes++
					runtime.Goexit()
				}
				return s.book(ctx, tx, m)
			}))
		rounds++
		return rounds >= 3 && len(s.dead(inboxstore.Filter{})) > 0
	})
	equal(s.T, "effects", s.effects(), "[0 1 3]")
	equal(s.T, "crashes in isolation", crashes, 1)
	dead := s.dead(inboxstore.Filter{})
	equal(s.T, "only the cause is dead", len(dead) == 1 && dead[0].ID == all[2].ID, true)
}

func (s *suite[Tx]) testDeadReplays() {
	m, first, second := message(1), uuid.New(), uuid.New()
	m.OnlyFor = "books"
	for _, m.ReplayID = range []outbox.ID{first, second, first, second} {
		expect(s.T, consumer(s.store, parking, s.refuse), m, inbox.OutcomeParked)
	}
	book := func(ctx context.Context, tx Tx, got *outbox.Message) error {
		equal(s.T, "id and headers", []any{got.ID, len(got.Headers)}, []any{m.ID, 0})
		return s.book(ctx, tx, got)
	}
	for _, route := range []inbox.Route[Tx]{s.refuse, book} {
		dead := s.dead(inboxstore.Filter{})
		equal(s.T, "dead messages", len(dead), 2)
		for _, d := range dead {
			s.replay(&d.Message)
		}
		must(s.T, consumer(s.store, parking, route).Upkeep(s.Context()))
	}
	equal(s.T, "effects", s.effects(), "[1 1]")
	equal(s.T, "listed", s.dead(inboxstore.Filter{}), "[]")
}

// The replay takes the row of the parked event, so discarding that row must discard both.
func (s *suite[Tx]) testDiscardedReplay() {
	m := message(1)
	again := *m
	again.OnlyFor, again.ReplayID = "books", uuid.New()
	for _, m := range []*outbox.Message{m, &again} {
		expect(s.T, consumer(s.store, parking, s.refuse), m, inbox.OutcomeParked)
	}
	r, err := parts.Of(s.store).Inbox.DiscardDeadMessages(s.Context(),
		inboxstore.DiscardDeadMessagesParams{Consumer: "books", IDs: []outbox.ID{m.ID}})
	must(s.T, err)
	equal(s.T, "discarded", r.Discarded, 1)
	for _, m := range []*outbox.Message{m, &again} {
		expect(s.T, consumer(s.store, parking, s.book), m, inbox.OutcomeDuplicate)
	}
}

// losingReply is a store that loses its first reply to BeginAttempt.
type losingReply struct {
	*storetest.Store
	lost bool
}

func (f *losingReply) Parts() storage.Parts {
	return storetest.WithoutLoneMessages(f.ReplacedBy(f))
}

func (f *losingReply) BeginAttempt(
	ctx context.Context, p consumerstore.BeginAttemptParams,
) (consumerstore.BeginAttemptResult, error) {
	r, err := f.Store.BeginAttempt(ctx, p)
	if f.lost {
		return r, err
	}
	f.lost = true
	return consumerstore.BeginAttemptResult{}, inbox.ErrConnectionLost
}

func (s *suite[Tx]) testLostReplyIsRefunded() {
	m, i := message(1),
		consumer(storetest.Typed[Tx](&losingReply{Store: storetest.Of(s.store)}), parking, s.book)
	expect(s.T, i, m, inbox.ErrConnectionLost)
	expect(s.T, i, m, inbox.OutcomeApplied)
}

func (s *suite[Tx]) testParkingIsLogged() {
	var log strings.Builder
	config := outboxlocal.PublisherConfig{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	p := outboxlocal.NewPublisher(config, consumer(s.store, parking, s.refuse))
	must(s.T, p.Publish(s.Context(), message(1)))
	_, line, _ := strings.Cut(log.String(), "parked the message")
	if !strings.Contains(line, errRefused.Error()) {
		s.Errorf("got the log %q, want the handler's error", log.String())
	}
}
