// Package exporter describes a catalogue's events in JSON Schema, AsyncAPI and Markdown.
package exporter

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/output"
)

type object = map[string]any

// Render returns a document in one of catalogue.ExportFormats. c is the result of parsing text.
func Render(format string, c *catalogue.Catalogue, text *catalogue.Text) ([]byte, error) {
	switch format {
	case "jsonschema":
		return encode(jsonSchema(c, text))
	case "asyncapi":
		return encode(asyncAPI(c, text))
	case "markdown":
		return markdown(c), nil
	}
	return nil, fmt.Errorf("unknown format %q", format)
}

// ordered is a JSON object that keeps the order of its members.
type ordered []member

type member struct {
	name  string
	value any
}

// marker is the first member of a generated document.
var marker = member{"x-generated", output.Marker}

// quoted is a string that consists of a prefix and the JSON of a value.
type quoted struct {
	prefix string
	value  any
}

// encode returns a document as indented JSON.
func encode(document ordered) ([]byte, error) {
	w := newWriter()
	w.value(document)
	if w.err != nil {
		return nil, w.err
	}
	var out bytes.Buffer
	err := json.Indent(&out, w.Bytes(), "", "  ")
	return append(out.Bytes(), '\n'), err
}

// writer writes JSON in one pass. A MarshalJSON method's output would be scanned at every level.
type writer struct {
	bytes.Buffer
	scalars *json.Encoder
	err     error
}

func newWriter() *writer {
	w := new(writer)
	w.scalars = json.NewEncoder(escape.JSON(&w.Buffer))
	return w
}

func (w *writer) value(v any) {
	switch v := v.(type) {
	case ordered:
		w.writeAll("{}", v)
	case member:
		w.value(v.name)
		w.WriteByte(':')
		w.value(v.value)
	case object:
		members := make(ordered, 0, len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			members = append(members, member{name, v[name]})
		}
		w.value(members)
	case quoted:
		inner := newWriter()
		inner.value(v.value)
		w.err = cmp.Or(w.err, inner.err)
		w.value(v.prefix + strings.ReplaceAll(inner.String(), "\n", "")) // Encode adds them.
	case []object:
		w.writeAll("[]", v)
	case []any:
		w.writeAll("[]", v)
	default:
		if err := w.scalars.Encode(v); err != nil {
			w.err = err
		}
	}
}

func (w *writer) writeAll[T any](brackets string, items []T) {
	w.WriteByte(brackets[0])
	for i, item := range items {
		if i > 0 {
			w.WriteByte(',')
		}
		w.value(item)
	}
	w.WriteByte(brackets[1])
}
