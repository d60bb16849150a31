//go:build servers

package consumers_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// decodingWith returns a subscriber that has a decoder for the topic of the tests' messages.
func (s *suite[Tx]) decodingWith(
	route inbox.Route[Tx], decode func(body string) (string, error),
) *subscribe.Subscriber {
	decoder := func(_ context.Context, m *outbox.Message) ([]byte, error) {
		payload, err := decode(string(m.Payload))
		return []byte(payload), err
	}
	i := consumer(s.store, inbox.Config{}, route)
	subscriber, err := subscribe.New(nil, i, subscribe.Config{
		Decoders: map[string]subscribe.Decoder{message(0).Topic: decoder},
		Logger:   slog.New(slog.DiscardHandler),
	})
	must(s.T, err)
	return subscriber
}

func (s *suite[Tx]) testWaitingMessagesAreDecodedAgain() {
	old := s.decodingWith(s.refuse, func(string) (string, error) { return "0", nil })
	all := ofKey("k", 1, 2, 3, 4)
	for n, m := range all {
		decoded, err := old.Decode(s.Context(), m)
		must(s.T, err)
		all[n], err = old.Recognise(decoded, nil)
		must(s.T, err)
	}
	all[3].Payload = []byte("44") // as a wrapper would change it
	equal(s.T, "stored messages", s.offer(all...), "4")

	var isReachable atomic.Bool
	next := s.decodingWith(s.book, func(body string) (string, error) {
		switch {
		case !isReachable.Load():
			return "", outbox.ErrUnreachable
		case body == "2":
			return "", outbox.ErrPermanent
		}
		return body + "0", nil
	})
	ctx, cancel := context.WithCancel(s.Context())
	done := make(chan struct{})
	defer func() { cancel(); <-done }()
	s.command("retry-now --all")
	go func() { defer close(done); next.Maintain(ctx) }()

	// In an outage, the key waits without using attempts.
	first := func() inboxstore.DeadMessage {
		return s.dead(inboxstore.Filter{State: inboxstore.StateAny})[0]
	}
	attempts := fmt.Sprint("[] ", first().Attempts)
	eventually.Equal(s, "the outage is recorded",
		func() bool { return strings.Contains(first().Error, "decoder is unavailable") }, true)
	equal(s.T, "effects and attempts", fmt.Sprint(s.effects(), first().Attempts), attempts)

	isReachable.Store(true)
	eventually.Equal(s, "effects and stored messages", func() string {
		execute(s.T, s.db, "UPDATE inbox_hold SET due_at = due_at - "+s.month)
		return fmt.Sprint(s.effects(), len(s.dead(inboxstore.Filter{State: inboxstore.StateAny})))
	}, "[10 30 44] 1")
	if d := first(); d.ID != all[1].ID || d.Blocking || !strings.Contains(d.Error, "decoded") {
		s.Errorf("got %+v, want the second message to be parked as undecodable", d)
	}
}
