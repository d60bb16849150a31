//go:build servers

package relay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

const megabyte = 1_000_000

// document is an event with a text of any size.
type document struct {
	Entity string `json:"entity"`
	Text   string `json:"text"`
}

func (d document) EventKey() string { return d.Entity }

func (d document) EventType() outbox.EventType {
	return outboxtest.Event{Entity: d.Entity}.EventType()
}

// documents returns n events for each of a number of keys, with texts of the given size.
func documents(keys, n, size int) (list []outbox.Event) {
	text := strings.Repeat("x", size)
	for i := range keys * n {
		list = append(list, document{Entity: fmt.Sprint("key ", i%keys), Text: text})
	}
	return list
}

// line is a link that carries a number of bytes each second, in the order in which they were sent.
// It also carries the bytes for which nobody waits any more.
type line struct {
	rate int // 0 for no limit

	mu    sync.Mutex
	bytes int
	free  time.Time
}

// send returns when the bytes will have arrived.
func (l *line) send(bytes int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.bytes += bytes
	if now := time.Now(); l.free.Before(now) {
		l.free = now
	}
	if l.rate > 0 {
		l.free = l.free.Add(time.Duration(bytes) * time.Second / time.Duration(l.rate))
	}
	return l.free
}

func (l *line) carried() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

func awaitArrival(ctx context.Context, at time.Time) error {
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(at) {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(time.Until(at))
	return nil
}

// Publish and PublishBatch make the line a broker.
func (l *line) Publish(ctx context.Context, m *outbox.Message) error {
	return awaitArrival(ctx, l.send(len(m.Payload)))
}

func (l *line) PublishBatch(ctx context.Context, batch []*outbox.Message) (errs []error) {
	var arrivals []time.Time
	for _, m := range batch {
		arrivals = append(arrivals, l.send(len(m.Payload)))
	}
	for _, at := range arrivals {
		errs = append(errs, awaitArrival(ctx, at))
	}
	return errs
}

// distant is a store whose payloads cross a line. It records the most bytes of payloads that the
// relay had read and not settled.
type distant struct {
	*memstore.Store
	line

	unsettled   sync.Map // bytes, by position
	bytes, most atomic.Int64
}

func (s *distant) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *distant) carry(ctx context.Context, payloads map[storage.Position][]byte) error {
	bytes := 0
	for _, payload := range payloads {
		bytes += len(payload)
	}
	if bytes == 0 {
		return nil
	}
	if err := awaitArrival(ctx, s.send(bytes)); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.free = time.Now() // the driver closes the connection
		return err
	}

	for at, payload := range payloads {
		s.unsettled.Store(at, int64(len(payload)))
	}
	s.most.Store(max(s.most.Load(), s.bytes.Add(int64(bytes))))
	return nil
}

func (s *distant) carryItems(ctx context.Context, items []eventstore.Item) error {
	payloads := map[storage.Position][]byte{}
	for _, i := range items {
		if len(i.Payload) > 0 {
			payloads[i.Position] = i.Payload
		}
	}
	return s.carry(ctx, payloads)
}

func (s *distant) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	r, err := s.Store.Read(ctx, p)
	return r, errors.Join(err, s.carryItems(ctx, r.Items))
}

func (s *distant) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	r, err := s.Store.ReadDue(ctx, p)
	return r, errors.Join(err, s.carryItems(ctx, r.Items))
}

func (s *distant) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	r, err := s.Store.ReadKeys(ctx, p)
	return r, errors.Join(err, s.carryItems(ctx, r.Items))
}

func (s *distant) ReadPayloads(
	ctx context.Context, p eventstore.ReadPayloadsParams,
) (eventstore.ReadPayloadsResult, error) {
	r, err := s.Store.ReadPayloads(ctx, p)
	return r, errors.Join(err, s.carry(ctx, r.Payloads))
}

func (s *distant) Settle(
	ctx context.Context, p eventstore.SettleParams,
) (eventstore.SettleResult, error) {
	settled := p.Published
	for _, r := range p.Retries {
		settled = append(settled, r.Position)
	}
	for _, at := range settled {
		if bytes, ok := s.unsettled.LoadAndDelete(at); ok {
			s.bytes.Add(-bytes.(int64))
		}
	}
	return s.Store.Settle(ctx, p)
}

// refuseForADay takes a moment to refuse each event.
func refuseForADay(context.Context, *outbox.Message) error {
	time.Sleep(100 * time.Millisecond)
	return outbox.RetryAfter(errors.New("no rate"), 24*time.Hour)
}

func TestRefusedLargeEventsStayWithinMaxInFlightBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, maxBytes = 100, 4 * megabyte
		memory, _ := memory(t, documents(keys, 1, megabyte/2)...)
		store, w := &distant{Store: memory}, &world{T: t}
		relay, stop := w.run(store, publisherFunc(refuseForADay),
			outbox.Config{MaxInFlightBytes: maxBytes, Logger: silent()})
		time.Sleep(time.Minute)
		w.equal("held keys", relay.Stats().Held, keys)
		stop()

		if most := store.most.Load(); most < maxBytes || most > maxBytes+megabyte/2+1000 {
			t.Errorf("the relay had %d bytes, want %d and at most one more event", most, maxBytes)
		}
	})
}

func TestPayloadsOfHeldKeysAreNotReadAgain(t *testing.T) {
	for name, size := range map[string]int{"small": 100, "large": megabyte} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				memory, _ := memory(t, documents(10, 2, size)...)
				store, w := &distant{Store: memory}, &world{T: t}
				relay, stop := w.run(store, publisherFunc(refuseForADay),
					outbox.Config{Logger: silent()})
				defer stop()
				time.Sleep(10 * time.Second)
				before := store.carried()

				time.Sleep(10 * time.Minute)
				w.equal("held keys", relay.Stats().Held, 10)
				w.equal("bytes read while nothing was due", store.carried()-before, 0)
			})
		})
	}
}

func TestLargeEventsCrossASlowLinkFromTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, ids := memory(t, documents(10, 2, megabyte)...)
		store, w := &distant{Store: memory}, &world{T: t}
		store.rate = 50_000 // two payloads take longer than the lease
		recording := &outboxtest.RecordingPublisher{}
		_, stop := w.run(store, recording, outbox.Config{Logger: silent()})
		time.Sleep(20 * time.Minute)
		stop()

		w.once(recording.Messages(), len(ids))
		for _, m := range recording.Messages() {
			w.equal("megabytes", len(m.Payload)/megabyte, 1)
		}
	})
}

func TestABacklogIsNotSentAgainAndAgainOnASlowLinkToTheBroker(t *testing.T) {
	const backlog = 30 * megabyte
	for _, size := range []int{30_000, 300_000, megabyte} {
		for _, inBatches := range []bool{true, false} {
			t.Run(fmt.Sprintf("%d bytes, batches %v", size, inBatches), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					memory, _ := memory(t, documents(backlog/size, 1, size)...)
					broker, w := &line{rate: megabyte}, &world{T: t}
					var publisher outbox.Publisher = broker
					if !inBatches {
						publisher = publisherFunc(broker.Publish)
					}
					_, stop := w.run(memory, publisher, outbox.Config{Logger: silent()})
					time.Sleep(5 * time.Minute)
					stop()

					w.equal("pending", len(memory.Pending()), 0)
					t.Logf("the link carried %d MB", broker.carried()/megabyte)
					if broker.carried() > backlog+20*megabyte {
						t.Error("want no more repeats than were in flight at the first timeout")
					}
				})
			})
		}
	}
}

// erasing is a store in which the first payload that the relay loads has just been emptied.
type erasing struct {
	*memstore.Store
	hasErased atomic.Bool
}

func (s *erasing) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *erasing) ReadPayloads(
	ctx context.Context, p eventstore.ReadPayloadsParams,
) (eventstore.ReadPayloadsResult, error) {
	r, err := s.Store.ReadPayloads(ctx, p)
	if !s.hasErased.Swap(true) {
		r.Payloads[p.At[0]] = []byte{}
	}
	return r, err
}

func TestAnEventIsReadAgainIfItsPayloadHasChangedSinceItsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, _ := memory(t, documents(1, 1, 8*megabyte)...)
		recording, w := &outboxtest.RecordingPublisher{}, &world{T: t}
		_, stop := w.run(&erasing{Store: memory}, recording,
			outbox.Config{MaxAttempts: 1, Logger: silent()})
		time.Sleep(time.Minute)
		stop()

		w.once(recording.Messages(), 1)
		w.equal("megabytes", len(recording.Messages()[0].Payload)/megabyte, 8)
	})
}
