package catalogue

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

const (
	maxBodyBytes   = 64 << 20
	maxRequestTime = time.Hour
)

var (
	scopes   = []string{"caller", "none"}
	keyForms = []string{"uuid", "text"}
)

type endpointDraft struct {
	*Endpoint
	valid                     bool
	request, response         *typeDraft // nil if there is no such struct
	routeWord, finishWord     word
	ignoreWords, emittedNames []word
	statusPos                 diag.Pos
}

var endpointTable = table[endpointDraft]{what: "an endpoint", keys: []key[endpointDraft]{
	{"doc", kindText, false, "a description of the endpoint",
		func(_ *decoder, p source.Pair, e *endpointDraft) { e.Doc = text(p.Value) }},
	{"scope", kindText, true, "caller if each caller has its own keys, or none if all share them",
		func(d *decoder, p source.Pair, e *endpointDraft) { d.choose(p, scopes, &e.Scope) }},
	{"ttl", kindSpan, false, "how long a key and its response are kept; default 24h",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.duration(p, time.Millisecond, MaxRetention, &e.TTL)
		}},
	{"key", kindText, false, "the form of a key: uuid (the default) or text",
		func(d *decoder, p source.Pair, e *endpointDraft) { d.choose(p, keyForms, &e.Key) }},
	{"optional_key", kindBool, false, "true: requests without a key run, but are not deduplicated",
		func(_ *decoder, p source.Pair, e *endpointDraft) {
			e.OptionalKey = p.Value.Text == "true"
		}},
	{"ignore", kindList, false, "request fields that may differ between retries",
		func(d *decoder, p source.Pair, e *endpointDraft) { e.ignoreWords = d.texts(p) }},
	{"wait", kindSpan, false, "how long a duplicate waits for a running request; default 0",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.duration(p, 0, maxRequestTime, &e.Wait)
		}},
	{"isolation", kindText, false, isolationHelp,
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.choose(p, isolations, &e.Isolation)
		}},
	{"timeout", kindSpan, false, "how long the handler may take; default 10s",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.duration(p, time.Millisecond, maxRequestTime, &e.Timeout)
		}},
	{"max_request_bytes", kindInteger, false, "the largest request body; default 1048576",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.integer(p, 1, maxBodyBytes, &e.MaxRequestBytes)
		}},
	{"max_response_bytes", kindInteger, false, "the largest response; default 262144",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.integer(p, 1, maxBodyBytes, &e.MaxResponseBytes)
		}},
	{"headers", kindList, false, "additional response headers to store and replay",
		(*decoder).storedHeaders},
	{"emits", kindList, false, "the events and jobs that it may enqueue",
		func(d *decoder, p source.Pair, e *endpointDraft) { e.emittedNames = d.texts(p) }},
	{"route", kindText, false, "the method and path of the generated handler: POST /charges",
		(*decoder).route},
	{"request", kindMapping, false, "the fields of the request",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			e.request = e.body("request", d.fields(p.Value))
		}},
	{"response", kindMapping, false, "the fields of the response",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			e.response = e.body("response", d.fields(p.Value))
		}},
	{"status", kindInteger, false, "the HTTP status of a success; default 200",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			e.statusPos = p.Value.Pos
			d.integer(p, 200, 299, &e.Status)
		}},
	{"errors", kindMapping, false, "errors by name, such as {declined: {status: 402}}",
		(*decoder).endpointErrors},
	{"finish", kindMapping, false, "the job whose result is the response",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			e.Finish = &Finish{Wait: 10 * time.Second}
			finishTable.decode(d, p.Value, p.Key.Pos, e)
		}},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, e *endpointDraft) { e.Deprecated = text(p.Value) }},
}}

var finishTable = table[endpointDraft]{what: "finish", keys: []key[endpointDraft]{
	{"job", kindText, true, "a job, such as payment.capture@1",
		func(_ *decoder, p source.Pair, e *endpointDraft) { e.finishWord = wordOf(p.Value) }},
	{"wait", kindSpan, false, "how long a request waits for the job's result; default 10s",
		func(d *decoder, p source.Pair, e *endpointDraft) {
			d.duration(p, 0, maxRequestTime, &e.Finish.Wait)
		}},
}}

var errorTable = table[EndpointError]{what: "an error", keys: []key[EndpointError]{
	{"doc", kindText, false, "a description of the error",
		func(_ *decoder, p source.Pair, e *EndpointError) { e.Doc = text(p.Value) }},
	{"status", kindInteger, true, "an HTTP status from 400 to 599",
		func(d *decoder, p source.Pair, e *EndpointError) { d.integer(p, 400, 599, &e.Status) }},
	{"store", kindBool, false, "true: retries get the same error, without running the handler",
		func(_ *decoder, p source.Pair, e *EndpointError) { e.Store = p.Value.Text == "true" }},
}}

func (d *decoder) endpoints(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		e := &endpointDraft{Endpoint: &Endpoint{
			Name: entry.Key.Text, Key: "uuid", TTL: 24 * time.Hour, Timeout: 10 * time.Second,
			MaxRequestBytes: 1 << 20, MaxResponseBytes: 256 << 10, Status: http.StatusOK,
			Pos: entry.Key.Pos,
		}}
		e.valid = d.named(diag.EndpointName, wordOf(entry.Key), dottedPattern.MatchString(e.Name),
			"an endpoint", "write lower-case words without a version, such as charge.create")
		if e.valid {
			e.GoName, e.FileName = d.camel(e.Name), snake(e.Name)+"_bodies.gen.go"
		}
		if d.fitsAs(entry, kindMapping, "an endpoint, such as {scope: caller}") {
			endpointTable.decode(d, entry.Value, entry.Key.Pos, e)
		}
		if e.routeWord.isSet() && e.request == nil {
			e.request = e.body("request", nil)
		}
		c.endpointDrafts = append(c.endpointDrafts, e)
	}
}

func (e *endpointDraft) body(role string, fields []*fieldDraft) *typeDraft {
	t := newBody(e.Name, role, e.GoName+defaultSpellings.camel(role), e.Pos, e.valid)
	t.fieldDrafts = fields
	return t
}

func (d *decoder) endpointErrors(p source.Pair, e *endpointDraft) {
	for _, entry := range p.Value.Pairs {
		x := EndpointError{Name: entry.Key.Text, Pos: entry.Key.Pos}
		if !d.named(diag.EndpointName, wordOf(entry.Key), snakePattern.MatchString(x.Name),
			"an error", snakeHelp(x.Name)) ||
			!d.fitsAs(entry, kindMapping, "an error, such as {status: 402}") {
			continue
		}
		errorTable.decode(d, entry.Value, entry.Key.Pos, &x)
		if x.Store && x.Status >= http.StatusInternalServerError {
			d.add(diag.New(diag.EndpointResponse, x.Pos,
				"status %d asks clients to retry, so it cannot be stored", x.Status).
				WithHelp("remove store, or choose a 4xx status"))
		}
		x.GoName = "Err" + e.GoName + d.camel(x.Name)
		e.Errors = append(e.Errors, x)
	}
}

// unstorableHeaders carry credentials or describe a single transmission.
var unstorableHeaders = []string{
	"Set-Cookie", "Set-Cookie2", "Cookie", "Authorization", "Connection", "Content-Length",
	"Keep-Alive", "Trailer", "Transfer-Encoding", "Upgrade", "Idempotency-Replayed",
}

func (d *decoder) storedHeaders(p source.Pair, e *endpointDraft) {
	for _, w := range d.texts(p) {
		name := http.CanonicalHeaderKey(w.text)
		if !headerPattern.MatchString(name) || slices.Contains(unstorableHeaders, name) {
			d.add(diag.New(diag.EndpointResponse, w.pos, "header %q cannot be stored", w.text).
				WithHelp("name a header that describes the result, not the session or connection"))
		} else if !slices.Contains(e.Headers, name) {
			e.Headers = append(e.Headers, name)
		}
	}
}

var routePattern = regexp.MustCompile(
	`^(POST|PUT|PATCH|DELETE) +(/|(?:/(?:\.?[\w~:@-][\w.~:@-]*|\{[a-z][a-z0-9_]*\}))+/?)$`)

func (d *decoder) route(p source.Pair, e *endpointDraft) {
	e.routeWord = wordOf(p.Value)
	m := routePattern.FindStringSubmatch(p.Value.Text)
	if m == nil || len(p.Value.Text) > maxTopic {
		d.add(diag.New(diag.EndpointRoute, p.Value.Pos, "%q is not a route", p.Value.Text).
			WithHelp("write POST, PUT, PATCH or DELETE and a path, in at most %d characters: "+
				"POST /charges/{charge_id}/refunds", maxTopic))
		return
	}
	e.Method, e.Path = m[1], m[2]
}

// wildcard returns the name in a path segment of the form {name}.
func wildcard(segment string) (name string, ok bool) {
	return strings.CutPrefix(strings.TrimSuffix(segment, "}"), "{")
}
