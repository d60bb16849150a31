package catalogue

import (
	"cmp"
	"regexp"
	"strings"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// Envelope is the form of a topic's messages. The zero value is binary CloudEvents.
type Envelope struct {
	Kind                 string // structured or plain
	IDHeader, TypeHeader string // of plain messages
}

// Places says where other systems put the parts of an event, as inbox.Format does.
type Places struct {
	Type, ID, Key []string
	OptionalKey   bool
	Payload       string
}

// TypeOnWire returns the type that the event's messages carry.
func (e *Event) TypeOnWire() string { return cmp.Or(e.WireType, e.TypeName()) }

const (
	plainEnvelope = "plain"
	maxWireType   = 200
)

var envelopes = []string{"binary", "structured", plainEnvelope}

type topicDraft struct {
	Envelope
	name    word
	codec   string
	framing string
}

var topicTable = table[topicDraft]{what: "a topic", keys: []key[topicDraft]{
	{"envelope", kindText, false, "binary or structured CloudEvents, or plain JSON",
		func(d *decoder, p source.Pair, e *topicDraft) { d.choose(p, envelopes, &e.Kind) }},
	{"id_header", kindText, false, "the header that holds a plain message's id; default id",
		func(d *decoder, p source.Pair, e *topicDraft) { e.IDHeader = d.envelopeHeader(p.Value) }},
	{"type_header", kindText, false, "the header that holds a plain message's type; default type",
		func(d *decoder, p source.Pair, e *topicDraft) {
			e.TypeHeader = d.envelopeHeader(p.Value)
		}},
	{"codec", kindText, false, "the format of payloads, if it is not plain JSON",
		func(d *decoder, p source.Pair, e *topicDraft) { d.choose(p, codecs, &e.codec) }},
	{"framing", kindText, false, "none for plain Protobuf without a registry; default confluent",
		func(d *decoder, p source.Pair, e *topicDraft) { d.choose(p, framings, &e.framing) }},
}}

var reservedHeader = regexp.MustCompile(
	`(?i)^(ce[-_].*|nats-.*|outboxgen-.*|content-type|traceparent|tracestate|baggage)$`)

func isFreeHeader(name string) bool {
	return headerPattern.MatchString(name) && !reservedHeader.MatchString(name)
}

func (d *decoder) envelopeHeader(n *source.Node) string {
	if !isFreeHeader(n.Text) {
		d.add(diag.New(diag.WireFormat, n.Pos, "the header name %q is invalid or reserved", n.Text).
			WithHelp("use letters, digits, - and _, such as event-id"))
	}
	return n.Text
}

func (d *decoder) topics(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		t := topicDraft{name: wordOf(entry.Key)}
		if entry.Value.Get("envelope") == nil {
			t.Kind = "binary"
		}
		if d.fitsAs(entry, kindMapping, "a topic, such as {envelope: structured}") {
			topicTable.decode(d, entry.Value, entry.Key.Pos, &t)
		}
		switch {
		case t.Kind == plainEnvelope:
			t.IDHeader, t.TypeHeader = cmp.Or(t.IDHeader, "id"), cmp.Or(t.TypeHeader, "type")
			if strings.EqualFold(t.IDHeader, t.TypeHeader) {
				d.add(diag.New(diag.WireFormat, t.name.pos, "id and type have the same header").
					WithHelp("change id_header or type_header"))
			}
		case t.Kind != "" && t.IDHeader+t.TypeHeader != "":
			d.add(diag.New(diag.WireFormat, t.name.pos, "CloudEvents name their own headers").
				WithHelp("write envelope: plain, or remove id_header and type_header"))
		case t.Kind == "structured" && t.codec != "":
			d.add(diag.New(diag.WireFormat, t.name.pos, "a structured CloudEvent is always JSON").
				WithHelp("write envelope: binary or plain, or remove codec"))
		case t.Kind == "binary":
			t.Kind = ""
		}
		d.framing(&t, entry.Value)
		c.topicDrafts = append(c.topicDrafts, t)
	}
}

func (d *decoder) wireType(p source.Pair, e *eventDraft) {
	e.WireType = p.Value.Text
	if len(e.WireType) > maxWireType || e.WireType != strings.TrimSpace(e.WireType) ||
		strings.ContainsFunc(e.WireType, func(r rune) bool { return !unicode.IsPrint(r) }) ||
		versionSuffix.MatchString(e.WireType) {
		d.add(diag.New(diag.WireFormat, p.Value.Pos, "invalid wire_type").
			WithHelp("use one line of at most %d bytes that does not end in @ and a version",
				maxWireType))
	}
}

var versionSuffix = regexp.MustCompile(`@[0-9]+$`)

const placeForms = "header.NAME, attribute.NAME or body.PATH"

var placesTable = table[Places]{what: "external", keys: []key[Places]{
	{"type", kindType, false, "where the type is: " + placeForms + ", a list, none or tombstone",
		func(d *decoder, p source.Pair, x *Places) {
			if x.Type = []string{tombstonePlace}; p.Value.Text != "tombstone" {
				x.Type = d.places(p, "none")
			}
		}},
	{"id", kindType, false, "where the id is: " + placeForms + ", a list of these, or broker",
		func(d *decoder, p source.Pair, x *Places) { x.ID = d.places(p, "broker") }},
	{"key", kindType, false, "where the key is: " + placeForms + ", a list of these, or broker",
		func(d *decoder, p source.Pair, x *Places) { x.Key = d.places(p, "broker") }},
	{"optional_key", kindBool, false, "true: a message without its key gets the broker's, if any",
		func(_ *decoder, p source.Pair, x *Places) { x.OptionalKey = p.Value.Text == "true" }},
	{"payload", kindText, false, "where the payload is, such as body.data; default body",
		func(d *decoder, p source.Pair, x *Places) {
			if p.Value.Text != "body" {
				x.Payload = d.matching(p, bodyPlace, "body.data")
			}
		}},
}}

var (
	bodyPlace      = regexp.MustCompile(`^body(\.[^.\pC]+){1,32}$`)
	attributePlace = regexp.MustCompile(`^(attribute\.[a-z0-9]+|broker\.(routing_key|type))$`)
)

func (d *decoder) external(p source.Pair, e *eventDraft) {
	switch {
	case p.Value.Kind == source.Mapping:
		e.External, e.Places = true, new(Places)
		placesTable.decode(d, p.Value, p.Key.Pos, e.Places)
	case d.fits(p, kindBool):
		e.External = p.Value.Text == "true"
	}
}

// places reads one place in a message, or a list of them. nowhere is the keyword for no place, such
// as none. It yields an empty list that is not nil, because nil means that the key is absent.
func (d *decoder) places(p source.Pair, nowhere string) []string {
	var words []word
	if p.Value.Kind == source.List {
		words = d.texts(p)
	} else if d.fits(p, kindText) && p.Value.Text != nowhere {
		words = []word{wordOf(p.Value)}
	}
	all := []string{}
	for _, w := range words {
		name, isHeader := strings.CutPrefix(w.text, "header.")
		switch {
		case isHeader && !isFreeHeader(name):
			d.add(diag.New(diag.WireFormat, w.pos, "the header %q is invalid or reserved", name).
				WithHelp("write attribute.NAME for CloudEvents, and broker for Nats-Msg-Id"))
		case !isHeader && !bodyPlace.MatchString(w.text) && !attributePlace.MatchString(w.text):
			d.add(diag.New(diag.WireFormat, w.pos, "%q is not a place in a message", w.text).
				WithHelp("write %s, %s", nowhere, placeForms))
		}
		all = append(all, w.text)
	}
	return all
}

func wireSchemas() (topics, external schema) {
	text := schema{"type": "string"}
	list := schema{"anyOf": []schema{text, {"type": "array", "items": text, "minItems": 1}}}
	choices := map[string]schema{
		"envelope": oneOf(envelopes), "codec": oneOf(codecs), "framing": oneOf(framings),
	}
	return named(".", topicTable.schema(choices)),
		schema{"anyOf": []schema{
			{"type": "boolean"},
			placesTable.schema(map[string]schema{"type": list, "id": list, "key": list}),
		}}
}
