package importer

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"
)

// statement is a part of a .proto file that ends with a semicolon or a block. Only messages, enums
// and fields matter to an import, so the rest is split no further than into tokens.
type statement struct {
	tokens   []string
	at       *node // its position and description
	body     []*statement
	hasBlock bool
	parent   *statement
}

func (s *statement) token(i int) string {
	if i >= len(s.tokens) {
		return ""
	}
	return s.tokens[i]
}

// protoToken matches a comment, a string, a name or number, or else one character.
var protoToken = regexp.MustCompile(`^(?://.*|/\*(?s:.*?)\*/|"(?:\\.|[^"\\\n])*"|` +
	`'(?:\\.|[^'\\\n])*'|[\w.+-]+|/\*|(?s:.))`)

// protoParser reads statements.
type protoParser struct {
	*parser
	token   string // "" at the end
	comment string // directly above the token
	last    *statement
}

// parseProto returns a node that stands for the file, and sets the document's statements.
func (p *parser) parseProto() (*node, error) {
	root, err := p.newNode(nil, "", 0)
	if err != nil {
		return nil, err
	}
	p.doc.proto = &statement{at: root}
	r := &protoParser{parser: p}
	if err := r.next(); err != nil {
		return nil, err
	}
	return root, r.block(p.doc.proto, 0)
}

// next moves to the next token. A comment after a statement on the same line describes it.
func (r *protoParser) next() error {
	r.comment = ""
	for isFirst := true; ; isFirst = false {
		r.advance(r.offset + len(r.token))
		line, rest := r.line, bytes.TrimLeft(r.data[r.offset:], " \t\r\n\f\v")
		if r.advance(len(r.data) - len(rest)); r.line > line+1 {
			r.comment = ""
		}
		r.token = string(protoToken.Find(rest))
		if r.values++; r.values > maxValues {
			return r.errorf("the input exceeds the limit of %d values", maxValues)
		}
		switch {
		case r.token == "/*", r.token == `"`, r.token == "'":
			return r.errorf("invalid Protobuf: %s is not closed", r.token)
		case !strings.HasPrefix(r.token, "//") && !strings.HasPrefix(r.token, "/*"):
			r.last = nil
			return nil
		case !isFirst || r.line > line || r.offset == 0:
			if len(r.comment) < maxComment {
				r.comment += commentText(r.token)
			}
		case r.last != nil:
			r.last.describe(commentText(r.token))
		}
	}
}

const maxComment = 10_000

var commentMarks = regexp.MustCompile(`(?m)^[ \t]*(//+|/\*+|\*+/?)? ?|[ \t\r]*(\*+/)?$`)

func commentText(comment string) string { return commentMarks.ReplaceAllString(comment, "") + "\n" }

// describe sets a statement's description, unless it has one.
func (s *statement) describe(doc string) {
	if doc != "" && s.at.get("description") == nil {
		s.at.add(&node{key: "description", kind: kindString, text: doc})
	}
}

// block reads the statements of the file, or those before a closing brace.
func (r *protoParser) block(parent *statement, depth int) (err error) {
	for err == nil {
		switch {
		case r.token == "" && depth == 0, r.token == "}" && depth > 0:
			return nil
		case r.token == "":
			return problem{parent.at.pos(), "invalid Protobuf: this block is not closed"}
		case r.token == ";":
			err = r.next()
		default:
			s := &statement{parent: parent}
			if s.at, err = r.newNode(nil, "", depth); err == nil {
				s.describe(r.comment)
				parent.body, err = append(parent.body, s), r.statement(s, depth)
			}
		}
	}
	return err
}

var closingBrackets = map[string]string{"(": ")", "[": "]", "{": "}"}

func (r *protoParser) statement(s *statement, depth int) (err error) {
	var open []string // the closing brackets that are due
	for err == nil {
		switch t := r.token; {
		case len(open) > 0 && t == open[len(open)-1]:
			open = open[:len(open)-1]
		case len(open) == 0 && t == ";":
			r.last = s
			return r.next()
		case len(open) == 0 && t == "{" && s.token(0) != "option":
			if len(s.tokens) == 3 && (s.token(0) == "export" || s.token(0) == "local") {
				s.tokens = s.tokens[1:] // Visibility does not affect messages.
			}
			s.hasBlock, r.last = true, s
			if err = r.next(); err == nil {
				err = r.block(s, depth+1)
			}
			if err != nil {
				return err
			}
			return r.next()
		case t == "", t == ")", t == "]", t == "}":
			return r.errorf("invalid Protobuf: unexpected %s", cmp.Or(t, "end of file"))
		case closingBrackets[t] != "":
			open = append(open, closingBrackets[t])
		}
		s.tokens, err = append(s.tokens, r.token), r.next()
	}
	return err
}
