package convert

import (
	"encoding/base64"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// output collects JSON, up to a size and a depth.
//
// A value that no catalogue type has, such as NaN, is written in another JSON type. The message is
// then refused only if its event declares that field.
type output struct {
	json         []byte
	limit, depth int
}

// CheckSize returns an error if a body is too large to decode.
func CheckSize(body []byte) error {
	if len(body) > maxBytes {
		return errTooLarge
	}
	return nil
}

func newOutput(body []byte) (output, error) {
	if err := CheckSize(body); err != nil {
		return output{}, err
	}
	return output{
		json:  make([]byte, 0, min(4*len(body)+64, 64<<10)),
		limit: min(1<<20+256*len(body), maxBytes),
	}, nil
}

// reserve returns an error if n more bytes would exceed the limit.
func (o *output) reserve(n int) error {
	if len(o.json)+n > o.limit {
		return errExpansion
	}
	return nil
}

func (o *output) raw(text string) { o.json = append(o.json, text...) }

func (o *output) open(bracket string) error {
	if o.depth++; o.depth > maxDepth {
		return errDepth
	}
	o.raw(bracket)
	return nil
}

func (o *output) close(bracket string) error {
	o.depth--
	o.raw(bracket)
	return o.reserve(0)
}

// next starts an element or a member.
func (o *output) next() error {
	if last := o.json[len(o.json)-1]; last != '{' && last != '[' {
		o.raw(",")
	}
	return o.reserve(0)
}

// member starts a member whose name needs no escapes.
func (o *output) member(name string) error {
	err := o.next()
	o.name(name)
	o.raw(":")
	return err
}

// name writes a string that needs no escapes.
func (o *output) name(s string) { o.json = append(append(append(o.json, '"'), s...), '"') }

func (o *output) signed(n int64)    { o.json = strconv.AppendInt(o.json, n, 10) }
func (o *output) unsigned(n uint64) { o.json = strconv.AppendUint(o.json, n, 10) }
func (o *output) boolean(b bool)    { o.json = strconv.AppendBool(o.json, b) }

func (o *output) float(x float64, bits int) {
	switch size := math.Abs(x); {
	case math.IsNaN(x) || math.IsInf(x, 0):
		o.name(strconv.FormatFloat(x, 'g', -1, 64))
	case size != 0 && (size < 1e-6 || size >= 1e21):
		o.json = strconv.AppendFloat(o.json, x, 'e', -1, bits)
	default:
		o.json = strconv.AppendFloat(o.json, x, 'f', -1, bits)
	}
}

func (o *output) text(s []byte) error {
	if !utf8.Valid(s) {
		return errors.New("not valid UTF-8")
	}
	const hex = "0123456789abcdef"
	o.raw(`"`)
	for _, c := range s {
		switch {
		case len(o.json) > o.limit:
			return errExpansion
		case c < ' ':
			o.json = append(o.json, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		case c == '"' || c == '\\':
			o.json = append(o.json, '\\', c)
		default:
			o.json = append(o.json, c)
		}
	}
	o.raw(`"`)
	return nil
}

func (o *output) bytes(data []byte) error {
	if err := o.reserve(base64.StdEncoding.EncodedLen(len(data))); err != nil {
		return err
	}
	o.json = append(base64.StdEncoding.AppendEncode(append(o.json, '"'), data), '"')
	return nil
}

// time writes t if it is in the years 0 to 9999, and reports whether it is.
func (o *output) time(t time.Time, layout string) bool {
	const first, last = -62167219200, 253402300799
	if t.Unix() < first || t.Unix() > last {
		return false
	}
	o.json = append(t.UTC().AppendFormat(append(o.json, '"'), layout), '"')
	return true
}

const maxDigits = 1000 // as for payload.Decimal

// decimal writes a two's complement integer, divided by 10^scale.
func (o *output) decimal(data []byte, scale int) error {
	if len(data) > maxDigits/2 || scale > maxDigits || scale < -maxDigits {
		return errors.New("a decimal with more than 1,000 digits")
	}
	n, sign := new(big.Int).SetBytes(data), ""
	if len(data) > 0 && data[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))), n)
		sign = "-"
	}
	o.name(sign + withPoint(n.String(), scale))
	return nil
}

// withPoint divides an integer by 10^scale. The integer has no sign and no leading zeros.
func withPoint(digits string, scale int) string {
	switch {
	case scale > 0:
		digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
		return digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
	case digits == "0":
		return digits
	}
	return digits + strings.Repeat("0", -scale)
}

// wholeDecimal writes a two's complement integer as a JSON number.
func (o *output) wholeDecimal(data []byte) error {
	start := len(o.json)
	if err := o.decimal(data, 0); err != nil {
		return err
	}
	o.json = append(o.json[:start], o.json[start+1:len(o.json)-1]...) // without the quotes
	return nil
}
