package catalogue

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// A topic with framing: none carries plain Protobuf. Its messages name neither their schema nor
// their record, so the catalogue must determine both.

const noFraming = "none"

var framings = []string{"confluent", noFraming}

// IsPlain reports whether the messages are Protobuf without a registry's framing.
func (r Registered) IsPlain() bool { return r.Framing == noFraming }

// framing checks a topic's framing against its codec. It leaves t.framing set only for plain
// Protobuf, and clears it otherwise.
func (d *decoder) framing(t *topicDraft, keys *source.Node) {
	switch {
	case t.framing == "", t.codec == "" && keys.Get("codec") != nil: // the codec is invalid
	case t.codec == "":
		d.add(diag.New(diag.WireFormat, t.name.pos, "a framing needs a codec").
			WithHelp("add codec: protobuf, or remove framing"))
	case t.framing != noFraming:
	case t.codec == "protobuf":
		return
	case t.codec == "avro":
		d.add(diag.New(diag.WireFormat, t.name.pos,
			"Avro needs a framing, because its readers need the writer's schema").
			WithHelp("remove framing, or use codec: protobuf"))
	default:
		d.add(diag.New(diag.WireFormat, t.name.pos, "json_schema without a framing is plain JSON").
			WithHelp("remove codec and framing"))
	}
	t.framing = ""
}

// resolvePlainSchema checks the schema of an event on a plain topic. If the event has a recorded
// definition, messages lists its Protobuf messages, and the record defaults to one of them.
// Otherwise deriveSchemas derives a definition later.
func (k *checker) resolvePlainSchema(e *eventDraft, messages []string) {
	s, pos := &e.Schema, cmp.Or(e.schemaWord.pos, e.Pos)
	s.Subject = "" // a catalogue may keep it from the time when the topic had a registry
	switch {
	case e.External && slices.Contains(e.Places.Type, "attribute.record"):
		k.add(diag.New(diag.WireFormat, e.Pos, "a plain Protobuf message does not name its record").
			WithHelp("set external.type to a header, such as header.name, or to none"))
	case e.Places.isTombstone() && s.Definition != "":
		k.add(diag.New(diag.WireFormat, pos, "the keys of a topic with framing: none are text").
			WithHelp("remove the schema of the tombstone %s", e.TypeName()))
	case s.Definition == "" && e.External && !e.Places.isTombstone():
		k.add(diag.New(diag.WireFormat, e.Pos, "%s needs a definition, because its topic has no "+
			"registry", e.TypeName()).
			WithHelp("set schema.definition to the producer's .proto file, and schema.record"))
	case s.Definition == "":
	case len(messages) == 0:
		k.add(diag.New(diag.WireFormat, pos, "the definition has no messages").
			WithHelp("give the .proto file that declares the event's message"))
	case s.Record == "":
		s.Record = e.defaultRecord(messages)
	case !slices.Contains(messages, s.Record):
		k.add(diag.New(diag.WireFormat, pos, "the definition has no message %s", s.Record).
			WithHelp("set schema.record to a full name, such as %s", e.defaultRecord(messages)))
	}
}

// defaultRecord returns the only message that is named like the event's wire type, or else the
// first. Without an exact match it ignores packages, because a wire type often has the package of
// the producer's generated code instead of the Protobuf package.
func (e *Event) defaultRecord(messages []string) string {
	short := func(name string) string { return name[strings.LastIndex(name, ".")+1:] }
	alike := slices.DeleteFunc(slices.Clone(messages),
		func(name string) bool { return short(name) != short(e.WireType) })
	switch {
	case e.hasTypeInBody(): // the record encloses the one that the type names
	case slices.Contains(messages, e.WireType):
		return e.WireType
	case len(alike) == 1:
		return alike[0]
	}
	return messages[0]
}

func (e *Event) hasTypeInBody() bool {
	return e.Places != nil && slices.ContainsFunc(e.Places.Type,
		func(place string) bool { return strings.HasPrefix(place, "body.") })
}

// checkPlainTopics checks that a reader can choose the record of each message on a plain topic,
// which own, external and imported events may share.
func (c *Catalogue) checkPlainTopics(list *diag.List) {
	byTopic := map[string][]*Event{}
	for _, e := range c.withImported() {
		if e.Schema.Codec == "" || e.Places.isTombstone() {
			continue
		}
		for _, other := range byTopic[e.Topic] {
			if d, conflicts := plainConflict(other, e); conflicts {
				list.Add(d.WithRelated(e.Pos, "the other event"))
				break
			}
		}
		byTopic[e.Topic] = append(byTopic[e.Topic], e)
	}
}

// plainConflict reports two events that cannot share their topic.
func plainConflict(a, b *Event) (diag.Diagnostic, bool) {
	switch {
	case a.Schema.IsPlain() != b.Schema.IsPlain():
		return diag.New(diag.WireFormat, a.Pos, "%s and %s have the same topic, but only one has "+
			"framing: none", a.Reference(), b.Reference()).
			WithHelp("give the topic the same framing in both catalogues"), true
	case a.Schema.IsPlain() && (a.hasTypeInBody() || b.hasTypeInBody()) &&
		(a.Schema.Record != b.Schema.Record || a.Schema.Definition != b.Schema.Definition ||
			!slices.Equal(a.SchemaReferences, b.SchemaReferences)):
		return diag.New(diag.WireFormat, a.Pos, "%s and %s have different records, so a type in "+
			"the body cannot be read", a.Reference(), b.Reference()).
			WithHelp("take external.type from a header, or give all events of the topic the " +
				"same schema.record and schema.definition"), true
	}
	return diag.Diagnostic{}, false
}
