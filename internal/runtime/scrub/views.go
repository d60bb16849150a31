package scrub

import (
	"encoding/base64"
	"encoding/hex"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// view is an error's text after some decoding. Decoding the text is cheaper than encoding each
// value in every way, and also finds a value within an encoded payload.
type view struct {
	text    string
	origins []span // for each byte, where in the error it comes from
	ends    []int  // of the decoded runs, which may have been truncated
}

type span struct{ from, to int32 }

// maxLayers is how many encodings are undone, as in the base64 of JSON with escapes. maxViewBytes
// limits the views of one error.
const maxLayers, maxViewBytes = 3, 8 * maxText

func viewsOf(text string) []view {
	plain := view{text: text, origins: make([]span, len(text))}
	for i := range plain.origins {
		plain.origins[i] = span{int32(i), int32(i + 1)}
	}
	all, size := []view{plain}, len(text)
	for layer, from := 0, 0; layer < maxLayers; layer++ {
		outer := all[from:]
		from = len(all)
		for _, v := range outer {
			for _, d := range decoders {
				inner := d.apply(v)
				if inner.text != "" && size+len(inner.text) <= maxViewBytes &&
					!slices.ContainsFunc(all, func(v view) bool { return v.text == inner.text }) {
					all, size = append(all, inner), size+len(inner.text)
				}
			}
		}
	}
	for _, v := range all {
		if folded := caseFolding.apply(v); folded.text != "" && folded.text != v.text {
			all = append(all, folded)
		}
	}
	return all
}

// decoder undoes one encoding. A run is hidden entirely if it contains a value.
type decoder struct {
	pattern *regexp.Regexp
	escape  func(match string) string   // decodes a character within the text
	run     func(match string) []string // or else returns the readings of a value or payload
}

var decoders = []decoder{
	{pattern: backslashEscape, escape: unescape},
	{pattern: regexp.MustCompile(`''|""`), escape: func(s string) string { return s[1:] }},
	{pattern: regexp.MustCompile(`%[[:xdigit:]]{2}|\+`), escape: unescapeURL},
	{pattern: regexp.MustCompile(`&#?\w{2,8};`), escape: html.UnescapeString},
	{pattern: regexp.MustCompile(mailWord + `(?:\s*` + mailWord + `)*`), escape: decodeMailWords},
	{pattern: regexp.MustCompile(`=[89A-F][0-9A-F]|=20|=3D|=\r?\n`), escape: unescapeMail},
	{pattern: regexp.MustCompile(`[[:xdigit:]]{6,}`), run: decodeHex},
	{pattern: regexp.MustCompile(`[\w+/-]{8,}={0,2}`), run: decodeBase64},
	{pattern: byteList, run: decodeByteList},
}

var (
	backslashEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(?-i:\\U[[:xdigit:]]{8})|` +
		`\\u[[:xdigit:]]{4}|\\x[[:xdigit:]]{2}|\\[0-3][0-7]{2}|\\.`)
	byteList = regexp.MustCompile(`\b(?:\d{1,3} ){3,}\d{1,3}\b|(?:0x[[:xdigit:]]{1,2}(?:, )?){4,}`)
)

// apply returns v with each match decoded, or the zero view if there is none.
func (d decoder) apply(v view) (out view) {
	var text strings.Builder
	last := 0
	for _, match := range d.pattern.FindAllStringIndex(v.text, -1) {
		encoded := v.text[match[0]:match[1]]
		if d.run != nil {
			for _, part := range d.run(encoded) {
				out.ends = append(out.ends, text.Len()+len(part))
				text.WriteString(part + "\x00")
			}
		} else {
			text.WriteString(v.text[last:match[0]] + d.escape(encoded))
			out.origins = append(out.origins, v.origins[last:match[0]]...)
		}
		origin := span{v.origins[match[0]].from, v.origins[match[1]-1].to}
		for last = match[1]; len(out.origins) < text.Len(); {
			out.origins = append(out.origins, origin)
		}
	}
	if d.run == nil && last > 0 {
		text.WriteString(v.text[last:])
		out.origins = append(out.origins, v.origins[last:]...)
	}
	out.text = text.String()
	return out
}

// unescape decodes an escape of Go, JSON or SQL.
func unescape(s string) string {
	if len(s) == len(`\ud83d\ude00`) {
		high, _ := strconv.ParseUint(s[2:6], 16, 16)
		low, _ := strconv.ParseUint(s[8:], 16, 16)
		return string(utf16.DecodeRune(rune(high), rune(low)))
	}
	if text, err := strconv.Unquote(`"` + s + `"`); err == nil {
		return text
	}
	return s[1:]
}

func unescapeURL(s string) string {
	text, _ := url.QueryUnescape(s) // the pattern admits only valid escapes
	return text
}

func decodeHex(s string) []string {
	data, _ := hex.DecodeString(s) // returns the bytes before an odd digit
	return []string{string(data)}
}

var standardAlphabet = strings.NewReplacer("-", "+", "_", "/", "=", "")

// decodeBase64 tries each alignment, since a run may start with a path or another word.
func decodeBase64(s string) (readings []string) {
	s = standardAlphabet.Replace(s)
	for skip := range 4 {
		data, _ := base64.RawStdEncoding.DecodeString(s[skip:]) // returns the complete bytes
		readings = append(readings, string(data))
	}
	return readings
}

// decodeByteList decodes a []byte as %v or %#v prints it.
func decodeByteList(s string) []string {
	var data []byte
	for field := range strings.FieldsSeq(strings.ReplaceAll(s, ",", "")) {
		n, _ := strconv.ParseUint(field, 0, 8)
		data = append(data, byte(n))
	}
	return []string{string(data)}
}
