package outboxwebhook

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Endpoint is the destination of a topic's events.
type Endpoint struct {
	// URL is an http or https URL. A user and password in it are sent as basic authentication.
	// Errors reveal only its host.
	URL string
	// Secrets are the active keys, each "whsec_" followed by at least 24 bytes in Base64. A request
	// is signed with all of them.
	Secrets []string
}

// PublisherConfig configures a Publisher. A zero field selects its default.
type PublisherConfig struct {
	// Endpoints maps each topic to its endpoint. Events of other topics stay pending.
	Endpoints map[string]Endpoint
	// Transport sends the requests. Set it for client certificates or further headers. The default
	// uses the environment's proxy, and keeps 64 idle connections per host. After a timeout, the
	// publisher calls the transport's CloseIdleConnections method, if it has one.
	Transport http.RoundTripper
	// MaxRetryAfter limits the delay that a Retry-After header, or the backoff of a Receiver's
	// consumer, can ask for. Defaults to 1 h.
	MaxRetryAfter time.Duration
	// TrustStatuses makes a status such as 400, 422 or 500 cost an attempt even if the endpoint has
	// accepted no other event. An invalid event on a quiet topic then becomes a dead letter without
	// an operator, but so does every event while the endpoint refuses them all. By default those
	// statuses, and 403, 404 and 410, cost an attempt only while the endpoint accepts other events.
	TrustStatuses bool
}

// Publisher posts each event to its topic's endpoint. It never follows redirects, and reads at most
// 64 KiB of a response's body. It is safe for concurrent use.
type Publisher struct {
	insistence
	endpoints     map[string]*endpoint
	transport     http.RoundTripper
	maxRetryAfter time.Duration
	trusts        bool // PublisherConfig.TrustStatuses
}

var _ outbox.Publisher = (*Publisher)(nil)

type insistence = relayed.Insistence

type endpoint struct {
	url      *url.URL
	keys     keyring
	reload   func() target             // if set, it supersedes url and keys
	resume   atomic.Pointer[time.Time] // from the Retry-After of an outage
	pacer    pacer
	policies knownPolicies
}

const (
	maxResponseBytes = 64 << 10
	// A server that refuses a larger body may close the connection before we read its 413, so such
	// requests ask first.
	expectBytes = 256 << 10
)

// NewPublisher returns a publisher, or an error if a URL or secret is invalid. It does not connect.
func NewPublisher(config PublisherConfig) (*Publisher, error) {
	if config.MaxRetryAfter < 0 {
		return nil, errors.New("outboxwebhook: config: MaxRetryAfter is negative")
	}
	p := &Publisher{
		endpoints: map[string]*endpoint{}, transport: config.Transport,
		maxRetryAfter: cmp.Or(config.MaxRetryAfter, time.Hour), trusts: config.TrustStatuses,
	}
	// After a crash, only an endpoint's next answer can show that none of its consumers insists.
	p.insistence = relayed.InsistOn(func(string) bool { return true })
	if p.transport == nil {
		p.transport = newRoundTripper()
	}
	for topic, e := range config.Endpoints {
		keys, err := parseSecrets(e.Secrets)
		u, invalid := parseURL(e.URL)
		if err := cmp.Or(invalid, err); err != nil {
			return nil, fmt.Errorf("outboxwebhook: config: topic %s: %w", topic, err)
		}
		p.endpoints[topic] = &endpoint{url: u, keys: keys}
	}
	return p, nil
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text) // its error quotes the URL
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("the URL is not a valid http or https URL")
	}
	return u, nil
}

func newRoundTripper() *http.Transport {
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 64, DisableCompression: true,
		IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 10 * time.Second,
		ExpectContinueTimeout: time.Second, MaxResponseHeaderBytes: maxResponseBytes,
		ForceAttemptHTTP2: true,
		HTTP2:             &http.HTTP2Config{SendPingTimeout: 15 * time.Second},
	}
}

// Close closes the transport's idle connections.
func (p *Publisher) Close() { (&http.Client{Transport: p.transport}).CloseIdleConnections() }

// Publish returns nil if the endpoint answers with a 2xx status. Its errors wrap
//
//   - outbox.ErrUnreachable for a topic without an endpoint, a connection failure, and the statuses
//     401, 403, 404, 407, 410, 429, 502 to 504, and Cloudflare's 521 to 523, 525, 526 and 530;
//   - outbox.ErrPermanent for 413;
//   - outbox.ErrHeld if a Receiver asks the event to wait, or while requests are paced;
//   - ctx.Err() if ctx ended first; the endpoint may still apply the event;
//   - none of these for other statuses.
//
// Those other statuses are [outbox.Doubtful], unless PublisherConfig.TrustStatuses is set.
//
// Retry-After pauses the topic if the endpoint is unreachable, and otherwise delays the event.
// After several 429s without it, requests are paced to the rate that the endpoint accepted.
func (p *Publisher) Publish(ctx context.Context, m *outbox.Message) error {
	e := p.endpoints[m.Topic]
	if e == nil {
		return errNoEndpoint
	}
	if err := codecs.RefusePlain(m); err != nil {
		return fmt.Errorf("outboxwebhook: %w", err)
	}
	if resume := e.resume.Load(); resume != nil && time.Now().Before(*resume) {
		return outbox.Unreachable(fmt.Errorf("outboxwebhook: the endpoint asked for a pause "+
			"until %s", resume.UTC().Format(time.RFC3339)))
	}
	if err := e.pacer.wait(ctx); err != nil {
		return err
	}
	body, err := encode(m)
	if err != nil {
		return outbox.Permanent(fmt.Errorf("outboxwebhook: %w", err))
	}
	response, err := p.send(ctx, e, http.MethodPost, webhookID(m), body)
	if err != nil {
		return relayed.WithPolicy(err, e.policies.of(m.Type))
	}
	e.pacer.note(response)
	policy := e.policies.read(m.Type, response)
	policy.MaxDelay = min(policy.MaxDelay, p.maxRetryAfter)
	err = relayed.WithPolicy(p.markBlocked(p.judge(e, response), e, response), policy)
	return scrub.Safe(err) // The error quotes only the status.
}

// send signs and sends a request, and discards the body of the response. It bypasses http.Client,
// which would turn a redirected POST into a GET and quote URLs in its errors.
func (p *Publisher) send(
	ctx context.Context, e *endpoint, method, id string, body []byte,
) (*http.Response, error) {
	address, keys := e.latest()
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, transportError(ctx, err)
	}
	if user := r.URL.User; user != nil {
		password, _ := user.Password()
		r.SetBasicAuth(user.Username(), password)
		r.URL.User = nil
	}
	r.Header.Set("Content-Type", cloudevents.MediaTypeJSON)
	r.Header.Set("User-Agent", "outboxgen")
	if len(body) > expectBytes {
		r.Header.Set("Expect", "100-continue")
	}
	keys.sign(r.Header, id, body)
	sending, cancel := context.WithCancel(ctx)
	defer cancel()
	response, err := p.transport.RoundTrip(r.WithContext(sending))
	if err != nil {
		if os.IsTimeout(err) || os.IsTimeout(ctx.Err()) {
			// The idle connections may be silent too, and each would take a timeout to discard.
			p.Close()
		}
		return nil, transportError(ctx, err)
	}
	defer response.Body.Close()
	defer time.AfterFunc(time.Second, cancel).Stop()
	if response.StatusCode != http.StatusSwitchingProtocols { // whose body ignores the context
		_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes) // to reuse the connection
	}
	return response, nil
}
