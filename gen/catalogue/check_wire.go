package catalogue

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// assignWireFormats gives each event its topic's envelope and codec, and completes its Places. It
// checks that readers can tell the events of a topic apart.
func (k *checker) assignWireFormats() {
	byTopic := map[string][]*eventDraft{}
	for _, e := range k.eventDrafts {
		if e.valid {
			byTopic[e.Topic] = append(byTopic[e.Topic], e)
		}
	}
	for _, t := range k.topicDrafts {
		if byTopic[t.name.text] == nil {
			k.add(diag.New(diag.WireFormat, t.name.pos, "no event has the topic %q", t.name.text).
				WithHelp("correct the name, or remove the entry"))
		}
		for _, e := range byTopic[t.name.text] {
			e.Envelope, e.Schema.Codec, e.Schema.Framing = t.Envelope, t.codec, t.framing
			k.checkEnvelopeHeaders(e)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		first := map[string]*eventDraft{}
		for _, e := range byTopic[topic] {
			if e.External {
				k.resolveExternalOptions(e)
				k.checkExternalKeys(e)
				k.checkPersonalPlaces(e)
				e.WireType = cmp.Or(e.WireType, e.Name)
			}
			if e.WireType != "" || e.Envelope.Kind == plainEnvelope {
				e.completePlaces()
				k.checkDistinctOnWire(e, first)
			}
			k.resolveCodec(e)
		}
	}
}

func (k *checker) checkEnvelopeHeaders(e *eventDraft) {
	for _, p := range e.headerPairs {
		if name := p.Key.Text; strings.EqualFold(name, e.Envelope.IDHeader) ||
			strings.EqualFold(name, e.Envelope.TypeHeader) {
			k.add(diag.New(diag.WireFormat, p.Key.Pos, "the topic's envelope sets %q", name).
				WithHelp("remove this header"))
		}
	}
}

// checkExternalKeys requires an id, and refuses the settings that apply only to enqueueing.
func (k *checker) checkExternalKeys(e *eventDraft) {
	if x := e.Places; x != nil && x.Type != nil && x.ID == nil && e.Envelope.Kind == "" &&
		!slices.Contains(x.Type, "attribute.type") {
		k.add(diag.New(diag.WireFormat, e.Pos, "%s does not say where its id is", e.TypeName()).
			WithHelp("add external.id, such as body.id, attribute.id or broker"))
	}
	if e.idWords != nil || e.Headers != nil || e.MaxBytes > 0 || e.Retry != (Retry{}) ||
		e.Reconcile != nil || e.orderingWord.isSet() {
		k.add(diag.New(diag.WireFormat, e.Pos, "%s is external, so it is never enqueued",
			e.TypeName()).WithHelp("remove id, headers, max_bytes, ordering, reconcile and " +
			"retry; external.id says where its id is"))
	}
}

// pathStep escapes a member's name for a path.
var pathStep = strings.NewReplacer("~", "~0", ".", "~1")

// completePlaces fills in where a message has its type, id and key, if the catalogue does not say.
// The defaults follow from the envelope and the key field.
func (e *Event) completePlaces() {
	e.Places = cmp.Or(e.Places, new(Places))
	x, kind, id := e.Places, "attribute.type", "attribute.id"
	if e.Envelope.Kind == plainEnvelope {
		kind, id = "header."+e.Envelope.TypeHeader, "header."+e.Envelope.IDHeader
	}
	if x.Type == nil {
		x.Type = []string{kind}
	}
	if x.ID == nil {
		x.ID = []string{id}
	}
	if x.Key == nil && len(e.Key) > 0 {
		var place strings.Builder
		place.WriteString(cmp.Or(x.Payload, "body"))
		for _, f := range e.Key {
			if !f.Whole {
				place.WriteString("." + pathStep.Replace(f.JSONName))
			}
		}
		x.Key = []string{place.String()}
	}
}

// checkDistinctOnWire checks e against the earlier events of its topic. first holds them by wire
// type, and the earliest under "". Versions of the service's own event may share a type.
func (k *checker) checkDistinctOnWire(e *eventDraft, first map[string]*eventDraft) {
	earliest, same := first[""], first[e.TypeOnWire()]
	switch {
	case e.Places.isTombstone() && same == nil: // it differs from every other message
		first[e.TypeOnWire()] = e
		return
	case earliest != nil && !e.Places.isTombstone() &&
		(len(e.Places.Type) == 0 || len(earliest.Places.Type) == 0):
		k.add(diag.New(diag.WireFormat, e.Pos, "an event with type: none needs a topic to itself").
			WithHelp("say where the type is").WithRelated(earliest.Pos, "the other event"))
	case same != nil && (e.External || same.External || e.Name != same.Name):
		k.add(diag.New(diag.WireFormat, e.Pos, "%s and %s have the same topic and wire type",
			same.TypeName(), e.TypeName()).
			WithHelp("give each its own wire_type").WithRelated(same.Pos, "first used here"))
	}
	first[""], first[e.TypeOnWire()] = cmp.Or(earliest, e), e
}
