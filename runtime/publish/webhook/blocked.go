package outboxwebhook

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
)

// An operator resolves a blocked message in the receiver's database, which the sender cannot see.
// The receiver therefore gives the sender a ticket with its refusal. The sender asks about the
// ticket every few seconds, with a signed OPTIONS request that has the ticket as its id and no
// payload, and repeats the event once the message is resolved. Only the replica that issued a
// ticket knows it, so after a restart the key continues with the event's next retry.
const (
	headerTicket   = "Outbox-Blocked-Ticket"
	headerResolved = "Outbox-Blocked-Resolved"

	maxTickets    = 10_000
	ticketTimeout = 5 * time.Second // of a sender's question
)

// tickets holds the blocked messages about which senders may ask.
type tickets struct {
	mu   sync.Mutex
	byID map[string]ticket
}

type ticket struct {
	blocked *relayed.Blocked
	expires time.Time
}

// issue sets headerTicket for the first refusal whose message is blocked, if there is one.
func (t *tickets) issue(h http.Header, refusals []refusal) {
	for _, r := range refusals {
		if blocked, ok := errors.AsType[*relayed.Blocked](r.err); ok {
			if id := t.add(ticket{blocked, time.Now().Add(r.delay)}); id != "" {
				h.Set(headerTicket, id)
			}
			return
		}
	}
}

// add returns the id of a new ticket, or "" if there is no room.
func (t *tickets) add(issued ticket) string {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.byID == nil {
		t.byID = map[string]ticket{}
	}
	now := time.Now()
	maps.DeleteFunc(t.byID, func(_ string, old ticket) bool { return now.After(old.expires) })
	if len(t.byID) >= maxTickets {
		return ""
	}

	id := rand.Text()
	t.byID[id] = issued
	return id
}

// answer sets headerResolved if an authentic request asks about a message that has been resolved.
func (t *tickets) answer(h http.Header, request *http.Request) {
	t.mu.Lock()
	asked, isKnown := t.byID[request.Header.Get(headerID)]
	t.mu.Unlock()

	if isKnown && asked.blocked.IsResolved(request.Context()) {
		h.Set(headerResolved, "true")
	}
}

// markBlocked lets the relay ask about the ticket of a refusal, if it has one.
func (p *Publisher) markBlocked(err error, e *endpoint, refused *http.Response) error {
	id := refused.Header.Get(headerTicket)
	if err == nil || id == "" {
		return err
	}
	isResolved := func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, ticketTimeout)
		defer cancel()
		r, err := p.send(ctx, e, http.MethodOptions, id, nil)
		return err == nil && r.Header.Get(headerResolved) != ""
	}
	return relayed.Mark(err, &relayed.Blocked{IsResolved: isResolved})
}
