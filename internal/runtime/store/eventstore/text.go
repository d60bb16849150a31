package eventstore

import (
	"strings"
	"unicode/utf8"
)

// Text makes a string fit for a text column: valid UTF-8 without NUL.
func Text(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "�"), "\x00", "�")
}

const maxErrorBytes = 1000

// ErrorText returns the Text of an error, truncated to 1000 bytes.
func ErrorText(err error) string {
	s := Text(err.Error())
	if len(s) <= maxErrorBytes {
		return s
	}
	cut := maxErrorBytes
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "…"
}
