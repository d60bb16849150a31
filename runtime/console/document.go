package console

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
)

const (
	maxDocument = 32 << 10 // bytes of a payload that are shown
	maxIndent   = 16       // levels
)

// document is a payload prepared for display.
type document struct {
	Title, Note string
	Tokens      []token
	Cut         bool

	public []byte // the whole payload without its personal data; nil if the type is unknown
}

type token struct{ Class, Text string }

var jsonToken = regexp.MustCompile(`"(?:\\.|[^"\\])*"?(?:\s*:)?|\{\}|\[\]|[{}\[\],]|[^\s"{}\[\],]+`)

// document masks data with redact, unless it is revealed. If redact is nil the type is unknown, and
// even the names of the members are hidden.
func (r *request) document(title string, data []byte, redact func([]byte) []byte) document {
	d := document{Title: title}
	if redact != nil {
		d.public = redact(data)
	}
	if !r.isUnmasked() {
		if redact == nil {
			d.Tokens = []token{{"masked", scrub.Hidden}}
			return d
		}
		data = d.public
	}
	text := string(data[:min(len(data), maxDocument)])
	d.Cut = len(text) < len(data)
	if json.Valid(data) {
		d.Tokens = highlight(text)
	} else {
		d.Tokens = []token{{Text: text}}
	}
	return d
}

// hasValue reports whether a member of a JSON object, at any depth, is the given string or number.
// A key is never in a list.
func hasValue(object []byte, want string) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(object, &members) != nil {
		return false
	}
	for _, member := range members {
		text := string(member)
		if member[0] == '"' {
			_ = json.Unmarshal(member, &text) // it is a valid string
		}
		if text == want || member[0] == '{' && hasValue(member, want) {
			return true
		}
	}
	return false
}

// highlight indents and classifies a prefix of valid JSON.
func highlight(text string) (tokens []token) {
	depth := 0
	newline := func(change int) string {
		depth += change
		return "\n" + strings.Repeat("  ", min(depth, maxIndent))
	}
	for _, word := range jsonToken.FindAllString(text, -1) {
		t := token{Text: word}
		switch {
		case word == "{", word == "[":
			t.Text += newline(1)
		case word == "}", word == "]":
			t.Text = newline(-1) + word
		case word == ",":
			t.Text += newline(0)
		case strings.HasSuffix(word, ":"):
			t = token{"name", word + " "}
		case word == `"`+scrub.Hidden+`"`:
			t.Class = "masked"
		case word[0] == '"':
			t.Class = "string"
		default:
			t.Class = "literal"
		}
		tokens = append(tokens, t)
	}
	return tokens
}
