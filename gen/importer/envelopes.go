package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
)

var (
	attributeHeader = regexp.MustCompile(`(?i)^ce[-_]`)
	typeHeader      = regexp.MustCompile(`(?i)^(x-)?((event|message)[-_]?)?type$`)
	idHeader        = regexp.MustCompile(`(?i)^(x-)?((event|message)[-_]?)?id$`)
)

// membersOf returns the object of a shape, or one without members.
func (c *converter) membersOf(s shape) *object {
	if group := s.byKind()[kindObject]; group != nil {
		return c.object(group...)
	}
	return &object{}
}

func (c *converter) isCloudEvent(s shape) bool {
	groups := s.byKind()[kindObject]
	declares := func(name string) bool {
		return slices.ContainsFunc(groups, func(a alternative) bool {
			return slices.ContainsFunc(a.parts, func(p part) bool {
				return p.get("properties").get(name) != nil
			})
		})
	}
	return declares("specversion") && declares("type")
}

// unwrapIfCloudEvent unwraps a payload that has the members of a CloudEvent. Places from flags are
// paths in the payload as the document describes it, so they prevent this.
func (c *converter) unwrapIfCloudEvent(e *event) {
	if c.TypeFrom+c.IDFrom == "" && c.isCloudEvent(e.shape) {
		c.unwrap(e)
	}
}

// unwrap takes an event's payload and type from the schema of a structured CloudEvent.
func (c *converter) unwrap(e *event) {
	e.envelope, e.hasAttributes = catalogue.Envelope{Kind: "structured"}, true
	members := c.membersOf(e.shape).byName
	switch {
	case members["data"] != nil:
		e.shape = members["data"].shape
	case c.isCloudEvent(e.shape):
		c.raw(e.shape.origin, "the CloudEvent does not describe its data")
		e.shape = anything(e.shape.origin)
	default: // The schema describes the data alone.
		return
	}
	e.hold(attributeType, members["type"])
}

// hold records the member that describes a place, unless it would hide another's constant.
func (e *event) hold(place string, m *member) {
	if e.holders == nil {
		e.holders = map[string]*member{}
	}
	if m != nil && m.values() != nil {
		e.holders[strings.ToLower(place)] = m
	}
}

// headersOf returns the headers of a message and its traits, those with precedence last.
func (c *converter) headersOf(layers []*node) (members []*member) {
	for _, layer := range slices.Backward(layers) {
		if headers := layer.get("headers"); headers != nil {
			schema := cmp.Or(c.dereference(headers).get("schema"), headers)
			if more := c.membersOf(c.expand(schema)).members; c.spend(headers, 10*len(more)) {
				members = append(members, more...)
			}
		}
	}
	return members
}

// readHeaders takes an event's type and envelope from its headers.
func (c *converter) readHeaders(e *event, members []*member) {
	find := func(name *regexp.Regexp) string {
		for _, m := range members {
			if name.MatchString(m.jsonName) {
				return m.jsonName
			}
		}
		return ""
	}
	e.hasAttributes = find(attributeHeader) != ""
	if id, kind := find(idHeader), find(typeHeader); id != "" && kind != "" && !e.hasAttributes {
		e.envelope = catalogue.Envelope{Kind: "plain", IDHeader: id, TypeHeader: kind}
	}
	used := strings.Split(strings.ToLower(c.TypeFrom+","+c.IDFrom+",header."+e.envelope.IDHeader+
		",header."+e.envelope.TypeHeader), ",")
	for _, m := range members {
		switch place := "header." + strings.ToLower(m.jsonName); {
		case attributeHeader.MatchString(m.jsonName):
			e.hold("attribute."+m.jsonName[len("ce_"):], m)
		case slices.Contains(used, place):
			e.hold(place, m)
		default:
			c.report(diag.SchemaUnchecked, m.at.pos(), "the header %q is not imported", m.jsonName)
		}
	}
}

// brokerSettings are the keys of AsyncAPI bindings that do not affect messages or their routing.
var brokerSettings = strings.Fields("bindingVersion partitions replicas topicConfiguration is")

// ignoredBindings reports the bindings of a channel or message, other than the Kafka topic.
func (c *converter) ignoredBindings(owner *node) {
	for _, protocol := range c.dereference(owner.get("bindings")).all() {
		for _, k := range protocol.all() {
			if !slices.Contains(brokerSettings, k.key) && protocol.key+k.key != "kafkatopic" {
				c.report(diag.SchemaUnchecked, k.pos(), "the %s binding %q is not imported",
					protocol.key, k.key)
			}
		}
	}
}
