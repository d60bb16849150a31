package shape

import (
	"regexp"
	"strings"
)

var fileName = regexp.MustCompile(`^[^{;\n]+\.(proto|avsc)$`)

// IsFileName reports whether a catalogue's definition or reference names a schema's file, rather
// than being the schema's text.
func IsFileName(value string) bool { return fileName.MatchString(value) }

// FileText returns the text that is recorded for a schema's file. The text is the same for every
// checkout, and has no tabs or trailing spaces, which keep YAML from showing it as a block.
func FileText(data []byte) string {
	var b strings.Builder
	for line := range strings.Lines(strings.TrimSpace(string(data))) {
		b.WriteString(strings.TrimRight(strings.ReplaceAll(line, "\t", "  "), " \r\n") + "\n")
	}
	return b.String()
}
