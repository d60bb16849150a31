package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// SubscriberHarness is a dedicated, empty broker with one consumer of Topic, which can have any
// number of members.
type SubscriberHarness struct {
	Publisher outbox.Publisher
	// PublishForeign publishes a message on Topic that is not an outbox event. PublishMalformed
	// publishes an event with invalid attributes.
	PublishForeign, PublishMalformed func(ctx context.Context) error
	// Subscribe returns a new member, with a connection of its own.
	Subscribe func(handler inbox.Handler, config subscribe.Config) (Member, error)
	// Unsettled returns the number of undelivered or unacknowledged messages.
	Unsettled func(ctx context.Context) (int, error)
	// Extensions returns the number of in-progress signals sent to the broker. Leave it nil for
	// brokers without automatic redelivery, to omit the tests that need it.
	Extensions func() int
	// Partitioned means that the broker assigns each key to one member until it stops, so
	// redeliveries go to the same member.
	Partitioned bool
	// Stop stops the broker, preserving its messages, and Restart starts it again.
	Stop, Restart func()
	// SingleActive means that one member receives all messages while the others stand by.
	SingleActive bool
	// FetchBytes is how much a member may read ahead in addition to its MaxHeldBytes.
	FetchBytes int
}

// Member is a subscriber of the consumer. *subscribe.Subscriber has both methods. If the
// subscriber also has its HeldBytes method, the suite checks its memory bound.
type Member struct {
	Subscriber interface {
		Run(ctx context.Context) error
		Stats() subscribe.Stats
	}
	// Crash disconnects the member as if its process had died.
	Crash func()
}

// TestSubscriber tests a broker's subscribe.Subscriber. It calls open for each subtest with the
// broker's redelivery timeout; open may register clean-ups with t.
func TestSubscriber(
	t *testing.T, open func(t *testing.T, ackWait time.Duration) SubscriberHarness,
) {
	for name, test := range subscriberTests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.run(&subscribing{T: t, SubscriberHarness: open(t, test.ackWait)})
		})
	}
}

const (
	soon = time.Second // for tests in which the broker delivers a message again
	late = time.Minute // for tests in which it does not
)

var subscriberTests = map[string]struct {
	ackWait time.Duration
	run     func(*subscribing)
}{
	"what is handled is acknowledged":                   {late, testAcknowledged},
	"as many handlers run as are allowed":               {late, testConcurrency},
	"what fails comes again":                            {late, testComesAgain},
	"the events of a key stay in order while one fails": {late, testOrderWhileRetried},
	"sets keep the order of each key while one fails":   {late, testSets},
	"a key that fails does not stop the others":         {late, testOthersContinue},
	"an event comes again after a crash":                {soon, testCrash},
	"the next member keeps the order of each key":       {time.Hour, testOrderAcrossMembers(false)},
	"a crash keeps the order of each key":               {soon, testOrderAcrossMembers(true)},
	"what is extended does not come again":              {5 * time.Second, testExtended},
	"a handler that hangs gives its event back":         {soon, testHangs},
	"what cannot be read stops nothing":                 {late, testUnreadable},
	"a stranger's message can be adopted":               {late, testAdopted},
	"an unknown version goes to a member that knows it": {late, testUnknownVersion},
	"another version of an event does not wait":         {time.Hour, testOtherVersion},
	"each delivery counts as what it was":               {late, testCounts},
	"the end finishes what runs and releases the rest":  {time.Hour, testGracefulEnd},
	"the end cancels handlers that do not end":          {late, testCancelledEnd},
	"two members share the work":                        {5 * time.Second, testSharedWork},
	"an outage in the middle loses nothing":             {soon, testBrokerOutage},
	"memory is bounded behind a failing event":          {time.Hour, testBoundedMemory},
	"a clean stop under load loses no acknowledgement":  {time.Hour, testCleanStop},
}

// subscribing has one test's broker, with helpers that fail the test.
type subscribing struct {
	*testing.T
	SubscriberHarness
	published int // the number of messages, including foreign and malformed ones
	members   []*member
}

// handlerFunc is a handler that says what became of a delivery.
type handlerFunc func(ctx context.Context, m *outbox.Message) (inbox.Outcome, error)

func (f handlerFunc) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	return f(ctx, m)
}

// applying makes a handler of a function that fails or applies.
func applying(f func(ctx context.Context, m *outbox.Message) error) handlerFunc {
	return func(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
		if err := f(ctx, m); err != nil {
			return inbox.OutcomeFailed, err
		}
		return inbox.OutcomeApplied, nil
	}
}

// member is a running subscriber.
type member struct {
	Member
	log    *logBuffer
	cancel context.CancelFunc
	done   chan struct{}
	err    error // of Run, once done is closed
}

// subscribe runs a subscriber until the test ends. Its log must have no key and no payload.
func (s *subscribing) subscribe(h inbox.Handler, config subscribe.Config) *member {
	s.Helper()
	m := &member{log: &logBuffer{}, done: make(chan struct{})}
	config.Logger = slog.New(slog.NewTextHandler(m.log,
		&slog.HandlerOptions{Level: slog.LevelInfo}))
	if config.MaxRetryDelay == 0 {
		config.MinRetryDelay, config.MaxRetryDelay = 20*time.Millisecond, 100*time.Millisecond
	}
	var err error
	if m.Member, err = s.Subscribe(h, config); err != nil {
		s.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(s.Context()))
	m.cancel = cancel
	s.members = append(s.members, m)
	go func() {
		defer close(m.done)
		m.err = m.Subscriber.Run(ctx)
	}()
	s.Cleanup(func() {
		cancel()
		eventually.Receive(s, "Run to return", m.done)
		for _, secret := range []string{secretKey, secretPayload} {
			if strings.Contains(m.log.String(), secret) {
				s.Errorf("the log has a key or a payload:\n%s", m.log)
			}
		}
	})
	return m
}

// end ends a member and expects that nothing went wrong.
func (s *subscribing) end(m *member) {
	s.Helper()
	m.cancel()
	eventually.Receive(s, "Run to return", m.done)
	if m.err != nil {
		s.Errorf("Run: %v", m.err)
	}
}

func (s *subscribing) publish(messages ...*outbox.Message) {
	s.Helper()
	for _, m := range messages {
		s.publishWith(func(ctx context.Context) error { return s.Publisher.Publish(ctx, m) })
	}
}

// publishWith calls a function that publishes one message, such as PublishForeign.
func (s *subscribing) publishWith(publish func(context.Context) error) {
	s.Helper()
	if err := publish(s.Context()); err != nil {
		s.Fatalf("publish: %v", err)
	}
	s.published++
}

// untilSettled waits until all but left of the published messages are settled. It asks the members
// as well as the broker, because a broker may report no pending messages before it has counted the
// new ones.
func (s *subscribing) untilSettled(left int) {
	s.Helper()
	eventually.Succeeds(s, func() error {
		var settled int64
		for _, m := range s.members {
			stats := m.Subscriber.Stats()
			settled += stats.Acknowledged + stats.Ignored + stats.Parked + stats.Foreign
		}
		if want := int64(s.published - left); settled < want {
			return fmt.Errorf("the members have settled %d messages, want %d", settled, want)
		}
		n, err := s.Unsettled(s.Context())
		if err == nil && n != left {
			return fmt.Errorf("the broker has %d unsettled messages, want %d", n, left)
		}
		return err
	})
}

// expect waits until a member has the given statistics.
func (s *subscribing) expect(m *member, want subscribe.Stats) {
	s.Helper()
	eventually.Equal(s, "the member's statistics", m.Subscriber.Stats, want)
}

// expectAndEnd checks a member's statistics before and after ending the member. The broker's count
// of unsettled messages cannot show whether a message that stays there has been attempted yet.
func (s *subscribing) expectAndEnd(m *member, want subscribe.Stats) {
	s.Helper()
	s.expect(m, want)
	s.end(m)
	s.expect(m, want)
}

// body returns a message with a payload that may appear in logs.
func body(key, payload string) *outbox.Message {
	m := message(key)
	m.Payload = []byte(payload)
	return m
}

func testAcknowledged(s *subscribing) {
	const n = 200
	for i := range n {
		s.publish(message(fmt.Sprint(secretKey, i%7)), message(""))
	}
	var handled atomic.Int64
	m := s.subscribe(applying(func(context.Context, *outbox.Message) error {
		handled.Add(1)
		return nil
	}), subscribe.Config{})
	s.untilSettled(0)
	s.end(m)
	if handled.Load() != 2*n {
		s.Errorf("handled %d deliveries, want each of %d messages once", handled.Load(), 2*n)
	}
	s.expect(m, subscribe.Stats{Acknowledged: 2 * n})
}

func testConcurrency(s *subscribing) {
	for i := range 60 {
		s.publish(message(fmt.Sprint(i)))
	}
	var now, most atomic.Int64
	g := eventually.NewGate(s.Context(), s.T)
	s.subscribe(applying(func(context.Context, *outbox.Message) error {
		n := now.Add(1)
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		g.Pass()
		now.Add(-1)
		return nil
	}), subscribe.Config{Concurrency: 4})
	eventually.Equal(s, "handlers at once", now.Load, 4)
	g.Open()
	s.untilSettled(0)
	if most.Load() != 4 {
		s.Errorf("%d handlers at once, want 4", most.Load())
	}
}

// testCounts has one event of each kind delivered.
func testCounts(s *subscribing) {
	undecodable := &payload.Error{Path: "order_id", Problem: "missing"}
	handlers := map[string]handlerFunc{
		"applied":   always(inbox.OutcomeApplied),
		"duplicate": always(inbox.OutcomeDuplicate),
		"ignored":   always(inbox.OutcomeIgnored),
		"failed":    failingOnce(errors.New("no stock")),
		"in.flight": failingOnce(inbox.ErrInFlight),
		"unknown":   failingOnce(inbox.ErrUnknownVersion),
		"malformed": failingOnce(undecodable),
		// An event of its own was invalid.
		"emits": failingOnce(&outbox.EventError{Type: "other@1", Err: undecodable}),
	}
	for name := range handlers {
		m := message("")
		m.Type = name
		s.publish(m)
	}
	m := s.subscribe(handlerFunc(
		func(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
			return handlers[m.Type](ctx, m)
		}), subscribe.Config{})

	s.untilSettled(0)
	s.expectAndEnd(m, subscribe.Stats{
		Acknowledged: 7, Duplicates: 1, Ignored: 1, Retried: 3, UnknownVersion: 1, Malformed: 1,
	})
}

func always(outcome inbox.Outcome) handlerFunc {
	return func(context.Context, *outbox.Message) (inbox.Outcome, error) { return outcome, nil }
}

// failingOnce fails with err, and then applies.
func failingOnce(err error) handlerFunc {
	var calls atomic.Int64
	return applying(func(context.Context, *outbox.Message) error {
		if calls.Add(1) == 1 {
			return &inbox.HandlerError{Consumer: "witness", Err: err}
		}
		return nil
	})
}

// testSharedWork blocks the handlers until all active members have a delivery.
func testSharedWork(s *subscribing) {
	const n = 40
	for i := range n {
		s.publish(message(fmt.Sprint(i)))
	}
	both := make(chan struct{})
	proceed := sync.OnceFunc(func() { close(both) })
	var busy atomic.Int64
	var members []*member
	for range 2 {
		begin := sync.OnceFunc(func() {
			if busy.Add(1) == 2 || s.SingleActive {
				proceed()
			}
		})
		members = append(members, s.subscribe(
			applying(func(ctx context.Context, _ *outbox.Message) error {
				begin()
				select {
				case <-both:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			}), subscribe.Config{Concurrency: 1, DrainTimeout: time.Millisecond}))
	}
	eventually.Receive(s, "a delivery to each member", both)
	s.untilSettled(0)
	var acknowledged int64
	for _, m := range members {
		acknowledged += m.Subscriber.Stats().Acknowledged
	}
	if s.SingleActive && busy.Load() != 1 {
		s.Errorf("%d members received messages, want 1", busy.Load())
	}
	if acknowledged != n {
		s.Errorf("%d deliveries were acknowledged, want each of %d messages once", acknowledged, n)
	}
}

// record is a list that handlers add to.
type record struct {
	mu    sync.Mutex
	items []string
}

// add returns how many items there are.
func (r *record) add(item string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, item)
	return len(r.items)
}

func (r *record) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.items)
}
