package outboxwebhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/pausing"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// ReceiverConfig configures a Receiver. A zero field selects its default.
type ReceiverConfig struct {
	// Secrets are the accepted keys, in the form of Endpoint.Secrets. One is required unless there
	// are Senders.
	Secrets []string
	// Senders holds the verifiers of other systems, by the topic of their external events. The
	// verifier that accepts a request determines its topic, so each needs its own secret.
	Senders map[string]Verifier
	// Name distinguishes receivers at different URLs that share a database and a consumer. Unless
	// both have a name and the names differ, they count as replicas in a rolling deploy, and one
	// refuses the events of the consumers that only the other has.
	Name string
	// MaxBytes limits the body of a request. Defaults to 2 MiB. Unless it is set, a request that
	// a GitHub sender has signed may have 25 MiB, because GitHub does not retry a refused request.
	MaxBytes int
	// Config applies to each handler. The sender schedules retries, so MaxRetryDelay only sets how
	// long a blocked event waits.
	subscribe.Config
}

// Receiver is an http.Handler that passes signed events to inboxes. It answers 204 only after all
// of them have committed, parked or ignored the event. It holds no events, so any number of
// replicas can share a URL. It answers 429 while another replica has a consumer for the event that
// this one lacks, as in a rolling deploy, and while one of the event's consumers is paused.
//
// A handler continues if the sender stops waiting; the sender's retry then finds a duplicate.
type Receiver struct {
	keys      keyring
	reload    func() target // if set, it supersedes keys
	senders   map[string]Verifier
	log       *slog.Logger
	maxBytes  int64
	large     largeBodies
	consumers []*subscribe.Pushed
	handlers  []inbox.Handler // of the consumers
	insisting []insistingConsumer
	roster    *presence.Roster
	names     []string                     // of the consumers whose handlers are inboxes
	byName    map[string]*subscribe.Pushed // the same consumers
}

// NewReceiver returns a receiver for handlers, which are usually generated inboxes.
func NewReceiver(config ReceiverConfig, handlers ...inbox.Handler) (*Receiver, error) {
	keys, err := parseSecrets(config.Secrets)
	if len(config.Senders) > 0 && (err == nil || len(config.Secrets) == 0) {
		err = checkSenders(config.Senders, handlers)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("outboxwebhook: config: %w", err)
	case config.MaxBytes < 0:
		return nil, errors.New("outboxwebhook: config: MaxBytes is negative")
	case len(handlers) == 0:
		return nil, errors.New("outboxwebhook: a receiver needs a handler")
	}
	r := &Receiver{
		keys: keys, senders: maps.Clone(config.Senders), log: cmp.Or(config.Logger, slog.Default()),
		maxBytes: int64(cmp.Or(config.MaxBytes, 2<<20)),
		roster:   presence.NewRoster(config.Name, handlers), byName: map[string]*subscribe.Pushed{},
	}
	r.handlers = slices.Clone(handlers)
	r.insisting = findInsisting(handlers)
	if config.MaxBytes == 0 {
		r.large = newLargeBodies(config.Senders)
	}
	r.roster.LogTo(r.log)
	for _, h := range handlers {
		c, err := subscribe.NewPushed(h, config.Config)
		if err != nil {
			return nil, fmt.Errorf("outboxwebhook: %w", err)
		}
		r.consumers = append(r.consumers, c)
		if named, ok := h.(broker.Named); ok {
			r.names = append(r.names, named.Consumer())
			r.byName[named.Consumer()] = c
		}
	}
	return r, nil
}

// Run replays dead messages and expires inbox records until ctx is done. It then waits for running
// handlers, and further requests get 503. Call it once, beside the HTTP server. It returns early
// only with an error that wraps outbox.ErrUnusable.
func (r *Receiver) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(r.consumers))
	var wg sync.WaitGroup
	wg.Go(func() { r.roster.Run(ctx) })
	for i, c := range r.consumers {
		wg.Go(func() {
			defer cancel()
			errs[i] = c.Run(ctx)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Stats returns the delivery counts of each handler.
func (r *Receiver) Stats() (all []subscribe.Stats) {
	for _, c := range r.consumers {
		all = append(all, c.Stats())
	}
	return all
}

// ServeHTTP implements http.Handler. Responses never contain a handler's error.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Allow", "POST, OPTIONS")
	w.Header().Set(headerMaxBytes, strconv.FormatInt(r.maxBytes, 10))
	newDelivery, status := r.read(w, request)
	if status == http.StatusNoContent && request.Method == http.MethodOptions {
		r.answerQuestion(w.Header(), request)
	}
	if status != http.StatusNoContent || request.Method == http.MethodOptions {
		w.WriteHeader(status)
		return
	}
	ctx, err := r.checkRoster(request.Context(), newDelivery)
	if err != nil {
		w.WriteHeader(refuse(w.Header(), 0, err))
		return
	}

	var refusals []refusal
	var event string
	for i, c := range r.consumers {
		d := newDelivery()
		event = d.Message.Type
		if delay, err := c.Deliver(ctx, d); err != nil {
			policy := declared.PolicyOfFailure(r.handlers[i], err)
			refusals = append(refusals, refusal{err, delay, policy})
		}
	}
	r.announcePolicy(w.Header(), event, refusals)
	issueTicket(w.Header(), refusals)
	w.WriteHeader(answer(w.Header(), refusals))
}

// refusal is the result of a consumer that has not accepted an event.
type refusal struct {
	err    error
	delay  time.Duration
	policy relayed.Policy
}

// answer sets the headers and returns the status for the refusals of all consumers. A pause comes
// first, because the event must not become a dead letter before the paused consumer has had it. An
// unknown version and a snooze come last, because they would hide a failure that should cost an
// attempt.
func answer(h http.Header, refusals []refusal) (status int) {
	var paused, failed, unknown, snoozed *refusal
	for _, r := range refusals {
		switch {
		case delivery.IsSnooze(r.err):
			if snoozed == nil || r.delay > snoozed.delay {
				snoozed = &r
			}
		case errors.Is(r.err, relayed.ErrPaused):
			paused = &r
		case errors.Is(r.err, inbox.ErrUnknownVersion):
			unknown = &r
		case failed == nil, delivery.GaveWay(failed.err), // it could hide an outage
			errors.Is(r.err, inbox.ErrBlocked): // the event must not become a dead letter
			failed = &r
		}
	}
	chosen := cmp.Or(paused, failed, unknown, snoozed)
	if chosen == nil {
		return http.StatusNoContent
	}
	if paused != nil && failed != nil {
		paused.delay = max(failed.delay, pausing.FailingRetryDelay)
	}
	status = refuse(h, chosen.delay, chosen.err)
	isLasting := paused != nil || status == http.StatusInternalServerError ||
		h.Get(headerWait) == waitBlocked
	if unknown != nil && isLasting {
		h.Set(headerUnknownVersion, "true")
	}
	return status
}

// checkRoster returns an error if the event must not be acknowledged by this replica. Otherwise it
// returns the context for the deliveries.
func (r *Receiver) checkRoster(
	ctx context.Context, delivery func() *subscribe.Delivery,
) (context.Context, error) {
	if r.roster == nil {
		return ctx, nil
	}
	m := delivery().Message
	err := r.roster.Check(ctx, m)
	if err != nil && !errors.Is(err, presence.ErrIncomplete) {
		err = inbox.ErrConnectionLost
	}
	return r.roster.Guard(ctx, m), err
}

// read returns the decoder of an authentic request and 204, or else the status that refuses it.
func (r *Receiver) read(
	w http.ResponseWriter, request *http.Request,
) (delivery func() *subscribe.Delivery, status int) {
	switch {
	case request.Method != http.MethodPost && request.Method != http.MethodOptions:
		return nil, http.StatusMethodNotAllowed
	case len(r.senders) == 0 && !isFresh(request.Header):
		return nil, http.StatusUnauthorized
	}
	limit := max(r.maxBytes, r.large.limitFor(request.Header))
	if request.ContentLength > limit {
		return nil, http.StatusRequestEntityTooLarge
	}
	limited := http.MaxBytesReader(w, request.Body, limit)
	body, err := io.ReadAll(io.LimitReader(limited, min(r.maxBytes, math.MaxInt64-1)+1))
	if err == nil && int64(len(body)) > r.maxBytes {
		body, err = r.large.readRest(request, body, limited)
	}
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return nil, http.StatusRequestEntityTooLarge
	case err != nil:
		return nil, http.StatusServiceUnavailable // the connection is at fault, not the event
	}
	return r.authenticate(request.Header, body)
}

// refuse sets the headers and returns the status for a failed delivery.
func refuse(h http.Header, delay time.Duration, err error) (status int) {
	var failed *inbox.HandlerError
	switch {
	case delivery.IsSnooze(err):
		h.Set(headerWait, waitSnoozed)
		delay += time.Second - 1 // Retry-After has whole seconds, and must not end the snooze early
	case errors.Is(err, inbox.ErrUnknownVersion):
		h.Set(headerWait, waitUnknownVersion)
		delay = 4 * time.Second // a deployment takes a while
	case errors.Is(err, relayed.ErrPaused):
		h.Set(headerWait, waitPaused)
	case errors.Is(err, presence.ErrIncomplete):
		h.Set(headerWait, waitOtherReplica)
		h.Set("Connection", "close") // so that a load balancer can choose another replica
	case errors.Is(err, relayed.ErrNoStore): // a 503 would delay the events of all stores
		h.Set(headerWait, "store-unavailable")
		delay = 4 * time.Second
	case errors.Is(err, inbox.ErrInFlight), errors.Is(err, delivery.ErrDelayed):
		h.Set(headerWait, "in-flight")
	case errors.Is(err, inbox.ErrBlocked):
		h.Set(headerWait, waitBlocked)
	case errors.As(err, &failed) && failed.Called && handlertx.IsInterrupted(err):
		// The handler may be the cause, and a 503 would delay every key of the topic.
		h.Set(headerWait, waitServerFault)
		delay = 4 * time.Second
	case errors.Is(err, broker.ErrStopped), errors.As(err, &failed) && !failed.Called,
		handlertx.IsInterrupted(err):
		return http.StatusServiceUnavailable
	case errors.Is(err, cloudevents.ErrForeign), errors.As(err, new(*cloudevents.AttributeError)):
		return http.StatusBadRequest
	default:
		return http.StatusInternalServerError
	}
	h.Set("Retry-After", strconv.Itoa(max(1, int(delay/time.Second))))
	return http.StatusTooManyRequests
}
