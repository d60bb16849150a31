package scrub

import (
	"encoding/base64"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// capitalForms respells the small letters that become several letters in capitals, or lose their
// accent as Greek letters do.
var capitalForms = strings.NewReplacer(strings.Fields(`ß ss ŉ ʼn ǰ j և եւ ﬀ ff ﬁ fi ﬂ fl ﬃ ffi
	ﬄ ffl ﬅ st ﬆ st ά α έ ε ή η ί ι ϊ ι ΐ ι ό ο ύ υ ϋ υ ΰ υ ώ ω`)...)

// FoldUnicode gives all cases of a letter outside ASCII the same spelling. It leaves ASCII letters
// alone, because the case of a very short value matters.
func FoldUnicode(text string) string {
	return capitalForms.Replace(strings.Map(func(r rune) rune {
		switch {
		case r < utf8.RuneSelf:
			return r
		case '\u0300' <= r && r <= '\u036f': // a change of case can add a combining accent
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, text))
}

// mailWord matches an encoded word of a mail header (RFC 2047), even if its end was cut off.
const mailWord = `=\?[\w*-]+\?([bBqQ])\?([^?\s]*)(?:\?=)?`

var (
	caseFolding = decoder{pattern: regexp.MustCompile(`[^\x00-\x7f\x{fffd}]`), escape: FoldUnicode}
	oneMailWord = regexp.MustCompile(mailWord)
	mailByte    = regexp.MustCompile(`=[[:xdigit:]]{2}`)
)

// decodeMailWords joins adjacent encoded words. It reads bytes that are not UTF-8 as Latin-1.
func decodeMailWords(s string) string {
	var data, text []byte
	for _, word := range oneMailWord.FindAllStringSubmatch(s, -1) {
		if strings.EqualFold(word[1], "b") {
			data, _ = base64.StdEncoding.AppendDecode(data, []byte(word[2])) // keeps whole bytes
		} else {
			spaced := strings.ReplaceAll(word[2], "_", " ")
			data = append(data, mailByte.ReplaceAllStringFunc(spaced, unescapeMail)...)
		}
	}
	for i, r := range string(data) {
		if r == utf8.RuneError {
			r = rune(data[i])
		}
		text = utf8.AppendRune(text, r)
	}
	return string(text)
}

// unescapeMail decodes a byte of quoted-printable text, or removes a soft line break.
func unescapeMail(s string) string { return decodeHex(s[1:])[0] }
