package importer

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/source"
)

// hintKey is the extension in which package exporter writes the catalogue keys that JSON Schema has
// no keyword for.
const hintKey = "x-outboxgen"

// restorer converts the schemas that package exporter writes back to their declarations.
type restorer struct {
	definitions *node
	jsonCase    string
	isMarkdown  bool  // descriptions are escaped
	foreign     *node // the first construct that the exporter does not write
}

// revealExtensions adds to each schema of an export the keywords that are hidden in its $comment.
func (c *converter) revealExtensions(n *node) {
	for _, child := range n.children {
		c.revealExtensions(child)
	}
	if _, hidden, ok := strings.Cut(n.str("$comment"), "{"); ok {
		for _, keyword := range c.graft(n, []byte("{"+hidden)).children {
			if keyword.parent = n; n.get(keyword.key) == nil {
				n.add(keyword)
			}
		}
	}
}

// restore returns the catalogue that a document was exported from. If edits prevent that, it warns
// and returns nil.
func (c *converter) restore(document *node) []File {
	hints := document.get(hintKey)
	r := &restorer{
		definitions: cmp.Or(document.get("$defs"), document.get("components").get("schemas")),
		jsonCase:    hints.get("json").str("case"), isMarkdown: document.get("asyncapi") != nil,
	}
	root, events, types := toYAML(hints), mapping(), mapping()
	schemas := map[string]*node{}
	for _, n := range r.definitions.all() {
		switch {
		case strings.Contains(n.key, "."): // It belongs to another service.
		case n.get(hintKey).get("event") != nil:
			events.Pairs = append(events.Pairs, pair(n.str("title"), r.event(n)))
			schemas[n.str("title")] = n
		case !isEmptyStruct(n):
			types.Pairs = append(types.Pairs, pair(n.key, r.namedType(n)))
			schemas[n.key] = n
		}
	}
	c.checkChannels(r, document)
	if root.Get("go") == nil { // Only a full export has them.
		root.Pairs = slices.Insert(root.Pairs, min(2, len(root.Pairs)), placeholderSettings()...)
	}
	root.Pairs = append(root.Pairs, pair("events", events), pair("types", types))

	if r.foreign != nil || !isValidCatalogue(c.Name, root) {
		c.report(diag.SchemaUnchecked, cmp.Or(r.foreign, hints).pos(),
			"the export has been edited, so the names and settings under %s are ignored", hintKey)
		return nil
	}

	c.selectRestored(document, root, schemas)
	files, mistakes := c.write(root)
	c.list.Add(mistakes...)
	c.failed = c.failed || files == nil
	if c.failed {
		return nil
	}
	if c.Existing != nil && !c.hasChanged {
		return files
	}
	outside := slices.Concat(hints.get("imports").all(), hints.get("go").get("types").all())
	for _, n := range outside {
		c.report(diag.SchemaUnchecked, n.pos(),
			"%q refers to a catalogue or package outside this document; review it", n.key)
	}
	return files
}

// checkChannels notes a message that was added or moved after the export.
func (c *converter) checkChannels(r *restorer, document *node) {
	usual := document.get(hintKey).get("defaults").str("topic")
	for _, channel := range document.get("channels").all() {
		for _, m := range channel.get("messages").all() {
			e := r.definitions.get(m.key).get(hintKey).get("event")
			isMoved := cmp.Or(e.str("topic"), usual) != channel.str("address")
			if e == nil || isMoved && !strings.Contains(m.key, ".") {
				r.foreign = cmp.Or(r.foreign, m)
			}
		}
	}
}

func toYAML(n *node) *source.Node {
	out := mapping()
	switch {
	case n.is(kindString):
		return text(n.text)
	case n.is(kindArray):
		out = list()
		for _, item := range n.children {
			out.Items = append(out.Items, toYAML(item))
		}
	case n == nil || n.kind == kindObject:
		for _, m := range n.all() { // The exporter doubles a leading $.
			out.Pairs = append(out.Pairs, pair(strings.TrimPrefix(m.key, "$"), toYAML(m)))
		}
	default:
		return plain(n.text)
	}
	return out
}

// hinted returns a schema's description and those of its hints that are catalogue keys.
func (r *restorer) hinted(n *node) *source.Node {
	keys, doc := mapping(), docOf(n)
	if r.isMarkdown {
		doc = escape.FromMarkdown(doc)
	}
	setText(keys, "doc", doc)
	for _, hint := range n.get(hintKey).all() {
		if !slices.Contains([]string{"event", "name", "type", "nullable", "constants"}, hint.key) {
			keys.Pairs = append(keys.Pairs, pair(hint.key, toYAML(hint)))
		}
	}
	return keys
}

func (r *restorer) event(n *node) *source.Node {
	e := r.hinted(n)
	e.Pairs = append(e.Pairs, toYAML(n.get(hintKey).get("event")).Pairs...)
	if n.get("properties") != nil {
		set(e, "payload", r.fields(n))
	} else {
		set(e, "payload", text(r.typeText(n)))
	}
	return e
}

func isEmptyStruct(n *node) bool {
	properties := n.get("properties")
	return properties != nil && properties.children == nil &&
		n.first("additionalProperties", "patternProperties") == nil
}

func (r *restorer) namedType(n *node) *source.Node {
	t := r.hinted(n)
	switch constants := n.get(hintKey).get("constants"); {
	case n.get("properties") != nil:
		set(t, "fields", r.fields(n))
	case n.get("oneOf") != nil:
		set(t, "union", r.union(n))
	case constants != nil:
		values, items := n.first("enum", "examples").all(), list()
		for _, v := range values {
			name := catalogue.ConstantName(v.text)
			if len(values) == len(constants.children) {
				name = constants.str(v.key)
			}
			items.Items = append(items.Items, enumItem(name, toYAML(v)))
		}
		set(t, "enum", items)
	default:
		scalar := r.typeText(n)
		set(t, "type", text(scalar))
		t.Pairs = append(t.Pairs, ownConstraints(n, scalar)...)
	}
	return t
}

func (r *restorer) union(n *node) *source.Node {
	options := n.get("oneOf").children
	if n.get(hintKey).get("open").isTrue() && len(options) > 0 {
		options = options[:len(options)-1] // The last is for unknown variants.
	}
	tag, of, untagged := "", mapping(), list()
	for _, option := range options {
		name := cmp.Or(referenced(option), option.str("title"))
		variant := text(name)
		if isEmptyStruct(r.definitions.get(name)) {
			variant = mapping()
		} else if name == "" {
			variant = r.field(option, true, "")
		}
		selector := option // as in older exports, and for a variant that is written out
		if second := option.get("allOf").get("1"); second.get("required") != nil {
			selector = second
		}
		tag = selector.get("required").str("0")
		of.Pairs = append(of.Pairs, pair(r.properties(selector).get(tag).str("const"), variant))
		untagged.Items = append(untagged.Items, variant)
	}
	if tag == "" {
		return untagged
	}
	return mapping(pair("tag", text(tag)), pair("of", of))
}

// referenced returns the name of the definition that a schema refers to, or "".
func referenced(n *node) string {
	_, name := path.Split(cmp.Or(n.str("$ref"), n.get("allOf").get("0").str("$ref")))
	return name
}
