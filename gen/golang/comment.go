package golang

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dave/jennifer/jen"
)

// columns is the width that comments are wrapped at.
const columns = 110

// comment makes a comment from paragraphs, and skips the empty ones. The text may come from the
// catalogue, so any line that a compiler or linter could take for a directive is quoted.
func comment(paragraphs ...string) *jen.Statement {
	return jen.Comment(commentText("", paragraphs...))
}

// deprecatedComment is like comment, but adds a deprecation notice unless instead is empty:
//
//	// Deprecated: use order.placed@2.
func deprecatedComment(instead string, paragraphs ...string) *jen.Statement {
	return jen.Comment(commentText(instead, paragraphs...))
}

func commentText(deprecated string, paragraphs ...string) string {
	var lines []string
	add := func(paragraph []string) {
		if len(paragraph) > 0 && len(lines) > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, paragraph...)
	}
	for _, p := range paragraphs {
		add(harmless(wrapped(p)))
	}
	if deprecated = oneLine(deprecated); deprecated != "" {
		paragraph := wrapped("Deprecated: " + sentence(deprecated))
		harmless(paragraph[1:])
		add(paragraph)
	}
	for i, line := range lines {
		lines[i] = strings.TrimRight("// "+line, " ")
	}
	return strings.Join(lines, "\n")
}

// These match runs of backquotes and of apostrophes. gofmt rewrites pairs of them in doc comments
// as curly quotes, which can take several passes, so wrapped replaces each run beforehand.
var (
	backquotes  = regexp.MustCompile("``+")
	apostrophes = regexp.MustCompile("''+")
)

// wrapped breaks text into lines that fit in a comment, keeping its line breaks and indentation. It
// drops blank lines at either end, and reduces consecutive blank lines to one.
func wrapped(text string) []string {
	var lines []string
	text = apostrophes.ReplaceAllString(backquotes.ReplaceAllString(printable(text), "`"), `"`)
	for line := range strings.SplitSeq(text, "\n") {
		content := strings.TrimLeft(line, " \t")
		if content != "" {
			lines = append(lines, wrapLine(line[:len(line)-len(content)], content)...)
		} else if len(lines) > 0 && lines[len(lines)-1] != "" {
			lines = append(lines, "")
		}
	}
	if len(lines) > 0 && lines[len(lines)-1] == "" {
		return lines[:len(lines)-1]
	}
	return lines
}

func wrapLine(indent, text string) []string {
	var lines []string
	var line strings.Builder
	width := 0 // of the line, in characters
	for word := range strings.FieldsSeq(text) {
		length := utf8.RuneCountInString(word)
		if width > 0 && width+1+length > columns-len("// ") {
			lines = append(lines, line.String())
			line.Reset()
			width = 0
		}
		if width == 0 {
			line.WriteString(indent)
			width = utf8.RuneCountInString(indent)
		} else {
			line.WriteByte(' ')
			width++
		}
		line.WriteString(word)
		width += length
	}
	return append(lines, line.String())
}

// significant lists the prefixes that make Go tools act on a comment line, even if a space follows
// the slashes.
var significant = []string{"deprecated:", "go:", "+build", "nolint", "lint:"}

// harmless inserts "> " before each line that a tool would act on. It changes lines in place.
func harmless(lines []string) []string {
	for i, line := range lines {
		content := strings.TrimLeft(line, " \t")
		isPrefix := func(s string) bool {
			return len(content) >= len(s) && strings.EqualFold(content[:len(s)], s)
		}
		if slices.ContainsFunc(significant, isPrefix) {
			lines[i] = line[:len(line)-len(content)] + "> " + content
		}
	}
	return lines
}

// printable makes text safe to put in Go source. The result is valid UTF-8, and its line breaks are
// line feeds. Byte order marks, bidirectional controls and other control characters except tabs are
// removed.
func printable(text string) string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\r' || r == '\u0085' || r == '\u2028' || r == '\u2029':
			return '\n'
		case r == '\t':
			return '\t'
		case unicode.IsControl(r), r == '\ufeff', unicode.Is(unicode.Bidi_Control, r):
			return -1
		}
		return r
	}, strings.ToValidUTF8(text, "\ufffd"))
}

// oneLine returns text with every run of white space as one space.
func oneLine(text string) string { return strings.Join(strings.Fields(printable(text)), " ") }

// sentence ends text with a full stop, if its last line is prose that lacks one.
func sentence(text string) string {
	text = strings.TrimRightFunc(text, unicode.IsSpace)
	last := text[strings.LastIndexByte(text, '\n')+1:]
	if last == "" || strings.ContainsAny(last[:1], " \t#[-*") || endsSentence(last) {
		return text
	}
	return text + "."
}

func endsSentence(line string) bool {
	r, _ := utf8.DecodeLastRuneInString(strings.TrimRight(line, "\"')]*_`"))
	return unicode.IsPunct(r)
}
