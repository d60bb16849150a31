// Package source parses a strict subset of YAML and records positions.
//
// The package is part of the generator, and is outside the compatibility promise.
//
// It rejects constructs that are easy to misread: duplicate keys, anchors, aliases, merge keys,
// tags, multiple documents, tab indentation and deceptive characters. Each plain scalar records how
// YAML would interpret it, so callers can require quotes around strings.
package source

import "github.com/outboxgen/outboxgen/gen/diag"

// File is a parsed YAML file.
type File struct {
	Root       *Node
	Directives []Directive
}

// Directive is a comment for this tool, such as `# outboxgen:ignore …`.
type Directive struct {
	Text string // without the number sign
	// Line is the line that it applies to: its own or, for a standalone comment, the next line with
	// content.
	Line int
	Pos  diag.Pos
}

// Kind is the shape of a Node.
type Kind int

// The kinds of node. An Invalid node has already been reported.
const (
	Invalid Kind = iota
	Scalar
	List
	Mapping
)

// String describes the kind for messages. A scalar is "a value".
func (k Kind) String() string {
	switch k {
	case Scalar:
		return "a value"
	case List:
		return "a list"
	case Mapping:
		return "a mapping"
	default:
		return "something unreadable"
	}
}

// Reading is the type that YAML infers for a scalar.
type Reading int

// The readings of a scalar. Quoted and block scalars are always Text.
const (
	Text      Reading = iota
	Empty             // no value
	Null              // ~ or null
	Bool              // true, false and their other spellings
	Integer           // decimal, octal, hexadecimal, with underscores
	Float             // with a point, an exponent, or too large for an integer
	Time              // 2026-11-30
	Ambiguous         // a string here, but not in all parsers: no, on, 12:30
)

// String describes the reading for messages, with its article.
func (r Reading) String() string {
	return [...]string{"text", "empty", "null", "a boolean", "a number", "a number", "a date",
		"ambiguous in YAML"}[r]
}

// Node is a YAML scalar, list or mapping.
type Node struct {
	Kind    Kind
	Text    string  // a scalar's text; as written if it is plain
	Reading Reading // a scalar's
	Items   []*Node // a list's
	Pairs   []Pair  // a mapping's, in the order of the file, without duplicates
	Pos     diag.Pos
}

// Pair is an entry of a mapping. The key is a scalar that reads as Text.
type Pair struct {
	Key   *Node
	Value *Node
}

// Get returns the mapping's entry for a key, or nil.
func (n *Node) Get(key string) *Pair {
	for i := range n.Pairs {
		if n.Pairs[i].Key.Text == key {
			return &n.Pairs[i]
		}
	}
	return nil
}

// IsEmpty reports whether a value is missing: `key:` or `key: ~`.
func (n *Node) IsEmpty() bool {
	return n.Kind == Scalar && (n.Reading == Empty || n.Reading == Null)
}
