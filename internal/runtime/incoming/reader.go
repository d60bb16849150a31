// Package incoming turns received messages into events. After a transport has verified a message
// and removed its own envelope, subscribers, replays and the sample command take the same steps:
//
//  1. [Reader.Decode] converts the body to JSON, if its topic has a decoder.
//  2. [Reader.Identify] finds the event, id, key and payload.
//  3. [Reader.Unmatched] decides whether a message without an event is ignored or parked.
//
// The message keeps its [received.Original], from which [Reader.Reread] repeats these steps.
package incoming

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Format is a copy of an inbox.Format.
type Format formatFields

type formatFields = struct {
	Event       string
	Topic       string
	WireType    string
	Type        []string
	ID, Key     []string
	OptionalKey bool
	Payload     string

	External  bool
	AnySource bool
}

// Decoder is subscribe.Decoder.
type Decoder = func(ctx context.Context, m *outbox.Message) ([]byte, error)

// Reader reads the messages of one consumer. It is safe for concurrent use.
type Reader struct {
	// Decoders holds the decoders by topic.
	Decoders map[string]Decoder
	// Adopt, if set, offers an unmatched message to subscribe.Config.Adopt. It returns the event,
	// or nil if the message is declined or unwanted.
	Adopt func(*outbox.Message) (adopted *outbox.Message, isUnwanted bool)
	// FormerTopics is subscribe.Config.FormerTopics.
	FormerTopics []string

	all     []Format
	byTopic map[string][]Format
	types   []outbox.PayloadType
	// oneTopic reports that any name, such as a mirror's, stands for the consumer's only topic.
	oneTopic bool
	// hasPlainEvents reports that the catalogue has a Protobuf topic without framing.
	hasPlainEvents bool
}

// New returns a reader for a consumer's topics and formats, and its catalogue's types.
func New[F ~formatFields](topics []string, formats []F, types []outbox.PayloadType) Reader {
	r := Reader{byTopic: map[string][]Format{}, types: types}
	for _, topic := range topics {
		r.byTopic[topic] = nil
	}
	for _, format := range formats {
		f := Format(format)
		r.all = append(r.all, f)
		r.byTopic[f.Topic] = append(r.byTopic[f.Topic], f)
	}
	r.oneTopic = len(r.byTopic) == 1
	r.hasPlainEvents = slices.ContainsFunc(types,
		func(t outbox.PayloadType) bool { return t.Schema.Framing == external.NoFraming })
	return r
}

// Formats returns a topic's formats. For a name that the catalogue does not have, such as a
// queue's, it returns all formats and false.
func (r *Reader) Formats(topic string) (all []Format, known bool) {
	if all, known = r.byTopic[topic]; known {
		return all, true
	}
	return r.all, false
}

func (r *Reader) formatsFor(m *outbox.Message) (all []Format, known bool) {
	if m.Attributes[external.TopicIs] == external.Verified {
		return r.byTopic[m.Topic], true
	}
	return r.Formats(m.Topic)
}

// KeyScheme identifies the rules by which Identify assigns keys on a topic.
func (r *Reader) KeyScheme(topic string) string {
	all, _ := r.Formats(topic)
	if len(all) == 0 {
		return ""
	}
	const revision = 2 // of the code that finds keys
	rules := fmt.Appendln(nil, revision, r.Adopt != nil, r.Decoders[topic] != nil)
	for _, f := range all {
		rules = fmt.Appendln(rules, f.WireType, f.Type, f.Key, f.External)
	}
	return fmt.Sprintf("%08x/", crc32.ChecksumIEEE(rules))
}

// ErrUnavailable reports that a decoder failed temporarily. The message is not at fault.
var ErrUnavailable = errors.New("the topic's decoder is unavailable")

const decodeTimeout = 30 * time.Second

// Decode returns m with its body as JSON. Its error wraps ErrUnavailable. Identify reports a
// permanent failure, since it does not matter for an event that the consumer ignores.
func (r *Reader) Decode(ctx context.Context, m *outbox.Message) (*outbox.Message, error) {
	if !r.awaitsDecoder(m) {
		return m, nil
	}
	ctx, cancel := context.WithTimeout(ctx, decodeTimeout)
	defer cancel()
	if isTombstone(m) {
		return r.decodeKey(ctx, m)
	}
	o, decoded, decode := &received.Original{Message: *m, Decoded: true}, *m, r.decoderOf(m)
	if events := r.possibleEvents(m); events != nil {
		if decoded.Attributes == nil {
			decoded.Attributes = map[string]string{}
		}
		decoded.Attributes[external.Events] = strings.Join(events, " ")
		defer delete(decoded.Attributes, external.Events)
	}
	switch body, err := callDecoder(ctx, decode, &decoded); {
	case err == nil:
		decoded.Payload = body
		if !isStructured(m) {
			decoded.ContentType = eventstore.ContentType
		}
	case errors.Is(err, outbox.ErrPermanent):
		o.Failure = fmt.Errorf("body cannot be decoded: %v", withoutBody(ctx, m, err))
		if !scrub.IsSafe(err) {
			o.Failure = decoderError{o.Failure}
		}
	default:
		return m, fmt.Errorf("%w: topic %s: %v", ErrUnavailable, m.Topic, withoutBody(ctx, m, err))
	}
	decoded.Received = o
	return &decoded, nil
}

// decoderError is the error of a program's own decoder, which may quote the body in any form.
type decoderError struct{ error }

func withoutBody(ctx context.Context, m *outbox.Message, err error) error {
	return scrub.Error(ctx, err, scrub.Source{Data: m.Payload})
}

func (r *Reader) awaitsDecoder(m *outbox.Message) bool {
	return m != nil && m.Received == nil && r.decoderOf(m) != nil &&
		(!isTombstone(m) || r.needsFramedKey(m))
}

// callDecoder treats a panic as the message's fault, or the message would stop every replica.
func callDecoder(ctx context.Context, decode Decoder, m *outbox.Message) (body []byte, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = outbox.Permanent(scrub.Safe(fmt.Errorf("the decoder panicked with a %T", value)))
		}
	}()
	return decode(ctx, m)
}

type subscriberKey struct{}

// WithSubscriber returns a context in which Reread uses the decoders, the former topics and the
// Adopt of a subscriber's reader.
func WithSubscriber(ctx context.Context, r *Reader) context.Context {
	return context.WithValue(ctx, subscriberKey{}, r)
}

// HasSubscriber reports whether ctx comes from WithSubscriber.
func HasSubscriber(ctx context.Context) bool { return ctx.Value(subscriberKey{}) != nil }

// useSubscriber copies the settings of the reader in ctx, if there is one.
func (r *Reader) useSubscriber(ctx context.Context) {
	r.Decoders = nil
	if s, ok := ctx.Value(subscriberKey{}).(*Reader); ok {
		r.Decoders, r.FormerTopics, r.Adopt = s.Decoders, s.FormerTopics, s.Adopt
	}
}

// unreadable wraps a reason, which names places and not their values unless a decoder gave it.
func unreadable(reason error) error {
	err := fmt.Errorf("%w: %w", external.ErrUnreadable, reason)
	if errors.As(reason, new(decoderError)) {
		return err
	}
	return scrub.Safe(err)
}
