package importer

import (
	"encoding/json"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// The JSON types, by their names in JSON Schema. No node is of kindInteger.
const (
	kindNull    = "null"
	kindBoolean = "boolean"
	kindInteger = "integer"
	kindNumber  = "number"
	kindString  = "string"
	kindArray   = "array"
	kindObject  = "object"
)

// node is a value in a document. Its accessors treat a nil node as an absent value.
type node struct {
	kind     string
	text     string // of a scalar
	written  string // a YAML number or boolean as it was spelt, such as 010
	key      string // its name or index in its parent
	parent   *node
	children []*node
	index    map[string]*node // of the children, if there are many
	doc      *document

	id, line, column int32 // a member's position is that of its name
}

func (n *node) pos() diag.Pos {
	return diag.Pos{File: n.doc.name, Line: int(n.line), Column: int(n.column)}
}

func (n *node) get(key string) *node {
	if n != nil && n.index != nil {
		return n.index[key]
	}
	for _, child := range n.all() {
		if child.key == key {
			return child
		}
	}
	return nil
}

func (n *node) all() []*node {
	if n == nil {
		return nil
	}
	return n.children
}

func (n *node) is(kind string) bool { return n != nil && n.kind == kind }

func (n *node) isTrue() bool { return n.is(kindBoolean) && n.text == "true" }

// str returns the text of a scalar member, or "".
func (n *node) str(key string) string {
	if child := n.get(key); child != nil && child.kind != kindNull {
		return child.text
	}
	return ""
}

// first returns the first of some members that n has, or nil.
func (n *node) first(keys ...string) *node {
	for _, key := range keys {
		if child := n.get(key); child != nil {
			return child
		}
	}
	return nil
}

func (n *node) add(child *node) {
	if n.children = append(n.children, child); len(n.children) == 16 {
		n.index = map[string]*node{}
	}
	if n.index != nil {
		for _, child := range n.children[len(n.index):] {
			n.index[child.key] = child
		}
	}
}

// value returns n as the schema library represents JSON.
func (n *node) value() any {
	switch n.kind {
	case kindNull:
		return nil
	case kindBoolean:
		return n.isTrue()
	case kindNumber:
		return json.Number(n.text)
	case kindString:
		return n.text
	case kindArray:
		items := []any{}
		for _, child := range n.children {
			items = append(items, child.value())
		}
		return items
	}
	members := map[string]any{}
	for _, child := range n.children {
		members[child.key] = child.value()
	}
	return members
}
