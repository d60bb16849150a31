package importer

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/source"
)

// literal returns a value as YAML, or nil if it is not a string, boolean or int64.
func literal(kind, value string) *source.Node {
	if kind == kindString {
		return text(value)
	}
	if _, err := strconv.ParseInt(value, 10, 64); err == nil || kind == kindBoolean {
		return plain(value)
	}
	return nil
}

// enum declares an enum if all alternatives list their strings or integers.
func (c *converter) enum(kind string, group []alternative, origin *node) (typeRef, bool) {
	key := keyOf(group...)
	if c.declared[key] != nil && group[0].values != nil {
		return c.declare(key, naming{}, origin, nil), true
	}
	var values []*source.Node
	seen := map[string]bool{}
	for _, a := range group {
		if a.values == nil || kind == kindBoolean || !c.spend(origin, 20*len(a.values)) {
			return typeRef{}, false
		}
		for _, v := range a.values {
			item := literal(kind, v)
			if item == nil {
				return typeRef{}, false
			}
			if !seen[v] {
				seen[v], values = true, append(values, item)
			}
		}
	}
	return c.declare(key, namingOf(origin), origin, func(d *declaration) {
		d.setEnum(values, constantName)
		d.open = c.External
	}), true
}

// setEnum makes d an enum, with a function that suggests the names of its constants.
func (d *declaration) setEnum(values []*source.Node, suggest func(string, names) string) {
	items, taken := list(), newNames()
	for _, v := range values {
		name := taken.claim(suggest(v.Text, taken))
		d.suffixes, items.Items = append(d.suffixes, name), append(items.Items, enumItem(name, v))
	}
	d.keys = []source.Pair{pair("enum", items)}
}

// constantName returns a value's default name if it is free, and otherwise one that can be set.
func constantName(value string, taken names) string {
	if name := catalogue.ConstantName(value); name != "" && !taken.used[name] {
		return name
	}
	return exported(cmp.Or(spellSign(value), "none"))
}

func enumItem(name string, value *source.Node) *source.Node {
	if name == catalogue.ConstantName(value.Text) {
		return value
	}
	return mapping(pair(name, value))
}

// scalar returns the built-in type for strings, numbers or booleans.
func (c *converter) scalar(kind string, group []alternative) typeRef {
	a := group[0]
	if len(group) > 1 {
		a.parts = nil
	}
	switch {
	case kind == kindBoolean:
		return typeRef{text: "bool"}
	case kind == kindString:
		return c.stringType(a)
	case !slices.ContainsFunc(group, func(a alternative) bool { return a.kind == kindNumber }):
	case !integerFormat.MatchString(a.format()):
		return c.floatType(a)
	default:
		c.assumed(a.origin, "a number of format %s is assumed to be an integer", a.format())
	}
	t := c.integerType(a)
	if c.External && t.text != rawJSON.text {
		t.encode = "string" // It reads both forms, and Protobuf's JSON has integers in quotes.
	}
	return t
}

var integerFormat = regexp.MustCompile(`^u?int(8|16|32|64)$`)

// format returns the format or content encoding of an alternative, or "".
func (a alternative) format() (format string) {
	for _, p := range a.parts {
		format = cmp.Or(format, p.str("format"), p.str("contentEncoding"))
	}
	return format
}

// sizes converts a pair of keywords such as minItems and maxItems, unless alternatives are merged.
func (c *converter) sizes(group []alternative, keyword, key string) (limits []source.Pair) {
	if len(group) > 1 {
		return nil
	}
	low, high := 0.0, float64(math.MaxInt32)
	for _, p := range group[0].parts {
		if n, err := strconv.ParseFloat(p.str("min"+keyword), 64); err == nil {
			low = max(low, n)
		}
		if n, err := strconv.ParseFloat(p.str("max"+keyword), 64); err == nil {
			high = min(high, n)
		}
	}
	if high < max(low, 1) {
		c.dropped(group[0], "min"+keyword, "max"+keyword)
		return nil
	}
	if low > 0 {
		limits = append(limits, pair("min_"+key, plain(strconv.Itoa(int(low)))))
	}
	if high < math.MaxInt32 {
		limits = append(limits, pair("max_"+key, plain(strconv.Itoa(int(high)))))
	}
	return limits
}
