package diag

import (
	"unicode"

	eastasian "golang.org/x/text/width"
)

// width is how many columns of a terminal a rune takes, as displayed.
func width(r rune) int {
	switch kind := eastasian.LookupRune(r).Kind(); {
	case unsafeToPrint(r):
		return 1 // shown as the replacement character
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case kind == eastasian.EastAsianWide, kind == eastasian.EastAsianFullwidth:
		return 2
	default:
		return 1
	}
}

// unsafeToPrint reports whether a rune would move the cursor of a terminal or change the direction
// of writing.
func unsafeToPrint(r rune) bool {
	return r != '\t' && unicode.IsControl(r) || IsDirectionControl(r)
}

// IsDirectionControl reports whether a rune changes the display direction of text, which can
// mislead a reviewer.
func IsDirectionControl(r rune) bool {
	return r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}
