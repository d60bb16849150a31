package transporttest

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// shop is a Service with a real inbox, whose handler refuses the first order until it is fixed.
type shop struct {
	*Service
	db    *sample.Service
	fixed atomic.Bool
	sent  int

	mu      sync.Mutex
	applied []string
}

// ExpectIsolation publishes a failing event and its successors. They must leave the broker, hold up
// no other key, and be applied in order by the next replica.
func (s *Service) ExpectIsolation(successors int) {
	p := s.openShop(inbox.Config{})
	lag, stop := p.run()
	want := p.publish("failing", 1+successors)
	healthy := p.publish("healthy", 1)
	p.expectApplied(healthy)
	eventually.Equal(p, "the lag", lag, 0)
	p.expectApplied(healthy)
	p.command("no stock", "list --waiting")
	p.command("", "discard --all --write --reason only-dead-messages")
	stop()

	want = slices.Concat(healthy, want, p.publish("failing", 1))
	eventually.Equal(p, "the lag during a pause", p.lagOf(p.subscriber()), 1)
	lag, _ = p.run()
	eventually.Equal(p, "the next replica's lag", lag, 0)
	p.fixed.Store(true)
	p.command("", "retry-now --all --write --reason fixed")
	p.expectApplied(want)
}

// ExpectRereadToBeParked reads a topic again under another name, after the inbox has forgotten its
// event.
func (s *Service) ExpectRereadToBeParked() {
	const retention = 1100 * time.Millisecond
	p := s.openShop(inbox.Config{Retention: retention})
	findings, err := s.Transport.Check(s.Context(), s.Topology)
	if s.must(err); !strings.Contains(fmt.Sprint(findings), "inbox's retention") {
		s.Errorf("Check reports %v, want a comparison of the retentions", findings)
	}
	p.fixed.Store(true)
	_, stop := p.run()
	want, operator := p.publish("k", 1), parts.Of(p.db.Store).Inbox
	p.expectApplied(want)
	stop()
	eventually.True(p, "the event is forgotten", func() bool {
		_, err := operator.Forget(s.Context(),
			consumerstore.ForgetParams{Consumer: "stock", Retention: retention, Limit: 10})
		s.must(err)
		r, err := operator.CountHandled(s.Context(), consumerstore.CountHandledParams{})
		s.must(err) // the subscriber's upkeep may have deleted it
		return !slices.ContainsFunc(r.Counts,
			func(c consumerstore.HandledCount) bool {
				return c.Consumer == "stock" && c.Events > 0
			})
	})
	s.Topology.Consumers[0].Group = "again"
	p.run()
	eventually.Equal(p, "parked messages", func() int {
		r, err := operator.ListDeadMessages(s.Context(),
			inboxstore.ListDeadMessagesParams{Limit: 1})
		s.must(err)
		return len(r.Messages)
	}, 1)
	p.expectApplied(want)
}

func (s *Service) openShop(config inbox.Config) *shop {
	db, err := sample.Open(s.Context(), "sqlite/payments", filepath.Join(s.TempDir(), "db"))
	s.must(err)
	s.Cleanup(db.Close)
	p := &shop{Service: s, db: db}
	s.Topology.Consumers[0].Handler = db.Consumer("stock", func(o sample.Order) error {
		if o.SKU == "1" && !p.fixed.Load() {
			return errors.New("no stock")
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.applied = append(p.applied, o.SKU)
		return nil
	}).(*inbox.Inbox[*sql.Tx]).Configure(config)
	s.must(s.Ensure())
	return p
}

func (p *shop) subscriber() transport.Subscriber {
	subscriber, err := p.Transport.Subscriber(p.Context(), p.Topology, p.Topology.Consumers[0],
		subscribe.Config{
			Logger: slog.New(slog.NewTextHandler(p.Output(), nil)), MaxRetryDelay: time.Second,
		})
	p.must(err)
	return subscriber
}

func (p *shop) run() (lag func() int64, stop func()) {
	subscriber := p.subscriber()
	return p.lagOf(subscriber), servicetest.Go(p, subscriber.Run)
}

// lagOf returns a function that measures a subscriber's lag, which is -1 after an error.
func (p *shop) lagOf(subscriber transport.Subscriber) func() int64 {
	return func() int64 {
		if n, err := subscriber.Lag(p.Context()); err == nil {
			return n
		}
		return -1
	}
}

func (p *shop) publish(key string, n int) (skus []string) {
	publisher, err := p.Transport.Publisher(p.Context(), p.Topology)
	p.must(err)
	for range n {
		p.sent++
		const order = `{"sku":"%d","quantity":1,"total":1,"email":"a@shop.example"}`
		p.must(publisher.Publish(p.Context(), &outbox.Message{
			ID: uuid.New(), Type: sample.Placed.Name, Version: 1, Source: "shop", Key: key,
			Topic: p.Topology.Topics[0], Payload: fmt.Appendf(nil, order, p.sent),
			ContentType: eventstore.ContentType, CreatedAt: time.Now(),
		}))
		skus = append(skus, fmt.Sprint(p.sent))
	}
	return skus
}

// expectApplied waits until exactly these orders are applied, in this order.
func (p *shop) expectApplied(want []string) {
	p.Helper()
	applied := func() []string {
		p.mu.Lock()
		defer p.mu.Unlock()
		return slices.Clone(p.applied)
	}
	// Each hundred orders get their own deadline, because a busy machine drains a backlog slowly.
	for n := 100; n < len(want); n += 100 {
		eventually.True(p, fmt.Sprint(n, " applied orders"),
			func() bool { return len(applied()) >= n })
	}
	eventually.Equal(p, "applied orders", applied, want)
}

// command repeats an inbox command until its output contains want.
func (p *shop) command(want, command string) {
	p.Helper()
	config := servicetest.OnStore(p.db.Store, sample.Types()...)
	eventually.Succeeds(p, func() error {
		if out := servicetest.Command(p, config, "inbox "+command); !strings.Contains(out, want) {
			return fmt.Errorf("inbox %s: got %q, want %q in it", command, out, want)
		}
		return nil
	})
}
