// Package escape makes catalogue text safe to show in terminals, CI logs and reviews.
package escape

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
)

// Line returns s on one line, with control characters written as Go escapes such as \n and \x1b.
func Line(s string) string {
	return replace(s, func(r rune) string { return strings.Trim(strconv.QuoteRune(r), "'") })
}

// JSON returns a writer for a json.Encoder that escapes the control characters that JSON permits
// in strings. The decoded values are unchanged.
func JSON(w io.Writer) io.Writer { return jsonWriter{w} }

type jsonWriter struct{ w io.Writer }

func (j jsonWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(j.w, replace(string(p), func(r rune) string {
		if r < ' ' { // white space between tokens
			return string(r)
		}
		return fmt.Sprintf(`\u%04x`, r)
	}))
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func replace(s string, escaped func(rune) string) string {
	if !strings.ContainsFunc(s, isControl) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if isControl(r) {
			b.WriteString(escaped(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func isControl(r rune) bool {
	return unicode.IsControl(r) ||
		r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
