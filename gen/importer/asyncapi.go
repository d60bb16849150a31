package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// asyncAPI adds an event for each message of each channel, and for each message without a channel.
func (c *converter) asyncAPI(root *node) {
	major, _, _ := strings.Cut(root.str("asyncapi"), ".")
	if major != "2" && major != "3" {
		c.fail(root.get("asyncapi").pos(), "only AsyncAPI 2 and 3 are supported")
		return
	}
	topics := map[*node][]string{}
	for _, entry := range c.dereference(root.get("channels")).all() {
		channel := c.dereference(entry)
		topic := c.topic(entry, cmp.Or(channel.str("address"), entry.key), channel)
		c.ignoredBindings(channel)
		for _, use := range c.messagesOf(channel) {
			if m := c.dereference(use); !slices.Contains(topics[m], topic) && c.spend(use, 1000) {
				topics[m] = append(topics[m], topic)
				c.message(m, entry, topic, root)
			}
		}
	}
	for _, entry := range root.get("components").get("messages").all() {
		if m := c.dereference(entry); topics[m] == nil && m.get("oneOf") == nil {
			c.message(m, nil, "", root)
		}
	}
}

// dereference follows the references of an AsyncAPI object, as far as it can.
func (c *converter) dereference(n *node) *node {
	for steps := 0; n.get("$ref") != nil; steps++ {
		ref := n.get("$ref")
		target, err := c.resolve(ref)
		if err != nil {
			c.raw(ref, "cannot resolve %q: %v", ref.text, err)
			break
		}
		if steps == maxNesting || !c.spend(n, 10) {
			c.raw(ref, "%q is part of a cycle of references", ref.text)
			break
		}
		n = target
	}
	return n
}

func (c *converter) messagesOf(channel *node) []*node {
	if channel.get("$ref") != nil { // It is unresolved, and stands for one message of any type.
		return []*node{channel}
	}
	messages := slices.Clone(channel.get("messages").all())
	for _, operation := range []string{"subscribe", "publish"} {
		m := c.dereference(c.dereference(channel.get(operation)).get("message"))
		if m.get("oneOf") != nil {
			messages = append(messages, m.get("oneOf").children...)
		} else if m != nil {
			messages = append(messages, m)
		}
	}
	return messages
}

var notInTopic = regexp.MustCompile(`[^A-Za-z0-9_/.-]+`)

func (c *converter) topic(at *node, address string, channel *node) string {
	address = cmp.Or(c.dereference(channel.get("bindings")).get("kafka").str("topic"), address)
	topic := validTopic(address)
	if topic != address {
		c.report(diag.SchemaUnchecked, at.pos(),
			"%q cannot be a topic; replace %q in the catalogue", address, topic)
	}
	return topic
}

// validTopic replaces what a topic's name cannot have.
func validTopic(address string) string {
	topic := notInTopic.ReplaceAllString(address[:min(len(address), 255)], "_")
	return strings.Join(strings.FieldsFunc(topic, func(r rune) bool { return r == '.' }), ".")
}

var jsonFormats = regexp.MustCompile(`^$|asyncapi|openapi|/schema\+`)

// layers returns a message and its traits, in order of precedence. Later traits override earlier
// ones and, in AsyncAPI 2, the message itself.
func (c *converter) layers(m, root *node) (all []*node) {
	for _, trait := range slices.Backward(m.get("traits").all()) {
		all = append(all, c.dereference(trait))
	}
	if strings.HasPrefix(root.str("asyncapi"), "2") {
		return append(all, m)
	}
	return append([]*node{m}, all...)
}

func (c *converter) message(m, channel *node, topic string, root *node) {
	layers := c.layers(m, root)
	attribute := func(key string) (value string) {
		for _, layer := range layers {
			value = cmp.Or(value, strings.TrimSpace(layer.str(key)))
		}
		return value
	}
	schema, format := m.get("payload"), attribute("schemaFormat")
	if wrapped := c.dereference(schema); wrapped.get("schema") != nil {
		schema, format = wrapped.get("schema"), wrapped.str("schemaFormat")
	}
	e := &event{
		at: m, isMessage: true, wireType: attribute("name"), shape: anything(m),
		topic: topic, channel: channel, schema: schema,
		doc: cmp.Or(attribute("description"), attribute("summary"), docOf(c.dereference(schema)),
			attribute("title")),
	}
	c.readHeaders(e, c.headersOf(layers))
	switch {
	case schema == nil:
	case strings.Contains(format, "apache.avro"):
		c.avroMessage(e, c.dereference(schema))
	case !jsonFormats.MatchString(format):
		c.raw(schema, "the schema format %q is not supported", format)
	default:
		e.shape = c.expand(schema)
	}
	content := cmp.Or(attribute("contentType"), root.str("defaultContentType"), "json")
	if !strings.Contains(content, "json") && e.codec == "" {
		c.report(diag.SchemaUnchecked, m.pos(), "only JSON is supported, not %q", content)
	}
	for _, layer := range layers {
		c.ignoredBindings(layer)
	}
	if strings.HasPrefix(content, "application/cloudevents+json") && e.codec == "" {
		c.unwrap(e)
	} else {
		c.unwrapIfCloudEvent(e)
	}
	name := cmp.Or(attribute("name"), attribute("messageId"), label(m))
	c.addEvent(e, name, cmp.Or(topic, label(root))+"."+eventName(name))
}
