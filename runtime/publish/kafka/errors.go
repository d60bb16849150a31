package outboxkafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// tooLarge are the only refusals that certainly concern the message. For example, a topic that
// validates schemas can find every record invalid.
var tooLarge = []error{kerr.MessageTooLarge, kerr.RecordListTooLarge}

// permanent lists the other refusals that every retry would meet again.
var permanent = []error{kerr.InvalidRecord, kerr.InvalidTopicException}

// unavailable are errors of brokers that would meet any message, beside those that Kafka declares
// as retriable.
var unavailable = []error{
	kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed,
	kerr.UnsupportedSaslMechanism, kerr.UnsupportedVersion, kerr.IllegalSaslState,
	kerr.DelegationTokenExpired, kerr.TransactionalIDAuthorizationFailed,
	// The client's settings.
	kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType, kerr.InvalidRequiredAcks,
	kerr.InvalidTimestamp, // that of publishing: the clocks differ too much
	// The client's sequence numbers, which it renews by itself.
	kerr.InvalidProducerEpoch, kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID,
	kerr.InvalidProducerIDMapping, kerr.ProducerFenced,
}

// lasting are errors that a client has for good once it had them, though another one may not: the
// topic was created again, or the user was not allowed to write idempotently.
var lasting = []error{kerr.UnknownTopicID, kerr.ClusterAuthorizationFailed}

// isRefusal reports whether a broker refused a message, or one that was in a batch with it.
func isRefusal(err error) bool {
	answer, ok := errors.AsType[*kerr.Error](err)
	return ok && !answer.Retriable && !isAny(err, unavailable) &&
		!errors.Is(err, outbox.ErrUnreachable)
}

// classify marks err as outbox.Publisher asks for.
func classify(ctx context.Context, topic string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		err = fmt.Errorf("the topic does not exist, create it: %w", err)
	case errors.Is(err, kgo.ErrClientClosed):
		err = fmt.Errorf("%w: %w", outbox.ErrPublisherClosed, err)
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		err = fmt.Errorf("grant the user IdempotentWrite on the cluster: %w", err)
	case isCodecRefusal(err):
		err = fmt.Errorf("the brokers may not support the compression codec; "+
			"choose another with kgo.ProducerBatchCompression: %w", err)
	}
	marked := fmt.Errorf("outboxkafka: publish to %q: %w", topic, err)
	switch {
	case isRefusal(err) && !isAny(err, tooLarge):
		return outbox.Doubtful(marked)
	case errors.Is(err, outbox.ErrPermanent), isRefusal(err),
		ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return marked
	default: // the client's own errors and the network's
		return outbox.Unreachable(markCredentials(marked))
	}
}

// forbidden are the errors of a user who may not describe or create a topic.
var forbidden = []error{kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed}

var unauthenticated = []error{
	kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState,
	errTokenRefused,
}

// isThrottledLogin recognises a limit on new connections. Amazon MSK reports it with the code of a
// wrong password, so only the text tells them apart.
func isThrottledLogin(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) && throttling.MatchString(err.Error())
}

var throttling = regexp.MustCompile(`(?i)too many (connect|request)|throttl|rate (limit|exceeded)`)

func markCredentials(err error) error {
	return broker.MarkCredentials(err, isAny(err, unauthenticated) && !isThrottledLogin(err))
}

// setupError marks err as transport.Transport requires.
func setupError(err error) error {
	switch certificate := broker.CertificateError(err); {
	case certificate != nil:
		err = certificate
	case isThrottledLogin(err):
		err = outbox.Unreachable(err)
	case isAny(err, unauthenticated):
		err = broker.Credentials(err)
	case kerr.IsRetriable(err), !errors.As(err, new(*kerr.Error)):
		err = outbox.Unreachable(err)
	}
	return fmt.Errorf("outboxkafka: %w", err)
}

func isAny(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// brokerError returns the error for a response code, with the broker's explanation if there is one.
func brokerError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" {
		return err
	}
	return fmt.Errorf("%w (the broker reported %q)", err, *message)
}

// warning is a finding that verify reports without failing.
type warning struct{ error }

func (warning) Warning() bool { return true }
