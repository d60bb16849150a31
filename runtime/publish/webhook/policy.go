package outboxwebhook

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

// headerPolicy tells a Publisher what the Receiver's consumers have declared about retries, such as
// "block delay=1s..5m0s". After a refusal it describes the consumers that refused, and otherwise
// those that handle the event. Unknown words are ignored.
const headerPolicy = "Outbox-Policy"

func formatPolicy(p relayed.Policy) string {
	var words []string
	if p.Blocks {
		words = append(words, "block")
	}
	if p.HasLimit {
		words = append(words, "limit")
	}
	if p.Retries {
		words = append(words, "retry")
	}
	if p.MaxDelay > 0 {
		// Microseconds are written with a letter that is not ASCII.
		delay := fmt.Sprintf("delay=%v..%v", p.MinDelay, p.MaxDelay)
		words = append(words, strings.ReplaceAll(delay, "µ", "u"))
	}
	if p.IsMixed {
		words = append(words, "mixed")
	}
	if words == nil {
		return "none"
	}
	return strings.Join(words, " ")
}

func parsePolicy(text string) (p relayed.Policy) {
	for word := range strings.FieldsSeq(text) {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "block":
			p.Blocks = true
		case "limit":
			p.HasLimit = true
		case "retry":
			p.Retries = true
		case "mixed":
			p.IsMixed = true
		case "delay":
			from, to, _ := strings.Cut(value, "..")
			least, _ := time.ParseDuration(from)
			most, _ := time.ParseDuration(to)
			if 0 < least && least <= most {
				p.MinDelay, p.MaxDelay = least, most
			}
		}
	}
	return p
}

// insistingConsumer is a Receiver's consumer whose policy may outlast the sender's attempts.
type insistingConsumer struct {
	handles func(event string) bool
	policy  relayed.Policy
}

func findInsisting(handlers []inbox.Handler) (all []insistingConsumer) {
	for _, h := range handlers {
		c, ok := h.(interface{ Handles(string) bool })
		if p := declared.PolicyOfHandler(h); ok && p.Retries {
			all = append(all, insistingConsumer{c.Handles, p})
		}
	}
	return all
}

// announcePolicy sets headerPolicy, unless no consumer has declared anything.
func (r *Receiver) announcePolicy(h http.Header, event string, refusals []refusal) {
	var policies []relayed.Policy
	for _, refused := range refusals {
		policies = append(policies, refused.policy)
	}
	for _, c := range r.insisting {
		if refusals == nil && c.handles(event) {
			policies = append(policies, c.policy)
		}
	}

	if p := relayed.Join(policies...); p != (relayed.Policy{}) || r.insisting != nil {
		h.Set(headerPolicy, formatPolicy(p))
	}
}

// knownPolicies remembers an endpoint's policies for the requests that its Receiver does not
// answer, as when a handler is slower than the sender's timeout. Such a request costs an attempt
// only while the endpoint answers others, so the policies are known by then.
type knownPolicies struct {
	byEvent  sync.Map    // from an event's name to its relayed.Policy
	hasAny   atomic.Bool // some consumer insists
	hasInbox atomic.Bool
}

// read returns the policy that applies to a response, and remembers it.
func (k *knownPolicies) read(event string, r *http.Response) relayed.Policy {
	if r.Header.Get(headerMaxBytes) == "" { // a proxy has answered
		return k.of(event)
	}
	text := r.Header.Get(headerPolicy)
	if text == "" {
		return relayed.Policy{}
	}

	p := parsePolicy(text)
	isAccepted := r.StatusCode/100 == 2
	if isAccepted || p.Insists() { // another refusal says nothing of the other consumers
		k.byEvent.Store(event,
			relayed.Policy{Blocks: p.Blocks, HasLimit: p.HasLimit, Retries: p.Retries})
	}
	if p.Insists() {
		k.hasAny.Store(true)
	}
	if p.Retries {
		k.hasInbox.Store(true)
	}
	return p
}

// of returns the policy for an unanswered request. If the endpoint has policies but has not yet
// answered for this event, the event is kept, because giving up could break a consumer's order.
func (k *knownPolicies) of(event string) relayed.Policy {
	if p, ok := k.byEvent.Load(event); ok {
		return p.(relayed.Policy)
	}
	return relayed.Policy{HasLimit: k.hasAny.Load(), Retries: k.hasInbox.Load()}
}

// checkBackoff warns if a consumer's senders may not follow its backoff. The limit is this
// service's own MaxRetryAfter, since those of the senders are unknown.
func checkBackoff(subject report.Subject, handler inbox.Handler, limit time.Duration) {
	h, ok := handler.(inbox.Maintained)
	if !ok || h.Config().MaxRetryDelay == 0 {
		return
	}

	config := h.Config()
	if slices.ContainsFunc(config.Formats, func(f inbox.Format) bool { return f.External }) {
		subject.Warning("its backoff does not apply to external events, because their senders "+
			"schedule the retries", "let the handler enqueue a job that has the backoff")
	}
	if config.MaxRetryDelay > limit {
		subject.Warning(fmt.Sprintf("its backoff reaches %v, but a sender waits for at most its "+
			"MaxRetryAfter, which is %v here", config.MaxRetryDelay, limit),
			"shorten the backoff, or raise MaxRetryAfter in each sender")
	}
}
