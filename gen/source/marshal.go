package source

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"gopkg.in/yaml.v3"
)

// maxFlow is the greatest Node.length of a mapping or list that Marshal writes on one line.
const maxFlow = 60

// Marshal returns a node as canonical YAML that Load accepts, without comments.
func Marshal(n *Node) []byte {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(indentation)
	err := enc.Encode(marshal(n, 0))
	if err == nil {
		err = enc.Close()
	}
	if err != nil {
		panic(fmt.Sprintf("source: cannot marshal a node: %v", err))
	}
	if !bytes.ContainsFunc(out.Bytes(), isHidden) {
		return out.Bytes()
	}
	var escaped []byte
	for _, r := range out.String() {
		if isHidden(r) { // It is inside double quotes; see isPlain.
			escaped = fmt.Appendf(escaped, `\u%04X`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

// isHidden reports whether the YAML encoder may leave r unescaped although Load could reject it.
func isHidden(r rune) bool { return r >= utf8.RuneSelf && r <= 0xffff && !unicode.IsPrint(r) }

// word matches most names, which are then known to be plain without running the parser.
var word = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]*$`)

func marshal(n *Node, depth int) *yaml.Node {
	y := &yaml.Node{}
	switch n.Kind {
	case List:
		y.Kind, y.Style = yaml.SequenceNode, style(n, depth)
		for _, item := range n.Items {
			y.Content = append(y.Content, marshal(item, depth+1))
		}
	case Mapping:
		y.Kind, y.Style = yaml.MappingNode, style(n, depth)
		for _, p := range n.Pairs {
			y.Content = append(y.Content, marshal(p.Key, depth+1), marshal(p.Value, depth+1))
			if p.Key.Text == "definition" || p.Key.Text == "references" || p.Key.Text == "schemas" {
				useBlocks(y.Content[len(y.Content)-1])
			}
		}
	default:
		y.Kind, y.Value = yaml.ScalarNode, n.Text
		if n.Reading == Text && !isPlain(n.Text) {
			y.Style = yaml.DoubleQuotedStyle
		}
	}
	return y
}

// useBlocks writes the texts of recorded schemas line by line, so that their diffs are legible.
func useBlocks(y *yaml.Node) {
	if isBlock(y.Value) {
		y.Style = yaml.LiteralStyle
	}
	for _, inner := range y.Content {
		useBlocks(inner)
	}
}

// isBlock reports whether a text consists of whole lines that need no escapes.
func isBlock(text string) bool {
	return strings.TrimSpace(text)+"\n" == text && text != "\n" &&
		!strings.ContainsFunc(text, isHidden) && !strings.ContainsAny(text, "\t\r")
}

// isPlain reports whether text can be written without quotes, so that every YAML parser reads it as
// the same string.
func isPlain(text string) bool {
	if lower := strings.ToLower(text); word.MatchString(text) && !oldBools[lower] &&
		lower != "true" && lower != "false" && lower != "null" {
		return true
	}
	if strings.ContainsFunc(text, isHidden) || strings.Contains(text, "\t") {
		return false
	}
	root, err := parse([]byte(text))
	return err == nil && len(root.Content) == 1 && root.Content[0].Kind == yaml.ScalarNode &&
		root.Content[0].Value == text && reading(root.Content[0]) == Text
}

// style returns the one-line flow style for a mapping or list that is empty or short. In the top
// three levels only an empty one qualifies, because their entries change most and should have their
// own lines in a diff.
func style(n *Node, depth int) yaml.Style {
	if len(n.Items)+len(n.Pairs) == 0 || depth > 2 && n.length() <= maxFlow {
		return yaml.FlowStyle
	}
	return 0
}

// length estimates the size of a node in flow style: its texts, plus two bytes for each node.
func (n *Node) length() int {
	total := len(n.Text) + 2
	for _, item := range n.Items {
		total += item.length()
	}
	for _, p := range n.Pairs {
		total += p.Key.length() + p.Value.length()
	}
	return total
}
