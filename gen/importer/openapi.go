package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// openAPI adds an event for each webhook, callback and schema that is marked as an event. In a
// document without any, it adds one for each schema that no other uses.
func (c *converter) openAPI(root *node) {
	before := len(c.events)
	for _, hook := range root.first("webhooks", "x-webhooks").all() {
		c.webhook(hook.key, hook)
	}
	for _, path := range root.get("paths").all() {
		for _, operation := range path.all() {
			for _, callback := range operation.get("callbacks").all() {
				for _, target := range c.dereference(callback).all() {
					c.webhook(callback.key, target)
				}
			}
		}
	}
	for _, n := range definitions(root) {
		if n.first(detailTypeKey, stripeKey) != nil {
			c.schemaEvent(n, n, c.expand(n))
		}
	}
	if len(c.events) > before {
		return
	}
	for _, n := range c.unreferenced(root) {
		c.assumed(n, "the document has no webhooks, so %q is assumed to be an event", n.key)
		c.schemaEvents(n)
	}
}

// webhook adds an event for each operation of a path item that has a body.
func (c *converter) webhook(name string, item *node) {
	item = c.dereference(item)
	for _, operation := range item.all() {
		body := c.dereference(operation.get("requestBody"))
		if body == nil || !c.spend(body, 1000) {
			continue
		}
		e := &event{at: operation, doc: cmp.Or(docOf(operation), docOf(body)), isMessage: true}
		content := body.get("content").all()
		isJSON := func(n *node) bool { return strings.Contains(n.key, "json") }
		i := slices.IndexFunc(content, isJSON)
		if e.shape = anything(body); i < 0 {
			c.report(diag.SchemaUnchecked, body.pos(), "only JSON bodies are supported")
		} else if schema := content[i].get("schema"); schema != nil {
			e.schema = schema
			e.shape = c.expand(schema)
		}
		var headers []*member
		for _, p := range slices.Concat(
			item.get("parameters").all(), operation.get("parameters").all()) {
			if p = c.dereference(p); p.str("in") == "header" && p.get("schema") != nil {
				headers = append(headers,
					&member{jsonName: p.str("name"), at: p, shape: c.expand(p.get("schema"))})
			}
		}
		c.readHeaders(e, headers)
		c.unwrapIfCloudEvent(e)
		c.addEvent(e, name)
	}
}
