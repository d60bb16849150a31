package compat

import (
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

// valueSet describes the JSON values of a scalar or an enum. Readers accept exactly these values,
// and writers send no others.
type valueSet struct {
	kind   string            // string, number or boolean
	format string            // a string's format, such as uuid; integer for whole numbers; or ""
	limits map[string]string // by their keys in the catalogue
	values []string          // those of a closed enum, or nil
}

// scalars has the values of each built-in type that has one JSON type, by name.
var scalars = func() map[string]valueSet {
	sets := map[string]valueSet{}
	for _, t := range scalar.All {
		if t.JSON != "" {
			sets[t.Name] = scalarValues(t)
		}
	}
	return sets
}()

// scalarValues returns the values of a built-in type. The set has the limits that the type implies,
// so that a constraint which repeats one of them does not count as a change.
func scalarValues(t scalar.Type) valueSet {
	set := valueSet{kind: t.JSON}
	switch {
	case t.IsInteger():
		least, greatest := t.Range()
		set.format = "integer"
		set.limits = integers(strconv.FormatInt(least, 10), strconv.FormatUint(greatest, 10))
	case t.JSON == "string" && t.Name != "string":
		set.format = t.Name
	}
	if t.Longest > 0 {
		set.limits = lengths(strconv.Itoa(t.Shortest), strconv.Itoa(t.Longest))
	}
	return set
}

func integers(least, most string) map[string]string {
	return map[string]string{"min": least, "max": most, "multiple_of": "1"}
}

func lengths(least, most string) map[string]string {
	return map[string]string{"min_length": least, "max_length": most}
}

// valuesOf returns the JSON values of a type, narrowed by the field's own limits. It reports false
// for a type that is neither a scalar nor an enum.
func valuesOf(m lock.Model, s shape) (valueSet, bool) {
	t, isNamed := m.Types[s.name]
	name := s.name
	if isNamed {
		name = t.Type
	}
	if isNamed && len(t.Values) > 0 {
		if s.constant != nil {
			t.Open, t.Values = false, map[string]string{*s.constant: ""}
		}
		return enumValues(t), true
	}
	set, ok := scalars[name]
	if !ok {
		return set, false
	}
	strictest := limitsOf(m, s)
	for name, limit := range set.limits {
		if tightened(name, strictest[name], limit) {
			strictest[name] = limit
		}
	}
	set.limits = strictest
	switch {
	case s.constant != nil:
		set.values, set.limits = []string{*s.constant}, limitsAt(*s.constant, set.kind)
	case set.format == "bytes":
		set.limits = inBase64(strictest)
	}
	switch s.encode {
	case "":
	case "string":
		set.kind = "string"
	case "zoneless":
		set = valueSet{kind: "string", format: s.encode, limits: lengths("19", "29")}
	default: // A Unix time. Each unit is a format, since readers would misread another unit.
		set = valueSet{kind: "number", format: s.encode}
	}
	return set, true
}

// limitsAt returns the tightest limits that a constant value satisfies.
func limitsAt(value, kind string) map[string]string {
	switch kind {
	case "number":
		return map[string]string{"min": value, "max": value, "multiple_of": value}
	case "string":
		length := strconv.Itoa(utf8.RuneCountInString(value))
		return lengths(length, length)
	default:
		return nil
	}
}

// inBase64 converts limits on the length of bytes to limits on the length of their base64 text,
// which has four characters for every three bytes, rounded up.
func inBase64(limits map[string]string) map[string]string {
	texts := map[string]string{}
	for name, limit := range limits {
		n, _ := strconv.Atoi(limit)
		texts[name] = strconv.Itoa((n + 2) / 3 * 4)
		texts[name+" in bytes"] = limit
	}
	return texts
}

// enumValues returns the values that an enum can have. An open enum accepts any value except the
// empty string.
func enumValues(t lock.Type) valueSet {
	switch {
	case t.Open && t.Type != "":
		return scalars[t.Type]
	case t.Open && t.Values[""] != "":
		return scalars["string"]
	case t.Open:
		return valueSet{kind: "string", limits: map[string]string{"min_length": "1"}}
	}
	values := keys(t.Values, nil)
	length := func(s string) string { return strconv.Itoa(utf8.RuneCountInString(s)) }
	if t.Type != "" {
		length = func(s string) string { return s }
	}
	least, most := length(values[0]), length(values[0])
	for _, value := range values {
		if n := length(value); tightened("max", least, n) {
			least = n
		} else if tightened("min", most, n) {
			most = n
		}
	}
	if t.Type != "" {
		return valueSet{kind: "number", format: "integer", limits: integers(least, most),
			values: values}
	}
	return valueSet{kind: "string", limits: lengths(least, most), values: values}
}

// takes reports whether the reader's set contains every value in the writer's set.
func (reader valueSet) takes(writer valueSet) bool {
	isPart := reader.format == "" || reader.format == writer.format ||
		reader.format == "decimal" && writer.format == "integer"
	if reader.kind != writer.kind || !isPart {
		return false
	}
	for name, limit := range reader.limits {
		if limit != writer.limits[name] && tightened(name, writer.limits[name], limit) {
			return false
		}
	}
	return reader.values == nil || writer.values != nil && !slices.ContainsFunc(writer.values,
		func(value string) bool { return !slices.Contains(reader.values, value) })
}

// tightened reports whether the new limit refuses a value that the old one let through. "" is no
// limit. Any new pattern or format is assumed to refuse something.
func tightened(name, old, next string) bool {
	if old == "" || next == "" {
		return next != ""
	}
	a, okA := new(big.Rat).SetString(old)
	b, okB := new(big.Rat).SetString(next)
	switch {
	case !okA || !okB || name == "pattern":
		return len(without(strings.Split(next, conjunction), strings.Split(old, conjunction))) > 0
	case strings.HasPrefix(name, "min"):
		return b.Cmp(a) > 0
	case strings.HasPrefix(name, "max"):
		return b.Cmp(a) < 0
	case b.Sign() == 0: // the constant 0
		return a.Sign() != 0
	default: // multiple_of
		return !a.Quo(a, b).IsInt()
	}
}
