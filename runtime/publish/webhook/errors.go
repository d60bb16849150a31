package outboxwebhook

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errNoEndpoint = outbox.Unreachable(
	errors.New("outboxwebhook: the topic has no endpoint; add it to PublisherConfig.Endpoints"))

// transportError keeps only the kinds of error that cannot quote a URL or a response.
func transportError(ctx context.Context, err error) error {
	var network *net.OpError
	var certificate *tls.CertificateVerificationError
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("outboxwebhook: no response: %w", ctx.Err())
	case errors.As(err, &network):
		err = broker.MarkCredentials(network, false)
	case errors.As(err, &certificate):
		err = certificate
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("the endpoint closed the connection")
	default:
		err = fmt.Errorf("no valid HTTP response (%T)", err)
	}
	return outbox.Unreachable(fmt.Errorf("outboxwebhook: %w", err))
}

// statusError omits the server's own text, which may repeat the request.
func statusError(status int) error {
	advice := ""
	if status/100 == 3 {
		advice = "; redirects are not followed, so configure the final URL"
	} else if status == http.StatusUnauthorized {
		advice = "; check the secrets and both clocks"
	}
	return fmt.Errorf("outboxwebhook: the endpoint answered %d %s%s",
		status, http.StatusText(status), advice)
}

// isOutage reports whether any other event would probably get the same status.
func isOutage(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone,
		http.StatusProxyAuthRequired, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	case 521, 522, 523, 525, 526, 530: // Cloudflare cannot connect to the origin
		return true
	}
	return false
}

// isDoubtful reports whether endpoints use the status both for one event and for an outage.
func isDoubtful(status int) bool {
	switch status {
	case http.StatusForbidden, http.StatusNotFound, http.StatusGone:
		return true
	}
	return !isOutage(status) && status != http.StatusRequestEntityTooLarge
}

// judge converts a response to the result of Publish.
func (p *Publisher) judge(e *endpoint, r *http.Response) error {
	if r.StatusCode/100 == 2 {
		return nil
	}
	err, delay := statusError(r.StatusCode), min(retryAfter(r.Header), p.maxRetryAfter)
	isReceiver := r.Header.Get(headerMaxBytes) != "" // whose statuses are exact
	if isDoubtful(r.StatusCode) && !p.trusts && !isReceiver {
		err = outbox.Doubtful(err)
	}
	switch reason := r.Header.Get(headerWait); {
	case r.StatusCode == http.StatusRequestEntityTooLarge:
		return outbox.Permanent(broker.TooLarge(err))
	case isOutage(r.StatusCode) && reason == "":
		if resume := time.Now().Add(delay); delay > 0 {
			e.resume.Store(&resume)
		}
		isRejected := r.StatusCode == http.StatusUnauthorized
		return outbox.Unreachable(broker.MarkCredentials(err, isRejected))
	case reason == waitUnknownVersion:
		err = outbox.Held(fmt.Errorf("%w: %w", err, relayed.ErrUnknownVersion))
	case reason == waitPaused:
		err = outbox.Held(fmt.Errorf("%w: %w", err, relayed.ErrPaused))
	case reason == waitSnoozed:
		err = outbox.Held(fmt.Errorf("%w: the handler snoozed", err))
	case reason == waitOtherReplica:
		err = outbox.Held(fmt.Errorf("%w: the replica lacks a consumer that another one has; "+
			"if that one serves another URL, give the receivers different names", err))
	case reason == waitServerFault:
		err = outbox.Held(fmt.Errorf("%w: the handler met a failure of its database server; "+
			"the receiver's log has the error", err))
	case reason != "":
		err = outbox.Held(fmt.Errorf("%w: the event is blocked or still being handled, "+
			"it waits for slow handlers, or the replica lacks the event's store", err))
	}
	return outbox.RetryAfter(markConsumers(err, r), delay)
}

// markConsumers adds what a Receiver has said about its consumers, which the relay needs to treat
// the versions of an event as one.
func markConsumers(err error, r *http.Response) error {
	if r.Header.Get(headerMaxBytes) == "" {
		return err
	}
	if r.StatusCode == http.StatusInternalServerError || r.Header.Get(headerWait) == waitBlocked {
		err = relayed.Mark(err, relayed.ErrConsumerFailed)
	}
	if r.Header.Get(headerUnknownVersion) != "" {
		err = relayed.Mark(err, relayed.ErrUnknownVersion)
	}
	return err
}

// retryAfter parses seconds or a date (RFC 9110, 10.2.3). It returns 0 for anything else.
func retryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if at, err := http.ParseTime(text); err == nil {
		return max(0, time.Until(at))
	}
	seconds, _ := strconv.ParseUint(text, 10, 32) // saturates
	return time.Duration(seconds) * time.Second
}
