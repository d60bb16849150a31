package importer

import (
	"cmp"
	"slices"
	"testing/fstest"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/source"
)

// restoredEvent is an event of one of our own exports.
type restoredEvent struct {
	declaration *source.Node
	members     []string // the JSON names of its payload's fields
}

// isValidCatalogue reports whether the compiler accepts a restored catalogue.
func isValidCatalogue(name string, root *source.Node) bool {
	files, dir := split(name, root, 0), fstest.MapFS{}
	for _, f := range files {
		dir[f.Name] = &fstest.MapFile{Data: f.Data}
	}
	_, mistakes := catalogue.Read(name, files[0].Data, dir).Parse()
	return len(slices.DeleteFunc(mistakes, isHarmless)) == 0
}

// selectRestored applies selectEvents to a restored catalogue. schemas has the schema of each of
// its events and types.
func (c *converter) selectRestored(document *node, root *source.Node, schemas map[string]*node) {
	events, types := under(root, "events"), under(root, "types")
	service := identifier(under(root, "service").Text, "service")
	for _, p := range events.Pairs {
		members := membersOfPayload(root, under(p.Value, "payload"))
		c.addEvent(&event{
			at:       schemas[p.Key.Text],
			topic:    cmp.Or(under(p.Value, "topic").Text, under(root, "defaults", "topic").Text),
			wireType: under(p.Value, "wire_type").Text,
			record:   under(p.Value, "schema", "record").Text,
			restored: &restoredEvent{p.Value, members},
		}, p.Key.Text, service+"."+p.Key.Text)
	}
	c.selectEvents([]*node{document})

	events.Pairs = nil
	for _, e := range c.events {
		events.Pairs = append(events.Pairs, pair(e.name, e.restored.declaration))
	}
	if c.omitsMessages {
		dropUnusedTypes(root)
	}
	for _, p := range types.Pairs {
		name := p.Key.Text
		c.types = append(c.types, &declaration{
			candidates: []string{name, exported(service) + name}, own: name,
			name: name, origin: schemas[name],
		})
	}
}

// dropUnusedTypes removes the types that the other sections of a catalogue do not mention, directly
// or through other types.
func dropUnusedTypes(root *source.Node) {
	types, unused := under(root, "types"), map[string]*source.Node{}
	for _, p := range types.Pairs {
		unused[p.Key.Text] = p.Value
	}

	var visit func(n *source.Node)
	visit = func(n *source.Node) {
		for _, name := range typeWord.FindAllString(n.Text, -1) {
			if declaration := unused[name]; declaration != nil {
				delete(unused, name)
				visit(declaration)
			}
		}
		for _, item := range n.Items {
			visit(item)
		}
		for _, p := range n.Pairs {
			if p.Value != types && p.Key.Text != "doc" {
				visit(p.Value)
			}
		}
	}
	visit(root)
	types.Pairs = slices.DeleteFunc(types.Pairs,
		func(p source.Pair) bool { return unused[p.Key.Text] != nil })
}
