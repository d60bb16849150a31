package outboxsqs

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/codecs"
	"github.com/outboxgen/outboxgen/internal/runtime/incoming"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// A message may have ten attributes, and SNS discards a raw delivery with more. So the CloudEvents
// attributes are in the body, and the event's headers share one attribute as a JSON object.
const (
	topicAttribute   = "outboxgen-topic"
	headersAttribute = "outboxgen-headers"
)

// These start the message groups of events with and without a key.
const keyedGroup, keylessGroup = "key-", "event-"

// binding reads structured events, and other producers' ce- message attributes.
var binding = cloudevents.Binding{Prefix: "ce-"}

// escapeForXML escapes the only characters of valid JSON that SQS refuses.
var escapeForXML = strings.NewReplacer("\uFFFE", `\ufffe`, "\uFFFF", `\uffff`).Replace

// outgoing is an encoded message and the result of sending it.
type outgoing struct {
	body                   string
	attributes             map[string]string
	group, deduplicationID string // hashes, since AWS allows only 128 ASCII characters
	err                    error
}

func encode(m *outbox.Message) *outgoing {
	if err := codecs.RefusePlain(m); err != nil {
		return &outgoing{err: err}
	}
	attributes := map[string]string{topicAttribute: m.Topic}
	body, err := encodeBody(m, attributes)
	if err == nil && !utf8.Valid(body) {
		err = errors.New("the JSON payload is not valid UTF-8")
	}
	id := cloudevents.MessageID(m)
	o := &outgoing{
		body: escapeForXML(string(body)), attributes: attributes, group: keyedGroup + hash(m.Key),
		// Without the payload, AWS would drop a correction that has the id of a recent event.
		deduplicationID: hash(id + "\x00" + string(m.Payload)), err: outbox.Permanent(err),
	}
	if m.Key == "" {
		o.group = keylessGroup + hash(id)
	} else if m.KeyScope != "" { // a group waits for its oldest message, whichever store has it
		o.group = keyedGroup + hash(m.KeyScope+"\x00"+m.Key)
	}
	if len(m.Headers) > 0 {
		headers, _ := json.Marshal(m.Headers) // strings cannot fail
		o.attributes[headersAttribute] = escapeForXML(string(headers))
	}
	return o
}

// encodeBody returns a structured event or, for a plain one, adds three attributes.
func encodeBody(m *outbox.Message, attributes map[string]string) ([]byte, error) {
	if m.Wire.Envelope != "plain" {
		return cloudevents.EncodeJSON(m)
	}
	bare := *m
	bare.Headers = nil
	return binding.EncodeMessage(&bare, func(name, value string) { attributes[name] = value })
}

// size returns the bytes that count towards AWS's limits.
func (o *outgoing) size() int {
	n := len(o.body)
	for name, value := range o.attributes {
		n += len(name) + len("String") + len(value)
	}
	return n
}

// received is a message as its producer sent it.
type received struct {
	id, body, topicARN string
	queueID            string // the id that SQS gave an SNS envelope
	attributes         map[string]string
}

// unwrap removes the envelope that SNS adds without raw delivery. Otherwise that setting would make
// every event a foreign message, which is parked.
func unwrap(m sqstypes.Message) received {
	in := received{
		id: aws.ToString(m.MessageId), body: aws.ToString(m.Body), attributes: map[string]string{},
	}
	for name, value := range m.MessageAttributes {
		in.attributes[name] = cmp.Or(aws.ToString(value.StringValue), string(value.BinaryValue))
	}
	if len(in.attributes) > 0 {
		return in
	}
	if n, ok := incoming.UnwrapSNS([]byte(in.body)); ok {
		return received{
			id: cmp.Or(n.ID, in.id), queueID: in.id, body: n.Body, topicARN: n.TopicARN,
			attributes: n.Attributes,
		}
	}
	return in
}

func (in received) decode(topic, formerTopic, group string) (*outbox.Message, error) {
	var packed map[string]string
	_ = json.Unmarshal([]byte(in.attributes[headersAttribute]), &packed) // drops invalid headers
	headers := maps.Clone(in.attributes)
	delete(headers, topicAttribute)
	delete(headers, headersAttribute)
	for name, value := range packed {
		headers[name] = cmp.Or(headers[name], value)
	}
	m, err := binding.DecodeRecord(cloudevents.Record{
		Topic: topic, Body: []byte(in.body), MessageID: in.id,
		Headers: func(yield func(name, value string) bool) {
			for _, name := range slices.Sorted(maps.Keys(headers)) {
				if !yield(name, headers[name]) {
					return
				}
			}
		},
	})
	m.FormerID = outbox.ID{}
	if err != nil && in.queueID != "" && in.queueID != in.id && m.Attributes["id"] == "" {
		// Inboxes may hold the id that older releases derive from the queue's.
		none := maps.All(map[string]string{})
		m.FormerID = binding.DecodeForeign(formerTopic, none, nil, in.queueID).ID
	}
	isKeyless := strings.HasPrefix(group, keylessGroup) && in.attributes[topicAttribute] != ""
	if m.Key == "" && !isKeyless { // another producer's group must stay in order
		m.Key = group
	}
	return m, err
}
