package source

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// checkTabs reports the tabs in indentation that the YAML parser has accepted. It skips the lines
// in text, which belong to block scalars.
func (l *loader) checkTabs(text map[int]bool) {
	for i, line := range l.lines {
		if tab := indentTab(line); tab >= 0 && !text[i+1] {
			l.report(l.tabProblem(i+1, tab))
		}
	}
}

func (l *loader) tabProblem(line, tab int) diag.Diagnostic {
	pos := diag.Pos{File: l.file, Line: line, Column: tab + 1, End: tab + 2}
	if blank := l.line(line); firstMark(blank) == len(blank) {
		return diag.New(diag.YAMLTab,
			pos, "the blank line contains a tab").WithHelp("remove the tab")
	}
	return diag.New(diag.YAMLTab, pos, "the line is indented with a tab").
		WithHelp("indent with spaces")
}

// blockLines returns the numbers of the lines that hold the content of block scalars.
func (l *loader) blockLines() map[int]bool {
	lines := map[int]bool{}
	for _, start := range l.blocks {
		parent := blockParent(l.line(start))
		for n := start + 1; n <= len(l.lines); n++ {
			line := l.line(n)
			if spaces := countSpaces(line); spaces < len(line) && spaces <= parent {
				break
			}
			lines[n] = true
		}
	}
	return lines
}

// blockParent returns the indentation of the key or dash that owns the block scalar starting on
// this line, or -1 if the line has neither. The scalar's content is indented further than that.
func blockParent(line []rune) int {
	parent, n := -1, countSpaces(line)
	for n < len(line) && line[n] == '-' && countSpaces(line[n+1:]) > 0 {
		parent, n = n, n+1+countSpaces(line[n+1:])
	}
	if n < len(line) && line[n] != '|' && line[n] != '>' {
		return n
	}
	return parent
}

var directive = regexp.MustCompile(`(?:^|\s)#\s*(outboxgen:\S.*)`)

// directives returns the comments that start with "outboxgen:". It skips the lines in text, which
// belong to block scalars.
func (l *loader) directives(text map[int]bool) []Directive {
	var out []Directive
	for i, line := range l.lines {
		if text[i+1] || !slices.Contains(line, '#') {
			continue
		}
		m := matchAt(directive, line)
		if m == nil {
			continue
		}
		about := i + 1
		for about < len(l.lines) && isOnlyComment(l.line(about)) {
			about++
		}
		out = append(out, Directive{
			Text: strings.TrimSpace(string(line[m[0]:])), Line: about,
			Pos: diag.Pos{File: l.file, Line: i + 1, Column: m[0] + 1, End: trimmedEnd(line)},
		})
	}
	return out
}

// isOnlyComment reports whether a line is blank or has only a comment.
func isOnlyComment(line []rune) bool {
	text := strings.TrimSpace(string(line))
	return text == "" || text[0] == '#'
}
