package compat

import (
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Contract returns the catalogue's contract for review, with a line for each declaration
// and field. Each line is self-contained, so git can merge branches.
func Contract(m lock.Model) []string {
	var lines []string
	for _, name := range m.Propagate {
		lines = append(lines, "propagate: "+name)
	}
	if m.Scope != "" {
		lines = append(lines, "scope: "+describeScope(m))
	}
	for _, name := range keys(m.Events, nil) {
		e := m.Events[name]
		about := []string{"on " + e.Topic}
		if e.External != nil {
			about = append(about, "external")
		}
		if e.WireType != "" {
			about = append(about, fmt.Sprintf("wire type %q", e.WireType))
		}
		if e.Envelope != "" {
			about = append(about, "envelope "+e.Envelope)
		}
		if e.Codec != "" {
			about = append(about, "codec "+e.Codec)
		}
		if e.Framing != "" {
			about = append(about, "framing "+e.Framing)
		}
		if e.Key != "" {
			about = append(about, "key "+e.Key)
		}
		if e.SharedKey {
			about = append(about, "shared_key")
		}
		if e.Ordering != "" && e.Ordering != catalogue.OrderingStrict {
			about = append(about, "ordering "+e.Ordering)
		}
		if e.MaxBytes > 0 {
			about = append(about, fmt.Sprintf("max_bytes %d", e.MaxBytes))
		}
		if e.Deprecated != "" {
			about = append(about, "deprecated")
		}
		lines = append(lines, name+": "+list(about))
		if e.Reconcile != "" {
			lines = append(lines, name+": reconciled with "+e.Reconcile)
		}
		lines = append(lines, fieldLines(name, e.Fields)...)
	}
	lines = append(lines, workLines(m)...)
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

// workLines returns the lines of jobs and endpoints.
func workLines(m lock.Model) (lines []string) {
	add := func(name, key, value string) {
		if value != "" {
			lines = append(lines, name+": "+key+" "+value)
		}
	}
	for _, name := range keys(m.Jobs, nil) {
		j := m.Jobs[name]
		add(name, "queue", j.Queue)
		add(name, "key", j.Key)
		if j.SharedKey {
			lines = append(lines, name+": shared_key")
		}
		add(name, "unique", uniqueness(j))
		add(name, "schedule", j.Schedule)
		add(name, "deprecated:", j.Deprecated)
	}
	for _, name := range keys(m.Endpoints, nil) {
		e := m.Endpoints[name]
		if e.Route != "" {
			add(name, e.Route+", status", number(e.Status))
		}
		add(name, "key", fmt.Sprintf("%s, scope %s, ttl %s", e.Key, e.Scope, plain(e.TTL)))
		add(name, "max_request_bytes", number(e.MaxRequestBytes))
		add(name, "ignore", list(e.Ignore))
		add(name, "headers", list(e.Headers))
		add(name, "finish", e.Finish)
		add(name, "deprecated:", e.Deprecated)
		for _, x := range keys(e.Errors, nil) {
			add(name, "error "+x, errorText(e.Errors[x]))
		}
	}
	all := bodies(m)
	for _, name := range keys(all, nil) {
		lines = append(lines, fieldLines(name, all[name].fields)...)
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
