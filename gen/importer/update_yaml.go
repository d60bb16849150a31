package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// An update edits the YAML library's nodes, because those of package source have no comments.

// entriesOf returns the keys and values of a mapping, or nil for any other node.
func entriesOf(n *yaml.Node) [][]*yaml.Node {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	return slices.Collect(slices.Chunk(n.Content, 2))
}

// child returns the value at a path of keys, or nil.
func child(n *yaml.Node, path ...string) *yaml.Node {
	if len(path) == 0 {
		return n
	}
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == path[0] {
			return child(n.Content[i+1], path[1:]...)
		}
	}
	return nil
}

func childText(n *yaml.Node, path ...string) string {
	return cmp.Or(child(n, path...), new(yaml.Node)).Value
}

func scalarNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// put sets the value of a key, or removes the key if value is nil.
func put(n *yaml.Node, key string, value *yaml.Node) {
	i := 2 * slices.IndexFunc(entriesOf(n), func(e []*yaml.Node) bool { return e[0].Value == key })
	switch {
	case i >= 0 && value == nil:
		n.Content = slices.Delete(n.Content, i, i+2)
	case i >= 0:
		value.LineComment = n.Content[i+1].LineComment
		n.Content[i+1] = value
	case value != nil:
		n.Content = append(n.Content, scalarNode(key), value)
	}
}

// ensure returns the mapping under a key, which it adds if necessary.
func ensure(n *yaml.Node, key string) *yaml.Node {
	if child(n, key) == nil {
		put(n, key, &yaml.Node{Kind: yaml.MappingNode})
	}
	return child(n, key)
}

func jsonNameIn(root *yaml.Node, field []*yaml.Node) string {
	if child(field[1], "rest") != nil {
		return ""
	}
	jsonCase := cmp.Or(childText(root, "json", "case"), "snake_case")
	return cmp.Or(childText(field[1], "json_name"), catalogue.JSONName(field[0].Value, jsonCase))
}

func longForm(field *yaml.Node) *yaml.Node {
	if field.Kind == yaml.MappingNode && child(field, "string") == nil {
		return field
	}
	bare := *field
	bare.LineComment = ""
	return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle, LineComment: field.LineComment,
		Content: []*yaml.Node{scalarNode("type"), &bare}}
}

// spelling returns a node on one line, so that a type has the same text with and without quotes.
func spelling(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	var parts []string
	for _, inner := range n.Content {
		parts = append(parts, spelling(inner))
	}
	switch n.Kind {
	case yaml.SequenceNode:
		return "[" + strings.Join(parts, ", ") + "]"
	case yaml.MappingNode:
		return "{" + strings.Join(parts, ": ") + "}"
	}
	return n.Value
}

// clone returns a deep copy of a node, without positions.
func clone(n *yaml.Node) *yaml.Node {
	if n == nil {
		return nil
	}
	copied := *n
	copied.Line, copied.Column, copied.Content = 0, 0, nil
	for _, inner := range n.Content {
		copied.Content = append(copied.Content, clone(inner))
	}
	return &copied
}

// indexOf returns the values of a mapping by their keys.
func indexOf(n *yaml.Node) map[string]*yaml.Node {
	values := map[string]*yaml.Node{}
	for _, e := range entriesOf(n) {
		values[e[0].Value] = e[1]
	}
	return values
}

// typeOfField returns the type of a field or of a variant in a list, or nil for a constant.
func typeOfField(field *yaml.Node) *yaml.Node {
	if field.Kind == yaml.MappingNode && child(field, "string") == nil {
		return child(field, "type")
	}
	return field
}

// innermost returns a type without the lists and maps that YAML spells around it. The result is a
// text such as [Money]?, or the fields of an inline struct.
func innermost(t *yaml.Node) *yaml.Node {
	switch {
	case t == nil:
		return new(yaml.Node)
	case t.Kind == yaml.SequenceNode && len(t.Content) == 1:
		return innermost(t.Content[0])
	case len(t.Content) == 2 && child(t, "string") != nil:
		return innermost(child(t, "string"))
	}
	return t
}

// inlineFields returns the fields of the struct that a type declares in place, or nil.
func inlineFields(t *yaml.Node) *yaml.Node {
	if inner := innermost(t); inner.Kind == yaml.MappingNode {
		return inner
	}
	return nil
}

var typeText = regexp.MustCompile(`^((?:\[|\{ *string *:| )*)([\w.]*)(.*)$`)

// elementOf returns the name of a type, or of its innermost elements. It is "" for inline structs.
func elementOf(t *yaml.Node) string {
	if parts := typeText.FindStringSubmatch(innermost(t).Value); parts != nil {
		return parts[2]
	}
	return ""
}

// setElement replaces the name that elementOf returns.
func setElement(t *yaml.Node, name string) {
	if inner := innermost(t); elementOf(t) != name {
		inner.Value = typeText.ReplaceAllString(inner.Value, "${1}"+name+"${3}")
		inner.Tag = "!!str"
	}
}

// formOf spells the type of a field in long form with T for its elements, as in [T]?.
func formOf(field *yaml.Node) string {
	t := clone(child(field, "type"))
	if t == nil {
		return ""
	}
	if inner := inlineFields(t); inner != nil {
		*inner = *scalarNode("T")
	}
	setElement(t, "T")

	form := strings.ReplaceAll(spelling(t), " ", "")
	if childText(field, "optional") == "true" {
		form += "?"
	}
	if childText(field, "nullable") == "true" {
		form += "|null"
	}
	return strings.ReplaceAll(form, ":", ": ")
}

// containersOf returns a form without the marks that make it optional or nullable.
func containersOf(form string) string {
	return strings.TrimSuffix(strings.TrimSuffix(form, "|null"), "?")
}

// kindOf returns the key that defines a named type, or "" for nil.
func kindOf(declaration *yaml.Node) string {
	for _, key := range []string{"fields", "enum", "union", "type"} {
		if child(declaration, key) != nil {
			return key
		}
	}
	return ""
}

// membersIn returns the fields of a named type or of an inline struct, or the variants of a union.
// Each has a key, which is nil for a variant, and a value in the form of a field.
func membersIn(declaration, inline *yaml.Node) [][]*yaml.Node {
	members := entriesOf(cmp.Or(inline, child(declaration, "fields")))
	union := child(declaration, "union")
	for _, variant := range entriesOf(child(union, "of")) {
		members = append(members, []*yaml.Node{nil, asField(variant[1])})
	}
	if union != nil && union.Kind == yaml.SequenceNode {
		for _, variant := range union.Content {
			members = append(members, []*yaml.Node{nil, variant})
		}
	}
	return members
}

// asField returns a field in long form that holds the node of a type.
func asField(t *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalarNode("type"), t}}
}

// catalogueYAML is a catalogue with an index of its types.
type catalogueYAML struct {
	root  *yaml.Node
	types map[string]*yaml.Node
}

func newCatalogueYAML(root *yaml.Node) catalogueYAML {
	return catalogueYAML{root, indexOf(child(root, "types"))}
}

// walk calls visit for each field and variant that a type reaches, with the key that membersIn
// gives it. It enters a member's type if visit returns true, and each named type only once.
func (c catalogueYAML) walk(
	t *yaml.Node, isEntered map[string]bool, visit func(key, field *yaml.Node) bool,
) {
	name := elementOf(t)
	if isEntered[name] {
		return
	}
	isEntered[name] = name != ""
	for _, member := range membersIn(c.types[name], inlineFields(t)) {
		if visit(member[0], member[1]) {
			c.walk(typeOfField(member[1]), isEntered, visit)
		}
	}
}

// fieldNames returns the JSON names of the fields of a struct, or nil for another type.
func (c catalogueYAML) fieldNames(t *yaml.Node) (names []string) {
	for _, f := range entriesOf(cmp.Or(inlineFields(t), child(c.types[elementOf(t)], "fields"))) {
		if name := jsonNameIn(c.root, f); name != "" {
			names = append(names, name)
		}
	}
	return names
}
