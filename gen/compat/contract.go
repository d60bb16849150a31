package compat

import (
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/escape"
)

// Contract returns what others rely on, for reviewers: a line for each event, type, consumer and
// field. Every line says what it is about, so that git can merge the lines of two branches.
func Contract(m lock.Model) []string {
	var lines []string
	for _, name := range keys(m.Events, nil) {
		e := m.Events[name]
		about := []string{"on " + e.Topic}
		if e.Key != "" {
			about = append(about, "key "+e.Key)
		}
		if e.Ordering != "" {
			about = append(about, "ordering "+e.Ordering)
		}
		if e.MaxBytes > 0 {
			about = append(about, fmt.Sprintf("max_bytes %d", e.MaxBytes))
		}
		if e.Deprecated != "" {
			about = append(about, "deprecated")
		}
		lines = append(lines, name+": "+list(about))
		lines = append(lines, fieldLines(name, e.Fields)...)
	}
	for _, name := range keys(m.Types, nil) {
		lines = append(lines, typeLines(name, m.Types[name])...)
	}
	for _, name := range keys(m.Consumers, nil) {
		lines = append(lines, name+": handles "+list(handled(m.Consumers[name])))
	}
	for i, line := range lines {
		lines[i] = escape.Line(line)
	}
	return lines
}

func typeLines(name string, t lock.Type) []string {
	var lines []string
	for _, value := range keys(t.Values, nil) {
		lines = append(lines, fmt.Sprintf("%s %q", name, value))
	}
	if t.Open {
		lines = append(lines, name+": open, readers keep other values")
	}
	if t.Union != nil {
		for _, value := range keys(t.Union.Of, nil) {
			lines = append(lines, fmt.Sprintf("%s %s %q: %s", name, t.Union.Tag, value,
				t.Union.Of[value]))
		}
	}
	if form(t) == "a scalar" {
		about := append([]string{t.Type}, limitWords(t.Constraints)...)
		lines = append(lines, name+": "+list(about))
	}
	return append(lines, fieldLines(name, t.Fields)...)
}

func fieldLines(owner string, fields map[string]lock.Field) []string {
	var lines []string
	for _, name := range keys(fields, nil) {
		f := fields[name]
		about := append([]string{f.Type}, limitWords(f.Constraints)...)
		set := attributes(f)
		for _, key := range keys(set, nil) {
			switch {
			case slices.Contains([]string{"type", "json_name", "go_name", "constraints"}, key):
			case key == "deprecated" || set[key] == "true":
				about = append(about, key)
			default:
				about = append(about, key+" "+set[key])
			}
		}
		lines = append(lines, owner+" "+f.JSONName+": "+list(about))
	}
	return lines
}

func limitWords(c *lock.Constraints) []string {
	var words []string
	set := limits(c)
	for _, key := range keys(set, nil) {
		words = append(words, key+" "+set[key])
	}
	return words
}
