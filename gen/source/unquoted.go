package source

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// standIn is a private-use rune that temporarily replaces a question mark that the YAML parser
// would refuse.
const standIn = '\ue000'

// maxRepaired limits the repaired lines, because each repair parses the file many times.
const maxRepaired = 20

// unquoted matches an optional type without quotes, such as string?, at the start of a line or
// after a bracket, comma or colon. Its group is the type.
var unquoted = regexp.MustCompile(`(?:^|[\[{,:])\s*([A-Za-z_][A-Za-z0-9_]*\?(?:\|null)?)\s*`)

// read parses the file. It reports each optional type that needs quotes and then parses it as if it
// had them, so that one run finds all such types and the file's other errors.
func (l *loader) read() (*yaml.Node, error) {
	for {
		root, err := parse(l.text(len(l.lines)))
		if err == nil || !l.repair(l.firstBadLine()) {
			return &root, err
		}
	}
}

// repair tries to correct the syntax error on line bad. It calls repairLine on that line, and on
// later lines that may be inside the same brackets, until the parser gets past the last line
// changed. If that never happens, repair restores the lines and returns false.
func (l *loader) repair(bad int) bool {
	var problems diag.List
	before := slices.Clone(l.lines)
	for n := bad; n <= min(bad+lookAhead, len(l.lines)); n++ {
		found := l.repairLine(n)
		if len(found) == 0 {
			continue
		}
		if l.repaired++; l.repaired > maxRepaired {
			break
		}
		problems.Add(found...)
		if l.parses(len(l.lines)) || l.firstBadLine() > n {
			l.list.Add(problems...)
			return true
		}
	}
	l.lines = before
	return false
}

// repairLine replaces the question mark of each unquoted optional type on line n with standIn, and
// returns a diagnostic for each.
func (l *loader) repairLine(n int) diag.List {
	var problems diag.List
	line := slices.Clone(l.line(n))
	bare := unquotedPart(line)
	for _, m := range unquoted.FindAllSubmatchIndex(bare, -1) {
		if m[1] < len(bare) && !strings.ContainsRune(",]}", rune(bare[m[1]])) {
			continue
		}
		pos := diag.Pos{File: l.file, Line: n, Column: m[2] + 1, End: m[3] + 1}
		problems.Add(diag.New(diag.YAMLSyntax, pos,
			"? has a special meaning in YAML inside [ ] and { }").
			WithHelp("quote it: %q", bare[m[2]:m[3]]))
		line[m[2]+bytes.IndexByte(bare[m[2]:m[3]], '?')] = standIn
	}
	l.lines[n-1] = line
	return problems
}

// unquotedPart returns a line with one byte for each rune, so that byte offsets are rune offsets.
// It masks quoted strings and non-ASCII runes with double quotes.
func unquotedPart(line []rune) []byte {
	const blot = '"'
	bare := bytes.Repeat([]byte{blot}, len(line))
	for i := 0; i < len(line); i++ {
		switch {
		case (line[i] == '"' || line[i] == '\'') && opensQuote(line, i):
			i += quotedLength(line[i:]) - 1
		case line[i] < utf8.RuneSelf:
			bare[i] = byte(line[i])
		}
	}
	return bare
}

// restored turns each standIn in text back into a question mark.
func (l *loader) restored(text string) string {
	if l.repaired == 0 {
		return text
	}
	return strings.ReplaceAll(text, string(standIn), "?")
}
