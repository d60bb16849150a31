package importer

import (
	"cmp"

	"github.com/outboxgen/outboxgen/gen/source"
)

const noFraming = "none"

// settleFraming decides whether an event is plain Protobuf. Such a message does not name its
// record, so its type must be elsewhere.
func (c *converter) settleFraming(e *event, topic string) {
	framing := c.framingOf(topic)
	switch {
	case c.Framing == noFraming && e.codec != codecProtobuf:
		c.fail(e.at.pos(), "--framing none is only for Protobuf; remove the flag")
	case c.Framing != "" && framing != c.Framing:
		c.fail(e.at.pos(), "the topic %s has framing: %s; change that under topics, or choose "+
			"another --topic", topic, framing)
	}
	e.isPlain = framing == noFraming && e.codec == codecProtobuf
	if !e.isPlain {
		return
	}
	e.wireType, e.places.typ = e.record, ""
	switch {
	case !c.External:
		c.assumed(e.at, "the type of %s is assumed to be %q, in CloudEvents headers; otherwise "+
			"set its wire_type, and the envelope under topics", e.name, e.record)
	case c.TypeFrom == "" && len(c.events) == 1 && (c.Existing == nil || !c.omitsMessages):
		e.places.typ = "none"
		c.assumed(e.at, "every message on %s is assumed to be a %s; otherwise set --type-from",
			topic, e.record)
	}
}

// framingOf returns the framing that the existing catalogue gives a topic, or else the option.
func (c *converter) framingOf(topic string) string {
	keys := under(c.existing, "topics", topic)
	if keys.Get("codec") == nil {
		return c.Framing
	}
	return cmp.Or(under(keys, "framing").Text, "confluent")
}

// existingTopic returns the topic on which the existing catalogue has one of the records, or "".
// An update needs no --topic to keep that topic's framing.
func (c *converter) existingTopic() string {
	records := map[string]bool{}
	for _, e := range c.events {
		records[e.record] = e.record != ""
	}
	for _, old := range under(c.existing, "events").Pairs {
		if records[under(old.Value, "schema", "record").Text] {
			return cmp.Or(under(old.Value, "topic").Text,
				under(c.existing, "defaults", "topic").Text)
		}
	}
	return ""
}

// under returns the value at a path of keys, or an empty node. n may be nil.
func under(n *source.Node, path ...string) *source.Node {
	for _, key := range path {
		if n == nil || n.Get(key) == nil {
			return mapping()
		}
		n = n.Get(key).Value
	}
	return n
}
