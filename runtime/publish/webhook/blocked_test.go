package outboxwebhook

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// blockingStores is a consumer with several stores, which blocks every event in the store that its
// key names. Only the store "north/1" has resolved any.
type blockingStores struct{ resolved []outbox.ID }

func (blockingStores) Consumer() string { return "books: new" }

func (b blockingStores) Handle(_ context.Context, m *outbox.Message) (inbox.Outcome, error) {
	blocked := relayed.Mark(inbox.ErrBlocked, &relayed.Blocked{Event: m.ID, Store: m.Key})
	return inbox.OutcomeFailed, &inbox.HandlerError{Consumer: b.Consumer(), Err: blocked}
}

func (b blockingStores) FindResolvedIn(
	_ context.Context, store string, events []outbox.ID,
) ([]outbox.ID, error) {
	return slices.DeleteFunc(slices.Clone(events), func(event outbox.ID) bool {
		return store != "north/1" || !slices.Contains(b.resolved, event)
	}), nil
}

// blockedBy publishes an event with a key, and returns the mark of its refusal.
func blockedBy(t *testing.T, p *Publisher, key string) *relayed.Blocked {
	t.Helper()
	m := event()
	m.Key = key
	err := p.Publish(t.Context(), m)
	blocked, ok := errors.AsType[*relayed.Blocked](err)
	if !ok {
		t.Fatalf("got %v, want a blocked event", err)
	}
	return blocked
}

func TestRestartedReceiverSaysWhichBlockedEventsAreResolved(t *testing.T) {
	t.Parallel()
	var receiver atomic.Pointer[Receiver]
	receiver.Store(receiverOf(t, returning(nil), blockingStores{}))
	p := publisherTo(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		receiver.Load().ServeHTTP(w, r)
	}))
	first, second := blockedBy(t, p, "north/1"), blockedBy(t, p, "north/1")
	other := blockedBy(t, p, "south")
	if first.Inbox != second.Inbox {
		t.Error("two events of one inbox cannot share a question")
	}

	events := []outbox.ID{first.Event}
	for range 2 * maxAsked {
		events = append(events, uuid.New())
	}
	events = append(events, second.Event)
	want := []outbox.ID{events[1], events[maxAsked], second.Event}
	receiver.Store(receiverOf(t, returning(nil), blockingStores{want}))

	for in, want := range map[relayed.Inbox][]outbox.ID{first.Inbox: want, other.Inbox: nil} {
		got, err := in.FindResolved(t.Context(), events)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v and error %v, want %v", got, err, want)
		}
	}
}

func TestSenderAsksAboutTheTicketOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	const ticket = "KVQW4ZDPNVZWK3TFMVSGKZDUNFRWWZLU"
	p := publisherTo(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.Header().Set(headerTicket, ticket)
			w.WriteHeader(refuse(w.Header(), 0, inbox.ErrBlocked))
		} else if r.Header.Get(headerID) == ticket {
			w.Header().Set(headerResolved, "true")
		}
	}))

	blocked := blockedBy(t, p, "a")
	want := []outbox.ID{blocked.Event}
	got, err := blocked.Inbox.FindResolved(t.Context(), want)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and error %v, want %v", got, err, want)
	}
}
