package payload

import (
	"encoding/base64"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Writers use one spelling of each value. Readers also accept the others in this file.

// maxExponent bounds the zeros that an exponent can add to a number.
const maxExponent = 1000

// positional returns a JSON number times 10^shift, without an exponent. It keeps trailing zeros,
// and returns "" if the exponent is out of range.
func positional(number string, shift int) string {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		exponent, err := strconv.Atoi(number[i+1:])
		if err != nil || exponent > maxExponent || exponent < -maxExponent {
			return ""
		}
		number, shift = number[:i], shift+exponent
	}
	unsigned := strings.TrimPrefix(number, "-")
	integer, fraction, _ := strings.Cut(unsigned, ".")
	all := strings.Repeat("0", max(0, -shift)) + integer + fraction +
		strings.Repeat("0", max(0, shift-len(fraction)))
	point := len(integer) + max(0, shift)
	integer = strings.TrimLeft(all[:point-1], "0") + all[point-1:point]
	return strings.TrimSuffix(number[:len(number)-len(unsigned)]+integer+"."+all[point:], ".")
}

// parseWhole parses a JSON number whose value is an integer, such as 5, 5.0 or 5e2.
func parseWhole(number string, bits int) (int64, error) {
	return strconv.ParseInt(withoutFraction(number), 10, bits)
}

// withoutFraction spells an integer with digits alone. It returns other numbers unchanged.
func withoutFraction(number string) string {
	if strings.ContainsAny(number, ".eE") {
		integer, fraction, _ := strings.Cut(positional(number, 0), ".")
		if strings.Trim(fraction, "0") == "" {
			number = integer
		}
	}
	return number
}

// decodeDecimal reads a string, or a number without rounding it.
func decodeDecimal(n node, v reflect.Value) error {
	if n.kind() == kindNumber {
		text := positional(n.text, 0)
		if err := n.doc.spend(len(text), 1); err != nil {
			return err
		}
		n = stringNode(text)
	}
	return decodeEnum(n, v)
}

var timeSpelling = regexp.MustCompile(
	`^(.{10})[Tt ](\d\d:\d\d:)(\d\d)(\.\d+)?(?:[Zz]|([+-]\d\d)(?::?(\d\d))?)$`)

// parseTime reads RFC 3339 in either case, with a space for the T, or with an offset such as +0100
// or +01. A time.Time cannot hold a leap second, which becomes the next second.
func parseTime(text string) (t time.Time, err error) {
	if err = t.UnmarshalText([]byte(text)); err == nil {
		return t.UTC(), nil
	}
	m := timeSpelling.FindStringSubmatch(text)
	if m == nil {
		return t, err
	}
	second, zone := strings.Replace(m[3], "60", "59", 1), "Z"
	if m[5] != "" {
		zone = m[5] + ":" + (m[6] + "00")[:2]
	}
	err = t.UnmarshalText([]byte(m[1] + "T" + m[2] + second + m[4] + zone))
	if t = t.UTC(); second == m[3] {
		return t, err
	}
	if t.Hour() != 23 || t.Minute() != 59 {
		return t, problem("not a leap second")
	}
	return t.Add(time.Second), err
}

// parseBase64 reads the standard or the URL alphabet, with or without padding.
func parseBase64(text string) ([]byte, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		return data, nil
	}
	text = standardAlphabet.Replace(text)
	if strings.Contains(text, "=") {
		return base64.StdEncoding.DecodeString(text)
	}
	return base64.RawStdEncoding.Strict().DecodeString(text)
}

var standardAlphabet = strings.NewReplacer("-", "+", "_", "/")
