package conformance

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// testSets fails one event twice on its own, and in every set until then.
func testSets(s *subscribing) {
	const keys, each = 3, 12
	s.publishInTurn(keys, 0, each)
	var mu sync.Mutex
	applied, failures := map[string][]string{}, 0
	handle := func(_ context.Context, all []inbox.Delivered[string]) error {
		mu.Lock()
		defer mu.Unlock()
		n := len(applied["k0"])
		for _, d := range all {
			if d.Message.Key != "k0" {
				continue
			}
			if n++; n == each/2 && failures < 2 {
				if len(all) == 1 {
					failures++
				}
				return errors.New("not yet")
			}
		}
		for _, d := range all {
			applied[d.Message.Key] = append(applied[d.Message.Key], d.Event)
		}
		return nil
	}
	m := s.subscribe(inbox.New("sets", new(meminbox.Store),
		map[string]inbox.Route[any]{
			message("").TypeName(): func(ctx context.Context, _ any, m *outbox.Message) error {
				return inbox.JoinSet(ctx, m, string(m.Payload), handle)
			},
		}).Configure(inbox.Config{Set: 8}), subscribe.Config{})
	s.untilSettled(0)
	s.end(m)
	for key, got := range applied {
		if len(got) != each || !slices.IsSorted(got) {
			s.Errorf("key %s got %v, want %d events in order", key, got, each)
		}
	}
	s.expect(m, subscribe.Stats{Acknowledged: keys * each, Retried: 2})
}
