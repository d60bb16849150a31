package importer

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// formatTypes maps formats and content encodings to built-in types.
var formatTypes = map[string]string{
	"date-time": "timestamp", "date": "date", "uuid": "uuid", "byte": "bytes", "base64": "bytes",
}

func (c *converter) stringType(a alternative) typeRef {
	limits := mapping(c.sizes([]alternative{a}, "Length", "length")...)
	for _, p := range a.parts {
		if k := p.get("pattern"); k != nil && c.spend(k, len(k.text)) {
			if _, known := c.patterns[k]; !known {
				c.patterns[k] = toRE2(k.text)
			}
			pattern, first := c.patterns[k], limits.Get("pattern")
			if pattern == "" || first != nil && first.Value.Text != pattern {
				c.unchecked(k)
			} else {
				set(limits, "pattern", text(pattern))
			}
		}
	}
	switch format := a.format(); {
	case c.PlainStrings:
	case formatTypes[format] != "" && c.suits(formatTypes[format], limits):
		c.dropped(a, "pattern", "minLength", "maxLength")
		return typeRef{text: formatTypes[format]}
	case formatTypes[format] != "":
		c.report(diag.SchemaUnchecked, a.origin.pos(), "the %s stays a string, because its "+
			"pattern or length differs from the JSON of a %s", format, formatTypes[format])
	case slices.Contains(catalogue.Formats, format) && !c.External: // Other validators are laxer.
		set(limits, "format", text(format))
	}
	return typeRef{text: "string", limits: limits.Pairs}
}

// spellings has sets of values as writers spell them. A pattern must accept one value of each set;
// it may require a version of UUID, for example.
var spellings = map[string][][]string{
	"timestamp": {{"2026-11-30T12:30:45Z"}, {"2026-11-30T12:30:45.123456789Z"}},
	"date":      {{"2026-11-30"}},
	"bytes":     {{"+/9z"}, {"aQ=="}},
	"uuid": {{
		"0b7e7a52-3c1d-1c57-9d53-0d2f6a1c9e01", "0b7e7a52-3c1d-4c57-9d53-0d2f6a1c9e01",
		"0b7e7a52-3c1d-5c57-9d53-0d2f6a1c9e01", "0b7e7a52-3c1d-6c57-9d53-0d2f6a1c9e01",
		"0b7e7a52-3c1d-7c57-9d53-0d2f6a1c9e01",
	}},
}

// suits reports whether a built-in type can replace a string with constraints.
func (c *converter) suits(scalar string, limits *source.Node) bool {
	low, high, pattern := 0, math.MaxInt, ""
	for _, p := range limits.Pairs {
		switch n, _ := strconv.Atoi(p.Value.Text); p.Key.Text {
		case "min_length":
			low = n
		case "max_length":
			high = n
		default:
			pattern = p.Value.Text
		}
	}
	matches := regexp.MustCompile(pattern).MatchString // toRE2 has checked it.
	const zoneless = "2026-11-30T12:30:45"
	if scalar == "timestamp" && matches(zoneless) && !matches(zoneless+"?") {
		return false // Readers would reject what the pattern expressly allows.
	}
	accepts := func(v string) bool { return low <= len(v) && len(v) <= high && matches(v) }
	return c.External || (scalar != "bytes" || high == math.MaxInt) &&
		!slices.ContainsFunc(spellings[scalar], func(set []string) bool {
			return !slices.ContainsFunc(set, accepts)
		})
}

var regexpEscape = regexp.MustCompile(`\\(u[[:xdigit:]]{4}|.)`)

var classOrEscape = regexp.MustCompile(`(?s)\[(\\.|[^\\\]])*\]|\\.`)

// widenSpaces makes \s match Unicode spaces and U+FEFF, as in ECMAScript, in a syntax that both
// languages share. It returns "" if the pattern has a class that RE2 would read differently.
func widenSpaces(pattern string) string {
	const spaces = `\s\v\p{Z}\p{Cf}`
	differs := false
	pattern = classOrEscape.ReplaceAllStringFunc(pattern, func(s string) string {
		isNegated := strings.HasPrefix(s, "[^")
		switch {
		case s == "[]", s == "[^]", isNegated && strings.Contains(s, `\S`):
			differs = true
		case s == `\s`:
			return "[" + spaces + "]"
		case !isNegated && s != `[\s\S]`:
			return strings.NewReplacer(`\\`, `\\`, `\s`, spaces).Replace(s)
		}
		return s
	})
	if differs {
		return ""
	}
	return pattern
}

// toRE2 converts an ECMAScript pattern, or returns "".
func toRE2(pattern string) string {
	hasSurrogates := false
	pattern = regexpEscape.ReplaceAllStringFunc(widenSpaces(pattern), func(escape string) string {
		if len(escape) != len(`\u0000`) {
			return escape
		}
		digits := strings.ToUpper(escape[2:])
		hasSurrogates = hasSurrogates || digits >= "D800" && digits <= "DFFF"
		return `\x{` + digits + "}"
	})
	_, err := regexp.Compile(pattern)
	if err != nil || hasSurrogates || strings.TrimSpace(pattern) == "" {
		return ""
	}
	return pattern
}
