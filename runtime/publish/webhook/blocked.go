package outboxwebhook

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// An operator resolves a blocked message in the receiver's database, which the sender cannot see.
// The receiver therefore gives the sender a ticket with its refusal, and the sender repeats the
// event once the message is resolved.
//
//   - A ticket is CONSUMER/STORE:EVENT. It needs no state, so any replica can answer for it, also
//     after a restart.
//   - The sender asks every few seconds, with a signed OPTIONS request that has no payload. Its id
//     is a ticket with a list of events, separated by commas.
//   - The answer has a 1 for each event that is resolved, and a 0 for each other one. It is left
//     out if none is resolved.
//
// Release 0.9 issues random tickets, answers "true", and takes any answer to mean that. A sender
// therefore asks about a ticket without an event by itself.
const (
	headerTicket   = "Outbox-Blocked-Ticket"
	headerResolved = "Outbox-Blocked-Resolved"

	// maxAsked is the most events in one question, whose id then fits the limits of proxies.
	maxAsked = 100
)

// issueTicket sets headerTicket for the first refusal whose message is blocked, if there is one.
func issueTicket(h http.Header, refusals []refusal) {
	for _, r := range refusals {
		failed, isOfInbox := errors.AsType[*inbox.HandlerError](r.err)
		blocked, isBlocked := errors.AsType[*relayed.Blocked](r.err)
		if isOfInbox && isBlocked {
			place := url.QueryEscape(failed.Consumer) + "/" + url.QueryEscape(blocked.Store)
			h.Set(headerTicket, place+":"+blocked.Event.String())
			return
		}
	}
}

// answerQuestion sets headerResolved if an outbox asks about messages, and some are resolved. After
// an error it says nothing, and the sender asks again.
func (r *Receiver) answerQuestion(h http.Header, request *http.Request) {
	place, events := parseQuestion(request.Header.Get(headerID))
	if len(events) == 0 || !r.latestKeys().verify(request.Header, nil) {
		return
	}
	resolved, err := r.findResolved(request.Context(), place, events)
	if err != nil || len(resolved) == 0 {
		return
	}

	answer := slices.Repeat([]byte("0"), len(events))
	for n, event := range events {
		if slices.Contains(resolved, event) {
			answer[n] = '1'
		}
	}
	h.Set(headerResolved, string(answer))
}

// parseQuestion splits a question or a ticket. It returns all of a text that has another form as
// the place.
func parseQuestion(text string) (place string, events []outbox.ID) {
	place, list, _ := strings.Cut(text, ":")
	for id := range strings.SplitSeq(list, ",") {
		event, err := uuid.Parse(id)
		if err != nil || len(events) == maxAsked {
			return text, nil
		}
		events = append(events, event)
	}
	return place, events
}

// severalStores is the handler of a consumer that has an inbox in each of several stores.
type severalStores interface {
	FindResolvedIn(ctx context.Context, store string, events []outbox.ID) ([]outbox.ID, error)
}

// findResolved asks the inbox that a ticket names. It finds nothing if there is no such inbox.
func (r *Receiver) findResolved(
	ctx context.Context, place string, events []outbox.ID,
) ([]outbox.ID, error) {
	consumer, escaped, _ := strings.Cut(place, "/")
	store, err := url.QueryUnescape(escaped)
	if err != nil {
		return nil, err
	}

	for _, h := range r.handlers {
		if named, ok := h.(broker.Named); !ok || url.QueryEscape(named.Consumer()) != consumer {
			continue
		}
		if router, ok := h.(severalStores); ok {
			return router.FindResolvedIn(ctx, store, events)
		}
		if commands := declared.CommandsOf(h); commands != nil {
			return commands.FindResolved(ctx, events)
		}
	}
	return nil, nil
}

// markBlocked lets the relay ask about the ticket of a refusal, if it has one.
func (p *Publisher) markBlocked(err error, e *endpoint, refused *http.Response) error {
	ticket := refused.Header.Get(headerTicket)
	if err == nil || ticket == "" {
		return err
	}
	place, events := parseQuestion(ticket)
	blocked := &relayed.Blocked{Inbox: remoteInbox{p, e, place}}
	if len(events) > 0 {
		blocked.Event = events[0]
	}
	return relayed.Mark(err, blocked)
}

// remoteInbox is the inbox that a receiver's tickets name.
type remoteInbox struct {
	publisher *Publisher
	endpoint  *endpoint
	place     string
}

// FindResolved implements relayed.Inbox.
func (r remoteInbox) FindResolved(
	ctx context.Context, events []outbox.ID,
) (resolved []outbox.ID, _ error) {
	for asked := range slices.Chunk(events, maxAsked) {
		id := r.question(asked)
		response, err := r.publisher.send(ctx, r.endpoint, http.MethodOptions, id, nil)
		if err != nil {
			return nil, err
		}
		answer := response.Header.Get(headerResolved)
		for n, event := range asked {
			if answer == "true" || n < len(answer) && answer[n] == '1' {
				resolved = append(resolved, event)
			}
		}
	}
	return resolved, nil
}

// question returns the id of a request that asks about events.
func (r remoteInbox) question(events []outbox.ID) string {
	if !strings.Contains(r.place, "/") { // a ticket of release 0.9
		return r.place
	}
	return r.place + ":" + strings.Join(uuid.UUIDs(events).Strings(), ",")
}
