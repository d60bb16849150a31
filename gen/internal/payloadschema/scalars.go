package payloadschema

import (
	"encoding/base64"
	"maps"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

const decimalPattern = `^-?(0|[1-9][0-9]*)(\.[0-9]+)?`

// scalars has the schemas of the types other than integers.
var scalars = map[catalogue.Scalar]object{
	catalogue.Bool:      {"type": "boolean"},
	catalogue.String:    {"type": "string"},
	catalogue.Float64:   {"type": "number", "format": "double"},
	catalogue.Decimal:   {"type": "string", "pattern": decimalPattern + "$", "maxLength": 1000},
	catalogue.UUID:      {"type": "string", "format": "uuid"},
	catalogue.Timestamp: {"type": "string", "format": "date-time"},
	catalogue.Date:      {"type": "string", "format": "date"},
	// The format "duration" has years and months, and lacks signs and fractions.
	catalogue.Duration: {
		"type":    "string",
		"pattern": `^[+-]?P([0-9]+D)?(T([0-9]+H)?([0-9]+M)?([0-9]+(\.[0-9]{1,9})?S)?)?$`,
	},
	catalogue.Bytes: {"type": "string", "contentEncoding": "base64"},
	catalogue.JSON:  {},
	catalogue.Never: {"not": object{}},
}

// spellings has the keywords that differ with Builder.Spellings.
var spellings = map[catalogue.Scalar]object{
	catalogue.Decimal:  {"type": []string{"string", "number"}, "format": "decimal"},
	catalogue.Duration: {"format": "signed-duration", "not": object{"pattern": "[PT]$"}},
	catalogue.Bytes: {
		"pattern": `^([\w+/-]{4})*([\w+/-]{2}[\w+/=-]=|` +
			`[\w+/-][AQgw]|[\w+/-]{2}[AEIMQUYcgkosw048])?$`,
		"format": "byte",
	},
}

const zonelessPattern = `^[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])[Tt ]` +
	`([01][0-9]|2[0-3])(:[0-5][0-9]){2}(\.[0-9]+)?$`

var perSecond = map[string]float64{
	"unix_seconds": 1, "unix_millis": 1e3, "unix_micros": 1e6, "unix_nanos": 1e9,
}

// Scalar returns a new schema for a built-in type.
func (b *Builder) Scalar(s catalogue.Scalar) object {
	if t := scalar.Named(s); t.IsInteger() {
		return b.integer(t)
	}

	o := maps.Clone(scalars[s])
	if b.Spellings {
		maps.Copy(o, spellings[s])
	}
	return o
}

// integer returns the schema of an integer type. Without Spellings, it leaves the large limits of a
// 64-bit type to the format.
func (b *Builder) integer(t scalar.Type) object {
	o := object{"type": "integer", "format": t.Name}
	least, greatest := t.Range()
	hasLimits := t.Bits < 64 || b.Spellings
	if hasLimits || t.Unsigned {
		o["minimum"] = least
	}
	if hasLimits {
		o["maximum"] = greatest
	}
	return o
}

// encoded returns the schema of an integer or timestamp in a field with the key encode.
func (b *Builder) encoded(r catalogue.Ref, encode string) object {
	const year0, year10000 = -62167219200, 253402300800
	integer := `^-?(0|[1-9][0-9]*)$`
	if scalar.Named(r.Base()).Unsigned {
		integer = `^(0|[1-9][0-9]*)$`
	}
	switch {
	case encode == "zoneless":
		return object{"type": "string", "pattern": zonelessPattern}
	case encode != "string":
		return object{
			"type": "number", "format": encode, "minimum": year0 * perSecond[encode],
			"exclusiveMaximum": year10000 * perSecond[encode],
		}
	case !b.Spellings:
		return object{"type": "string", "pattern": integer}
	}
	return object{"anyOf": []object{{"type": "string", "pattern": integer}, b.ref(r, "")}}
}

// boundBytes limits the decoded size of base64, whose length depends on its padding.
func boundBytes(o object, keyword string, n int) {
	length := base64.RawStdEncoding.EncodedLen(n)
	all, _ := o["allOf"].([]object)
	bound := object{"anyOf": []object{
		{"pattern": "^[^=]*$", keyword: length},
		{"pattern": "[^=]=$", keyword: length + 1},
		{"pattern": "==$", keyword: length + 2},
	}}
	if keyword == "minLength" { // first, so that the output is deterministic
		o["allOf"] = append([]object{bound}, all...)
	} else {
		o["allOf"] = append(all, bound)
	}
}

func (b *Builder) constrain(o object, r catalogue.Ref, c catalogue.Constraints) object {
	items := "Items"
	if r.Kind == catalogue.KindMap {
		items = "Properties"
	}
	for keyword, n := range map[string]*int{
		"minLength": c.MinLength, "maxLength": c.MaxLength,
		"min" + items: c.MinItems, "max" + items: c.MaxItems,
	} {
		switch {
		case n == nil:
		case r.Base() != catalogue.Bytes:
			o[keyword] = *n
		case b.Spellings:
			boundBytes(o, keyword, *n)
		default:
			o[keyword] = base64.StdEncoding.EncodedLen(*n)
		}
	}
	for keyword, n := range map[string]*string{
		"minimum": c.Min, "maximum": c.Max, "multipleOf": c.MultipleOf,
	} {
		if n != nil {
			o[keyword] = literal(r.Base(), *n)
		}
	}
	for keyword, text := range map[string]string{"pattern": c.Pattern, "format": c.Format} {
		if text != "" {
			o[keyword] = text
		}
	}
	return o
}

// Literal returns the JSON value of a constant, default or example of type r.
func Literal(r catalogue.Ref, text string) any {
	if r.Named != nil && r.Named.Enum != nil {
		return literal(enumBase(r.Named.Enum), text)
	}
	return literal(r.Base(), text)
}

func enumBase(e *catalogue.Enum) catalogue.Scalar {
	if e.Integer {
		return catalogue.Int64
	}
	return catalogue.String
}

// literal converts a value that the catalogue has checked.
func literal(s catalogue.Scalar, text string) (v any) {
	switch t := scalar.Named(s); {
	case s == catalogue.Bool:
		v = text == "true"
	case t.Unsigned:
		v, _ = strconv.ParseUint(text, 10, 64)
	case t.IsInteger():
		v, _ = strconv.ParseInt(text, 10, 64)
	case t.IsNumber():
		v, _ = strconv.ParseFloat(text, 64)
	default:
		v = text
	}
	return v
}

// Describe adds a description and a deprecation mark to o, and returns it.
func Describe(o object, doc, deprecated string) object {
	if doc != "" {
		o["description"] = doc
	}
	if deprecated != "" {
		o["deprecated"] = true
	}
	return o
}
