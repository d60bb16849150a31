package escape

import (
	"html"
	"regexp"
	"strings"
)

var (
	inlineMarkup = strings.NewReplacer(
		"&", "&amp;", "<", "&lt;", ">", "&gt;", `\`, `\\`, "`", "\\`",
		"*", `\*`, "[", `\[`, "]", `\]`, "|", `\|`, "~", `\~`, "#", `\#`, "$", `\$`, "{", `\{`)
	// An underscore after a letter or digit cannot start emphasis.
	emphasis    = regexp.MustCompile(`\b_+`)
	blockMarkup = regexp.MustCompile(`^(?:([-+=:])|(\d+)([.)]))`)
	backslashed = regexp.MustCompile(`\\([[:punct:]])`)
)

// Markdown returns Markdown that renders as the text s. It keeps line breaks but not indentation.
func Markdown(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		line = inlineMarkup.Replace(Line(strings.TrimSpace(line)))
		line = emphasis.ReplaceAllStringFunc(line,
			func(run string) string { return strings.Repeat(`\_`, len(run)) })
		lines[i] = blockMarkup.ReplaceAllString(line, `$2\$1$3`)
	}
	return strings.Join(lines, "\n")
}

// FromMarkdown reverses Markdown.
func FromMarkdown(s string) string {
	return html.UnescapeString(backslashed.ReplaceAllString(s, "$1"))
}
