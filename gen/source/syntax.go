package source

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// lookAhead is how many lines past an apparent syntax error are searched for a closing quote or
// bracket. firstBadLine also uses it to limit its rounds.
const lookAhead = 40

// locate turns the YAML parser's error into a diagnostic. The parser often reports the start of the
// enclosing block, or no position at all, so locate finds the line with firstBadLine.
func (l *loader) locate(err error) diag.Diagnostic {
	number := l.firstBadLine()
	line := l.line(number)
	mark := firstMark(line)
	if tab := slices.Index(line[:mark], '\t'); tab >= 0 { // on a blank line too
		return l.tabProblem(number, tab)
	}
	for n := max(number-1, 1); n <= number; n++ { // the parser may fail one line after the cause
		if column := misplaced(l.line(n)); column >= 0 {
			return l.invisibleAt(n, column)
		}
	}
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	reason = reportedLine.ReplaceAllString(reason, "")
	pos := diag.Pos{
		File: l.file, Line: number, Column: mark + 1, End: max(trimmedEnd(line), mark+2),
	}
	for _, c := range syntaxCauses {
		if !strings.Contains(reason, c.reason) {
			continue
		}
		help := c.help
		if c.at != nil {
			match := matchAt(c.at, line)
			if match == nil {
				continue
			}
			pos.Column, pos.End = match[0]+1, match[1]+1
			help = strings.ReplaceAll(help, "%s", string(line[match[0]:match[1]]))
		}
		return diag.New(c.rule, pos, "%s", cmp.Or(c.message, "invalid YAML: "+reason)).
			WithHelp("%s", help)
	}
	return diag.New(diag.YAMLSyntax, pos, "invalid YAML: %s", reason).
		WithHelp("check the indentation, quotes and brackets on this line and the previous one")
}

var reportedLine = regexp.MustCompile(`^line \d+: `)

// matchAt returns the range of runes that the expression's first group matches, or nil.
func matchAt(re *regexp.Regexp, line []rune) []int {
	s := string(line)
	m := re.FindStringSubmatchIndex(s)
	if m == nil {
		return nil
	}
	start := len([]rune(s[:m[2]]))
	return []int{start, start + len([]rune(s[m[2]:m[3]]))}
}

// syntaxCause is a frequent mistake behind an error of the YAML reader.
type syntaxCause struct {
	reason string // part of the reader's error
	// at must match the line, and the diagnostic points at its first group. If at is nil, any line
	// matches, and the diagnostic points at the whole line.
	at      *regexp.Regexp
	rule    string
	message string // replaces the parser's message, unless it is ""
	help    string // %s stands for the text of the first group of at
}

// syntaxCauses are tried in order.
var syntaxCauses = []syntaxCause{
	{"", regexp.MustCompile(`:\s+([\[{][^"']*[\]}]\?)`), diag.YAMLSyntax,
		"YAML does not allow ? after a bracket", `quote it: "%s"`},
	{"unknown anchor", regexp.MustCompile(`(\*[^\s,\]}]+)`), diag.YAMLAnchor,
		"aliases are not supported",
		"repeat the value here, or quote it to make it a string"},
	{"alphabetic or numeric character", regexp.MustCompile(`[\s\[{,]([*&][^\s,\]}]*)`),
		diag.YAMLAnchor,
		"anchors and aliases are not supported", "quote it to make it a string"},
	{"tag", regexp.MustCompile(`[\s\[{,](![^\s,\]}]*)`), diag.YAMLTag,
		"tags are not supported",
		"remove the tag, or quote the value to make it a string"},
	{"cannot start any token", regexp.MustCompile(`^ *(?:[-?:] *)+(\t)`), diag.YAMLTab,
		"YAML requires spaces here, not a tab", "write spaces"},
	{"cannot start any token", regexp.MustCompile("[\\s\\[{,]([@`%][^\\s,\\]}]*)"), diag.YAMLSyntax,
		"an unquoted string cannot start with this character", "quote it"},
	{"unknown escape character", regexp.MustCompile(`(\\[^0abt\tnvfre "/\\N_LPxuU])`), diag.YAMLSyntax,
		"invalid escape sequence in double quotes",
		"write the backslash twice, or use single quotes"},
	{"did not find expected key", regexp.MustCompile(`[\s\[{,]('[^']*'\w[^']*'?)`), diag.YAMLSyntax,
		"the second quote ends the string", `write an apostrophe twice, or use double quotes`},
	{"mapping values are not allowed", regexp.MustCompile(`^[^{\["']*?:\s[^{\["']*?(:)(?:\s|$)`), diag.YAMLSyntax,
		"a second colon on this line", "quote the string that contains it"},
	{"mapping values are not allowed", nil, diag.YAMLSyntax, "",
		"the previous line already has a value: align this line with its siblings"},
	{"could not find expected ':'", nil, diag.YAMLSyntax, "",
		"a key must be followed by a colon and a space"},
	{"did not find expected ',' or ']'", nil, diag.YAMLSyntax, "",
		`separate with commas, close [ with ], and quote values that contain ?, such as "string?"`},
	{"did not find expected ',' or '}'", nil, diag.YAMLSyntax, "",
		`separate with commas, close { with }, and quote values that contain ?, such as "string?"`},
	{"unexpected end of stream", nil, diag.YAMLSyntax, "", "close the quote that opens here"},
	{"unexpected document indicator", nil, diag.YAMLSyntax, "", "close the quote that opens here"},
	{"did not find expected '-' indicator", nil, diag.YAMLSyntax, "",
		"indent this line like the other items of its list, or like the keys around it"},
	{"block sequence entries are not allowed", nil, diag.YAMLSyntax, "",
		"start the list on a new line, or write it as [a, b]"},
	{noDocument, nil, diag.YAMLSyntax,
		"this line is indented less than the first one",
		"align keys at the same level"},
	{"did not find expected key", nil, diag.YAMLSyntax, "",
		"align this line with its sibling keys, and check for a quote or bracket that closes too " +
			"early"},
	{"did not find expected node content", nil, diag.YAMLSyntax, "",
		"check for a missing value, or an extra bracket or comma"},
}

// firstBadLine returns the number of the line after the longest prefix of the file that parses.
// Bisection alone can stop too early, because a prefix that ends inside quotes or brackets also
// fails to parse. So it resumes from any longer prefix nearby that parses.
func (l *loader) firstBadLine() int {
	good := 0
	for range lookAhead {
		good = l.bisect(good)
		longer := l.longerPrefix(good)
		if longer == good {
			break
		}
		good = longer
	}
	return min(good+1, len(l.lines))
}

// bisect returns an n >= good such that the first n lines parse and the first n+1 do not. The first
// good lines must parse, and the whole file must not.
func (l *loader) bisect(good int) int {
	bad := len(l.lines)
	for bad-good > 1 {
		if middle := (good + bad) / 2; l.parses(middle) {
			good = middle
		} else {
			bad = middle
		}
	}
	return good
}

// longerPrefix returns the length of a prefix that parses and is up to lookAhead lines longer than
// good. It returns good if there is none. Only a line for which closes is true can end such a
// prefix.
func (l *loader) longerPrefix(good int) int {
	for n := good + 2; n <= min(good+lookAhead, len(l.lines)-1); n++ {
		if closes(l.line(n)) && l.parses(n) {
			return n
		}
	}
	return good
}

// closes reports whether a line may end a construct from an earlier line: it has a closing bracket
// or a quote, or is the --- that follows YAML directives.
func closes(line []rune) bool {
	return isMarker(line, "---") || slices.ContainsFunc(line, func(r rune) bool {
		return strings.ContainsRune("]}\"'", r)
	})
}

func (l *loader) parses(lines int) bool {
	_, err := parse(l.text(lines))
	return err == nil
}

// text returns the first lines of the file.
func (l *loader) text(lines int) []byte {
	var b bytes.Buffer
	for i, line := range l.lines[:lines] {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(string(line))
	}
	return b.Bytes()
}
