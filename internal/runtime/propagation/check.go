package propagation

import (
	"fmt"
	"maps"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// CheckHeader is the rule for a header of an event or a job. It allows what every broker can carry:
// a name that is a token (RFC 9110, 5.6.2), and a value on one line. Its error omits the value.
func CheckHeader(name, value string) error {
	if strings.HasPrefix(strings.ToLower(name), "ce-") {
		return fmt.Errorf("header %q: names that start with ce- are reserved for CloudEvents", name)
	}
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	}) {
		return fmt.Errorf("header %q: a name consists of letters, digits and !#$%%&'*+-.^_`|~",
			name)
	}
	if !eventstore.Storable(value) || onOneLine(value) != value {
		return fmt.Errorf(
			"header %q: the value must be one line of valid UTF-8 without surrounding spaces", name,
		)
	}
	return nil
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func onOneLine(value string) string { return strings.TrimSpace(lineBreaks.Replace(value)) }

// CheckNew is CheckHeader, but accepts the value that a handler has inherited. Release 0.9 stored
// jobs with any value, and refusing one would fail every run of its handler.
func (h Headers) CheckNew(name, value string) error {
	if h.isInherited(name, value) {
		return nil
	}
	return CheckHeader(name, value)
}

// ForBrokers returns the headers of a new event. It puts each inherited value on one line without
// surrounding spaces, because brokers carry no other form. It does not modify headers.
func (h Headers) ForBrokers(headers map[string]string) map[string]string {
	for name, value := range h.inherited {
		if headers[name] == value && onOneLine(value) != value {
			headers = maps.Clone(headers)
			headers[name] = onOneLine(value)
		}
	}
	return headers
}

func (h Headers) isInherited(name, value string) bool {
	return value != "" && value == h.inherited[name]
}
