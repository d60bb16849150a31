package storage

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// Filter selects events. An event has to match every field that is set.
type Filter struct {
	IDs     []ID
	Type    string // such as order.placed
	Version int32
	Topic   string
	Key     string
	Header  Header
	Error   string // a case-sensitive substring of the last error
	// ErrorParts are case-sensitive substrings that the last error has in this order. None may be
	// empty.
	ErrorParts []string
	// Since (inclusive) and Before (exclusive) bound the time at which an event reached its state,
	// by the database's clock.
	Since, Before time.Time
}

// Header selects the rows that have a header with exactly this value. The zero value selects all.
type Header struct{ Name, Value string }

// Matches reports whether h selects a row with these headers.
func (h Header) Matches(headers map[string]string) bool {
	return h == Header{} || headers[h.Name] == h.Value
}

// Member returns the text that the header has in a stored JSON object, or "" for the zero value.
func (h Header) Member() string {
	if h == (Header{}) {
		return ""
	}
	object, _ := json.Marshal(map[string]string{h.Name: h.Value}) // cannot fail on strings
	return string(object[1 : len(object)-1])
}

// never is later than any time that a table accepts.
var never = time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)

// Times returns Since and Before, replacing a zero Before with a time in the far future.
func (f Filter) Times() (since, before time.Time) {
	if f.Before.IsZero() {
		return f.Since, never
	}
	return f.Since, f.Before
}

// String describes the filter for the audit log. It masks the key and the error, which can be any
// text.
func (f Filter) String() string {
	var words []string
	add := func(name, value string) {
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	ids := make([]string, len(f.IDs))
	for i, id := range f.IDs {
		ids[i] = id.String()
	}
	add("id", strings.Join(ids, ","))
	if f.Version != 0 {
		add("type", f.Type+"@"+strconv.Itoa(int(f.Version)))
	} else {
		add("type", f.Type)
	}
	add("topic", f.Topic)
	if f.Header != (Header{}) {
		add("header", f.Header.Name+"="+f.Header.Value)
	}
	errorText := f.Error + strings.Join(f.ErrorParts, "")
	for _, term := range [][2]string{{"key", f.Key}, {"error", errorText}} {
		if term[1] != "" {
			add(term[0], "[personal data]")
		}
	}
	if !f.Since.IsZero() {
		add("since", f.Since.UTC().Format(time.RFC3339))
	}
	if !f.Before.IsZero() {
		add("before", f.Before.UTC().Format(time.RFC3339))
	}
	return strings.Join(words, " ")
}
