package logs

import (
	"regexp"
	"strings"
)

// variable matches quoted values, addresses, UUIDs and words with a digit. Text in double quotes
// is usually the name of a table or constraint.
var variable = regexp.MustCompile(`\B'[^']*'|[\w.+-]+@[\w.-]+|[\w-]*\d[\w.-]*`)

// Pattern returns the start of an error's text without the parts that usually differ between
// occurrences. The result may still contain personal data.
func Pattern(text string) string {
	return variable.ReplaceAllString(strings.ToValidUTF8(text[:min(len(text), 500)], ""), "…")
}

// ContainsInOrder reports whether text contains each of parts after the previous one.
func ContainsInOrder(text string, parts []string) bool {
	for _, part := range parts {
		_, rest, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = rest
	}
	return true
}

var traceparent = regexp.MustCompile(`^[0-9a-f]{2}-([0-9a-f]{32})-`)

// TraceID returns the trace id in a W3C traceparent, or "".
func TraceID(header string) string {
	if match := traceparent.FindStringSubmatch(header); match != nil {
		return match[1]
	}
	return ""
}

// Origin returns the attributes "key" and "trace_id", omitting empty ones.
func Origin(key, traceparent string) (attrs []any) {
	if key != "" {
		attrs = append(attrs, "key", key)
	}
	if id := TraceID(traceparent); id != "" {
		attrs = append(attrs, "trace_id", id)
	}
	return attrs
}
