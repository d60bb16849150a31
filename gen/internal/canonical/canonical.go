// Package canonical compares files without regard to the layout that a team's formatters choose.
package canonical

import (
	"bytes"
	"encoding/json"
	"path"
	"regexp"
	"strings"

	"github.com/outboxgen/outboxgen/gen/source"
)

// forms has, by file extension, a function that returns the same text for every layout of a file.
// It returns nil if the file has a syntax error.
var forms = map[string]func([]byte) []byte{
	".go": goForm, ".json": jsonForm, ".avsc": jsonForm, ".yaml": YAML, ".md": markdownForm,
	".sql": func(text []byte) []byte { return sqlForm(text, true) },
}

// Equal reports whether two versions of the named file differ at most in layout. The words of
// comments count as content, because they carry documentation and directives.
func Equal(name string, a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	form := forms[path.Ext(name)]
	if form == nil || letters(a) != letters(b) {
		return false
	}
	a, b = form(a), form(b)
	return a != nil && bytes.Equal(a, b)
}

// letters counts each letter and digit, ignoring case. Formatters keep these counts, so comparing
// them avoids parsing nearly every file that has really changed.
func letters(text []byte) (counts [128]int) {
	for _, c := range text {
		if lower := c | 0x20; 'a' <= lower && lower <= 'z' || '0' <= c && c <= '9' {
			counts[lower]++
		}
	}
	return counts
}

// exponentPlus matches a JSON string, which it captures, or a plus sign outside strings.
var exponentPlus = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|\+`)

// jsonForm leaves out white space, and the plus sign of exponents, which Prettier removes.
func jsonForm(text []byte) []byte {
	var out bytes.Buffer
	if json.Compact(&out, text) != nil {
		return nil
	}
	return exponentPlus.ReplaceAll(out.Bytes(), []byte("$1"))
}

// YAML returns a file in the layout of an import's copy: the comment lines from the marker on, and
// then the output of source.Marshal. It returns nil if the file is invalid.
func YAML(text []byte) (out []byte) {
	_, text = CutHeader(text)
	file, problems := source.Load("", text)
	if len(problems) > 0 {
		return nil
	}
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(line, []byte("#")) {
			out = append(out, line...)
		}
	}
	return append(out, source.Marshal(file.Root)...)
}

// tableRule matches the line below the heading of a Markdown table.
var tableRule = regexp.MustCompile(`^\|[ |:-]*-[ |:-]*$`)

// markdownForm keeps the lines of code blocks, and the words of everything else.
func markdownForm(text []byte) (out []byte) {
	inCode := false
	for line := range strings.SplitSeq(string(text), "\n") {
		line = strings.TrimRight(line, " ")
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
		}
		switch {
		case line == "", tableRule.MatchString(line):
		case inCode:
			out = append(out, line+"\n"...)
		default:
			out = appendWords(out, strings.ReplaceAll(line, `\_`, "_"))
		}
	}
	return out
}

// appendWords appends each word of text, followed by one space.
func appendWords(out []byte, text string) []byte {
	for word := range strings.FieldsSeq(text) {
		out = append(append(out, word...), ' ')
	}
	return out
}
