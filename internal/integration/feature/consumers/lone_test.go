//go:build servers

package consumers_test

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// onlyJoint refuses the statements that take one key.
type onlyJoint struct{ *storetest.Store }

func (s onlyJoint) Parts() storage.Parts { return s.ReplacedBy(s) }

func (onlyJoint) LockHold(
	_ context.Context, _ any, h consumerstore.Hold,
) (consumerstore.Hold, error) {
	return h, errRefused
}

func (onlyJoint) MarkReplay(
	context.Context, consumerstore.MarkReplayParams,
) (consumerstore.MarkReplayResult, error) {
	return consumerstore.MarkReplayResult{}, errRefused
}

func (s *suite[Tx]) testLoneMessagesShareStatements() {
	for n, key := range []string{"a", "b", "", ""} {
		s.offer(ofKey(key, n)...)
	}
	for n, key := range []string{"c", "d", "", ""} {
		m := ofKey(key, 4+n)[0]
		expect(s.T, consumer(s.store, parking, s.refuse), m, inbox.OutcomeParked)
		s.replay(m)
	}
	store := storetest.Typed[Tx](onlyJoint{storetest.Of(s.store)})
	s.runUntil(consumer(store, inbox.Config{}, s.book), "[0 1 2 3 4 5 6 7]", 0)
	equal(s.T, "holds", column(s.T, s.db, "SELECT count(*) FROM inbox_hold"), "[0]")
}

func (s *suite[Tx]) testLoneMessageGetsASuccessor() {
	all := ofKey("k", 1, 2, 3)
	s.offer(all[0])
	s.command("retry-now --all")
	i := consumer(s.store, inbox.Config{}, s.refusing("2"))
	r := inbox.NewRetrier(i, inbox.RetryConfig{Attempt: func(
		ctx context.Context, m *outbox.Message, _ int,
	) (inbox.Outcome, time.Duration, error) {
		if m.ID == all[0].ID {
			other := consumer(s.store, inbox.Config{}, s.book)
			must(s.T, other.Upkeep(ctx))
			equal(s.T, "effects of another replica during the lease", s.effects(), "[]")
			equal(s.T, "stored successors", s.offer(all[1]), 1)
		}
		outcome, err := i.Handle(ctx, m)
		return outcome, time.Hour, err
	}})
	must(s.T, r.RunOnce(s.Context()))
	expect(s.T, i, all[2], inbox.ErrHeld)
	s.runUntil(consumer(s.store, inbox.Config{}, s.book), "[1 2]", 0)
}
