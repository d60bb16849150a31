package source

import (
	"regexp"
	"slices"
	"unicode"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// isInvisible reports whether a non-ASCII rune looks like a space or has no glyph. YAML treats such
// a rune as text. In indentation it becomes part of the key, and after a colon it stops the colon
// from ending the key.
func isInvisible(r rune) bool {
	const brailleBlank = 0x2800
	return r > unicode.MaxASCII && (r == brailleBlank ||
		unicode.In(r, unicode.Zs, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point))
}

// invisibleAt returns the diagnostic for an invisible rune. column is counted from 0.
func (l *loader) invisibleAt(line, column int) diag.Diagnostic {
	pos := diag.Pos{File: l.file, Line: line, Column: column + 1, End: column + 2}
	return diag.New(diag.YAMLEncoding,
		pos, "U+%04X looks blank, but is not a space in YAML",
		l.line(line)[column]).WithHelp(
		`replace it with a space or remove it; in a string, use double quotes`,
	)
}

// misplaced returns the index of an invisible rune that ends a line's indentation or follows a
// key's colon. It returns -1 if there is none.
func misplaced(line []rune) int {
	first := slices.IndexFunc(line, func(r rune) bool { return r != ' ' && r != '\t' })
	if first >= 0 && isInvisible(line[first]) {
		return first
	}
	for i, r := range line {
		switch {
		case r == '#' || r == '"' || r == '\'':
			return -1
		case r == ':' && i+1 < len(line) && isInvisible(line[i+1]):
			return i + 1
		}
	}
	return -1
}

// checkInvisible reports invisible runes in indentation. It skips the lines in text, which belong
// to block scalars.
func (l *loader) checkInvisible(text map[int]bool) {
	for i, line := range l.lines {
		first := firstMark(line)
		if first < len(line) && isInvisible(line[first]) && !text[i+1] {
			l.reportInvisible(i+1, first)
		}
	}
}

// indicator matches the prefixes of a plain scalar after which YAML gives a space a meaning: the
// empty prefix, a hyphen, a question mark, or a key and its colon.
var indicator = regexp.MustCompile(`^([-?]|[\w@.-]+:)?$`)

// checkPlain reports an invisible rune in an unquoted scalar where a space was probably meant:
// after an indicator, or before a number sign. In a key it reports an invisible rune anywhere.
func (l *loader) checkPlain(y *yaml.Node, isKey bool) {
	if y.Kind != yaml.ScalarNode || y.Style&^yaml.TaggedStyle != 0 {
		return
	}
	value := []rune(y.Value)
	for i, r := range value {
		if !isInvisible(r) {
			continue
		}
		if !isKey && !indicator.MatchString(string(value[:i])) &&
			(i+1 == len(value) || value[i+1] != '#') {
			continue
		}
		column := y.Column - 1 + i
		if line := l.line(y.Line); column >= len(line) || line[column] != r {
			// The rune is on a later line, so report the start of the scalar.
			column = y.Column - 1
			if column >= len(line) {
				continue
			}
		}
		l.reportInvisible(y.Line, column)
		return
	}
}

func (l *loader) reportInvisible(line, column int) {
	l.hidden = true
	l.report(l.invisibleAt(line, column))
}
