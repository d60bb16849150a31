package consumers_test

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// notRegenerated is a store that was generated before ReadAttempts existed.
type notRegenerated[Tx any] struct{ inbox.Store[Tx] }

func (notRegenerated[Tx]) ReadAttempts(
	context.Context, inbox.ReadAttemptsParams,
) (inbox.ReadAttemptsResult, error) {
	return inbox.ReadAttemptsResult{}, storage.ErrUnsupported
}

func (s *suite[Tx]) testRollingDeploy() {
	config := inbox.Config{
		Catalogue: inbox.Catalogue{Service: "billing", Former: []string{"billing.posted"}},
	}
	old := consumer(s.store, config, s.book)
	older := consumer(notRegenerated[Tx]{s.store}, config, s.book)
	for n, source := range []string{"billing", "orders"} {
		m := message(n)
		m.Source, m.Type = source, source+".posted"
		expect(s.T, older, m, inbox.OutcomeIgnored)
		expect(s.T, old, m, inbox.OutcomeIgnored)

		next := inbox.New("books", s.store, map[string]inbox.Route[Tx]{m.TypeName(): s.book}).
			Configure(config)
		must(s.T, next.Upkeep(s.Context()))
		expect(s.T, older, m, inbox.ErrUnknownEvent)
		expect(s.T, old, m, inbox.ErrUnknownEvent)
		expect(s.T, next, m, inbox.OutcomeApplied)
		expect(s.T, old, m, inbox.OutcomeDuplicate)

		// The deploy was rolled back.
		execute(s.T, s.db, "UPDATE inbox_attempt SET failed_at = failed_at - "+s.month)
		expect(s.T, old, m, inbox.OutcomeIgnored)
	}
	equal(s.T, "effects", s.effects(), "[0 1]")
}
