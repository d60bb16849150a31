package outboxwebhook

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// warning is a finding that does not fail the verify command.
type warning struct{ error }

func (warning) Warning() bool { return true }

// CheckTopic sends a signed OPTIONS request to the topic's endpoint. It fails if the endpoint is
// missing, down or redirects, or is a Receiver that rejects the signature. Other endpoints need not
// support OPTIONS, so their refusals are warnings, as is unencrypted HTTP beyond loopback. Without
// TrustStatuses, a server error such as 500 counts as down.
func (p *Publisher) CheckTopic(ctx context.Context, topic string) error {
	status, limit, err := p.probe(ctx, topic)
	serverError := status >= 500 && status != http.StatusNotImplemented
	switch {
	case err != nil:
		return err
	case status/100 == 3, isOutage(status) && (limit > 0 || serverError), serverError && !p.trusts:
		return statusError(status)
	case isOutage(status), serverError:
		return warning{fmt.Errorf("OPTIONS failed: %w", statusError(status))}
	}
	u := p.endpoints[topic].url
	if host := u.Hostname(); u.Scheme == "http" && host != "localhost" &&
		!net.ParseIP(host).IsLoopback() {
		return warning{errors.New("outboxwebhook: events are sent unencrypted; use https")}
	}
	return nil
}

// MaxPayload implements outbox.SizeLimiter. It returns 0 unless the endpoint is a Receiver.
func (p *Publisher) MaxPayload(ctx context.Context, topic string) (int, error) {
	_, limit, err := p.probe(ctx, topic)
	if limit <= 0 {
		return 0, err
	}
	return max(1, limit-4*outbox.MaxEnvelopeBytes), nil // JSON escapes enlarge the headers
}

func (p *Publisher) probe(ctx context.Context, topic string) (status, limit int, err error) {
	e := p.endpoints[topic]
	if e == nil {
		return 0, 0, errNoEndpoint
	}
	r, err := p.send(ctx, e, http.MethodOptions, "probe", nil)
	if err != nil {
		return 0, 0, err
	}
	limit, _ = strconv.Atoi(r.Header.Get(headerMaxBytes))
	return r.StatusCode, limit, nil
}
