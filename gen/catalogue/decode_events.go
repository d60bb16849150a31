package catalogue

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var eventTable = table[eventDraft]{what: "an event", keys: []key[eventDraft]{
	{"doc", kindText, false, "a description of the event",
		func(_ *decoder, p source.Pair, e *eventDraft) {
			e.Doc = text(p.Value)
		}},
	{"topic", kindText, false, "the topic to publish to; default defaults.topic",
		func(_ *decoder, p source.Pair, e *eventDraft) {
			e.topicWord = wordOf(p.Value)
		}},
	{"key", kindText, false, "the field, or dotted path, that holds the ordering key",
		func(_ *decoder, p source.Pair, e *eventDraft) {
			e.keyWord = wordOf(p.Value)
		}},
	{"shared_key", kindBool, false, sharedKeyHelp,
		func(_ *decoder, p source.Pair, e *eventDraft) {
			e.SharedKey, e.sharedKeyWord = p.Value.Text == "true", wordOf(p.Key)
		}},
	{"subject", kindTexts, false, subjectHelp,
		func(d *decoder, p source.Pair, e *eventDraft) {
			e.subjectWords = d.subjects(p)
		}},
	{"payload", kindType, true, "the event's fields, {} for none, or a type", (*decoder).payload},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, e *eventDraft) {
			e.Deprecated = text(p.Value)
		}},
	{"ordering", kindText, false, "the ordering of events with the same key: none, key or strict",
		func(d *decoder, p source.Pair, e *eventDraft) {
			d.choose(p, orderings, &e.Ordering)
			e.orderingWord = wordOf(p.Value)
		}},
	{"retry", kindMapping, false, "the retry policy; default defaults.retry",
		func(d *decoder, p source.Pair, e *eventDraft) {
			retryTable.decode(d, p.Value, p.Key.Pos, &e.Retry)
		}},
	{"max_bytes", kindInteger, false, "the maximum size of the stored payload, in bytes",
		func(d *decoder, p source.Pair, e *eventDraft) {
			d.integer(p, 1, maxPayload, &e.MaxBytes)
		}},
	{"id", kindList, false,
		"the fields that the id is derived from, such as [order_id]; by default the id is random",
		func(d *decoder, p source.Pair, e *eventDraft) {
			e.idWords = d.texts(p)
		}},
	{"headers", kindMapping, false, "headers added to every event, such as {tenant: shop}",
		func(d *decoder, p source.Pair, e *eventDraft) {
			e.Headers, e.headerPairs = d.headers(p.Value), p.Value.Pairs
		}},
	{"reserved", kindList, false, "former field names, which cannot be reused",
		func(d *decoder, p source.Pair, e *eventDraft) {
			e.reservedWords = d.texts(p)
		}},
	{"stability", kindText, false, "experimental: the event may change without a new version",
		func(d *decoder, p source.Pair, e *eventDraft) {
			d.choose(p, []string{"experimental"}, &e.Stability)
		}},
	{"previous_names", kindList, false,
		"former names that consumers still accept, such as [order.created@1]",
		func(d *decoder, p source.Pair, e *eventDraft) {
			e.previousWords = d.texts(p)
		}},
	{"reconcile", kindMapping, false, "a table in which every row should have this event",
		(*decoder).reconcile},
	{"wire_type", kindText, false, "the type that messages carry, such as com.acme.OrderPlaced",
		(*decoder).wireType},
	{"external", kindType, false,
		"true if another system produces the event, or where its type, id and key are found",
		(*decoder).external},
	{"schema", kindMapping, false, "the registered schema, if the topic has a codec",
		(*decoder).registered},
}}

// The values of ordering.
const (
	OrderingNone   = "none"
	OrderingKey    = "key"
	OrderingStrict = "strict"
)

var orderings = []string{OrderingNone, OrderingKey, OrderingStrict}

// The values of on_failure. The first of each list is the default.
var (
	consumerFailurePolicies = []string{"hold", "park", "block"}
	jobFailurePolicies      = []string{"hold", "park"}
)

// maxPayload is the largest payload that every database stores.
const maxPayload = 1 << 29

var retryTable = table[Retry]{what: "retry", keys: []key[Retry]{
	{"max_attempts", kindInteger, false,
		"how many attempts may fail before the event or job is dead",
		func(d *decoder, p source.Pair, r *Retry) {
			d.integer(p, 1, math.MaxInt32, &r.MaxAttempts)
		}},
	{"backoff", kindText, false, "the shortest and the longest delay between attempts, as 1s..15m",
		func(d *decoder, p source.Pair, r *Retry) {
			d.spanRange(p, maxRetryDelay, &r.MinDelay, &r.MaxDelay)
		}},
}}

// headers reads headers that every broker can carry, as runtime/outbox checks them.
func (d *decoder) headers(n *source.Node) map[string]string {
	headers := map[string]string{}
	for _, p := range n.Pairs {
		name, value := p.Key.Text, p.Value.Text
		switch {
		case !d.fits(p, kindText):
		case !headerPattern.MatchString(name) || strings.HasPrefix(strings.ToLower(name), "ce-") ||
			slices.Contains(traceHeaders, strings.ToLower(name)):
			d.add(diag.New(diag.ValueUnknown, p.Key.Pos, "invalid event header name %q", name).
				WithHelp("use letters, digits and -; ce-… is reserved for CloudEvents, and %s "+
					"for tracing",
					strings.Join(traceHeaders, ", ")))
		case !isHeaderValue(value):
			d.add(badHeaderValue(p.Value.Pos))
		default:
			headers[name] = value
		}
	}
	return headers
}

func isHeaderValue(text string) bool {
	return len(text) <= maxTopic && text == strings.TrimSpace(text) &&
		!strings.ContainsFunc(text, unicode.IsControl)
}

func badHeaderValue(at diag.Pos) diag.Diagnostic {
	return diag.New(diag.ValueRange, at,
		"a header value must be one line of at most %d bytes, without surrounding spaces", maxTopic)
}

var (
	headerPattern = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,100}$")
	traceHeaders  = []string{"traceparent", "tracestate", "baggage"}
)

const maxRetryDelay = 365 * 24 * time.Hour

func (d *decoder) events(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		e := &eventDraft{Event: &Event{Pos: entry.Key.Pos}}
		e.Name, e.Version, e.valid = d.eventName(entry.Key)
		if e.valid {
			e.GoName = d.eventGoName(e.Name, e.Version)
			e.FileName = eventFileName(e.Name, e.Version)
		}
		if d.fitsAs(entry, kindMapping, "an event, such as {payload: {order_id: uuid}}") {
			eventTable.decode(d, entry.Value, entry.Key.Pos, e)
		}
		c.eventDrafts = append(c.eventDrafts, e)
	}
}

var consumerTable = table[consumerDraft]{what: "a consumer", keys: []key[consumerDraft]{
	{"doc", kindText, false, "a description of the consumer",
		func(_ *decoder, p source.Pair, c *consumerDraft) {
			c.Doc = text(p.Value)
		}},
	{"handles", kindList, true, "a list of events, such as [order.placed@1]",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			c.handledNames = d.texts(p)
		}},
	{"lifts", kindList, false,
		"a list of older versions to convert to the handled version",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			c.liftedNames = d.texts(p)
		}},
	{"emits", kindList, false, "the events and jobs that it may enqueue",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			c.emittedNames = d.texts(p)
		}},
	{"max_attempts", kindInteger, false,
		"the maximum attempts per message, from 1 to 1000; default unlimited",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.integer(p, 1, MaxConsumerAttempts, &c.MaxAttempts)
		}},
	{"retry", kindMapping, false, "the retry policy, such as {max_attempts: 20, backoff: 10s..1h}",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			consumerRetryTable.decode(d, p.Value, p.Key.Pos, &c.retry)
		}},
	{"on_failure", kindText, false,
		"the policy for a message that keeps failing: hold (the default), park or block",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.choose(p, consumerFailurePolicies, &c.OnFailure)
		}},
	{"unknown", kindText, false,
		"the policy for unknown versions: wait (the default), ignore or park",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.choose(p, []string{"wait", "ignore", "park"}, &c.Unknown)
		}},
	{"sources", kindList, false,
		"the services whose events it accepts, such as [shop/orders]; default any",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			c.Sources = d.services(p)
		}},
	{"extra_topics", kindList, false, "further topics to read while events move between topics",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			for _, w := range d.texts(p) {
				checkTopic(w, true, d.add)
				c.ExtraTopics = append(c.ExtraTopics, w.text)
			}
			c.ExtraTopics = slices.Compact(slices.Sorted(slices.Values(c.ExtraTopics)))
		}},
	{"retention", kindSpan, false,
		"how long handled events are remembered, at least 1h; default unlimited",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.consumerRetention(p, c)
		}},
	{"since", kindTime, false,
		"the time of the first event to apply, such as 2026-11-30T09:00:00Z; default the oldest",
		(*decoder).since},
	{"isolation", kindText, false, isolationHelp,
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.choose(p, isolations, &c.Isolation)
		}},
	{"batch", kindInteger, false,
		"the maximum messages per transaction, from 1 to 1000; default 1",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.integer(p, 1, MaxBatch, &c.Batch)
			d.batchOrSet(p, c)
		}},
	{"set", kindInteger, false,
		"selects set handlers, with the maximum events per call, from 1 to 1000",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.integer(p, 1, MaxBatch, &c.Set)
			d.batchOrSet(p, c)
		}},
	{"cancel_slow_after", kindSpan, false,
		"how long a handler runs before it may be cancelled for other keys, from 1s to 1h",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			d.duration(p, time.Second, time.Hour, &c.CancelSlowAfter)
		}},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, c *consumerDraft) {
			c.Deprecated = text(p.Value)
		}},
	{"previous_names", kindList, false,
		"former names, oldest first; the inbox keeps using the oldest",
		func(d *decoder, p source.Pair, c *consumerDraft) {
			c.previousWords = d.texts(p)
		}},
}}

// services reads a list of CloudEvents sources.
func (d *decoder) services(p source.Pair) []string {
	if len(d.texts(p)) < len(p.Value.Items) {
		return nil // texts has reported the invalid items.
	}
	services := make([]string, len(p.Value.Items))
	for i, item := range p.Value.Items {
		d.service(item, &services[i])
	}
	return services
}

// batchOrSet reports a consumer that has both the keys batch and set.
func (d *decoder) batchOrSet(p source.Pair, c *consumerDraft) {
	if c.Batch > 0 && c.Set > 0 {
		d.add(diag.New(diag.KeyUnknown, p.Key.Pos, `a consumer cannot have both "batch" and "set"`).
			WithHelp("remove batch: a set already shares one transaction"))
	}
}

// consumerRetention reads how long a consumer remembers handled events. The minimum is an hour,
// because a broker may redeliver an event within that time.
func (d *decoder) consumerRetention(p source.Pair, c *consumerDraft) {
	c.retentionPos, c.Retention = p.Value.Pos, time.Hour
	d.span(p, MaxRetention, &c.Retention)
	if c.Retention < time.Hour {
		d.add(diag.New(diag.ValueRange, p.Value.Pos, "key %q must be at least 1h, not %s",
			p.Key.Text,
			p.Value.Text).WithHelp("remove the key to remember events for ever"))
	}
}

func (d *decoder) consumers(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		x := &consumerDraft{Consumer: &Consumer{Name: entry.Key.Text, Pos: entry.Key.Pos}}
		if x.valid = d.consumerName(entry.Key); x.valid {
			x.GoName, x.FileName = d.camel(x.Name), consumerFileName(x.Name)
		}
		if d.fitsAs(entry, kindMapping, "a consumer, such as {handles: [order.placed@1]}") {
			consumerTable.decode(d, entry.Value, entry.Key.Pos, x)
			d.applyConsumerRetry(entry.Value, x)
		}
		c.consumerDrafts = append(c.consumerDrafts, x)
	}
}
