package outboxnats

import (
	"fmt"
	"iter"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// binding is the NATS Protocol Binding for CloudEvents 1.0. Headers that begin with Nats- tell the
// server what to do.
var binding = cloudevents.Binding{Prefix: "ce-", PercentEncoded: true, Reserved: "nats-"}

// messageOf returns m as it is published.
func messageOf(m *outbox.Message) (*nats.Msg, error) {
	header := make(nats.Header, len(m.Headers)+9)
	body, err := binding.EncodeMessage(m, header.Set)
	if err != nil {
		return nil, err
	}
	header.Set(jetstream.MsgIDHeader, cloudevents.MessageID(m))
	return &nats.Msg{Subject: m.Topic, Header: header, Data: body}, nil
}

// eventOf is the inverse of messageOf, and also reads other producers' messages.
func eventOf(msg message, at *jetstream.MsgMetadata) (*outbox.Message, error) {
	return binding.DecodeRecord(cloudevents.Record{
		Topic: msg.Subject(), Headers: headers(msg.Headers()), Body: msg.Data(),
		MessageID: withoutHash(msg.Headers().Get(jetstream.MsgIDHeader)),
		Position:  fmt.Sprint(at.Stream, "/", at.Sequence.Stream), Time: at.Timestamp,
	})
}

// headers yields the first value of each header, by name, so that of several which differ in case
// the same one always counts. NATS leaves the case of names to the reader.
func headers(h nats.Header) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		names := make([]string, 0, 16) // on the stack, unless there are more
		for name := range h {
			names = append(names, name)
		}
		slices.Sort(names)
		for _, name := range names {
			if len(h[name]) > 0 && !yield(name, h[name][0]) {
				return
			}
		}
	}
}
