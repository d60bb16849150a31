package outboxtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Ignoring wraps e so that RequireEnqueued and RequirePublished ignore the given fields, such as a
// generated time or id. Use the fields' JSON names. The ignored fields of e need no value.
func Ignoring(e outbox.Event, fields ...string) outbox.Event { return ignoring{e, fields} }

type ignoring struct {
	outbox.Event
	fields []string
}

// message returns a message with the event's type and the fields that are compared. It copies those
// fields to a new struct, because the event's own type would validate the ignored fields too.
func (i ignoring) message(t testing.TB) outbox.Message {
	t.Helper()
	event := reflect.Indirect(reflect.ValueOf(i.Event))
	var kept []reflect.StructField
	for n := range event.NumField() {
		f := event.Type().Field(n)
		if _, isConstant := f.Tag.Lookup("const"); isConstant {
			f.Name = "Constant_" + strconv.Itoa(n) // Generated code leaves the name blank.
		} else if !f.IsExported() {
			continue
		}
		f = reflect.StructField{Name: f.Name, Type: f.Type, Tag: f.Tag}
		names := payload.Names(reflect.New(reflect.StructOf([]reflect.StructField{f})).Interface())
		if len(names) == 0 || !slices.Contains(i.fields, names[0]) {
			kept = append(kept, f)
		}
	}
	compared := reflect.New(reflect.StructOf(kept)).Elem()
	for n, f := range kept {
		if value := event.FieldByName(f.Name); value.IsValid() {
			compared.Field(n).Set(value)
		}
	}
	data, err := payload.Marshal(compared.Interface())
	if err != nil {
		t.Fatalf("outboxtest: invalid event: %s: %v", i.EventType(), err)
	}
	eventType := i.EventType()
	return outbox.Message{Type: eventType.Name, Version: int32(eventType.Version), Payload: data}
}

// expectation is what a test expects of a list of messages.
type expectation struct {
	types   map[string]bool // the messages that are compared, by their type; all if it is empty
	ignored map[string][]string
	want    []outbox.Message
}

// expect returns the expectation of exactly the given events among those of their types. Without
// events, it expects no event of any type. It ends the test if an event is invalid, or lacks a
// field that is to be ignored.
func expect(t testing.TB, events []outbox.Event) expectation {
	t.Helper()
	e := expectation{types: typesOf(events), ignored: map[string][]string{}}
	for _, event := range events {
		if i, ok := event.(ignoring); ok {
			event = i.Event
			name := event.EventType().String()
			for _, field := range i.fields {
				if !hasField(event, field) {
					t.Fatalf("outboxtest: %s has no field %q to ignore", name, field)
				}
			}
			e.ignored[name] = append(e.ignored[name], i.fields...)
			e.want = append(e.want, i.message(t))
			continue
		}
		e.want = append(e.want, *Message(t, event))
	}
	return e
}

func typesOf(events []outbox.Event) map[string]bool {
	types := map[string]bool{}
	for _, e := range events {
		types[e.EventType().String()] = true
	}
	return types
}

// hasField reports whether the payload has a field, which may be absent if it is optional.
func hasField(e outbox.Event, name string) bool {
	return slices.Contains(payload.Names(e), name)
}

// split returns the messages of the types that are compared, and the names of the other types.
func (e expectation) split(messages []outbox.Message) (relevant []outbox.Message, others []string) {
	for _, m := range messages {
		if name := m.TypeName(); len(e.types) == 0 || e.types[name] {
			relevant = append(relevant, m)
		} else if !slices.Contains(others, name) {
			others = append(others, name)
		}
	}
	return relevant, others
}

// arrange returns the messages in the order of those that are wanted, and the others after them.
func (e expectation) arrange(got []outbox.Message) []outbox.Message {
	var arranged []outbox.Message
	for _, want := range e.want {
		at := slices.IndexFunc(got, func(m outbox.Message) bool {
			return slices.Equal(e.lines(&m), e.lines(&want))
		})
		if at >= 0 {
			arranged = append(arranged, got[at])
			got = slices.Delete(got, at, at+1)
		}
	}
	return append(arranged, got...)
}

// compare ends the test unless the messages are those that are wanted. Others are the types of
// further ones, which may explain what is missing.
func (e expectation) compare(
	t testing.TB, where string, got []outbox.Message, others []string,
) {
	t.Helper()
	want, found := e.text(e.want), e.text(got)
	if slices.Equal(want, found) {
		return
	}
	lines := difference(want, found)
	if len(others) > 0 {
		lines = append(lines, "of other types: "+strings.Join(others, ", "))
	}
	t.Fatalf("%s events differ (-want +got):\n%s", where, strings.Join(lines, "\n"))
}

// text returns what a person reads of messages.
func (e expectation) text(messages []outbox.Message) (lines []string) {
	for _, m := range messages {
		lines = append(lines, e.lines(&m)...)
	}
	return lines
}

// lines returns the type and the payload of a message, with its fields in alphabetical order.
func (e expectation) lines(m *outbox.Message) []string {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(m.Payload))
	decoder.UseNumber()
	if err := decoder.Decode(&fields); err != nil {
		return []string{m.TypeName() + " " + string(m.Payload)}
	}
	for _, name := range e.ignored[m.TypeName()] {
		delete(fields, name)
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	_ = encoder.Encode(fields) // it was decoded just now
	return strings.Split(m.TypeName()+" "+strings.TrimSpace(text.String()), "\n")
}

// difference returns the hunks of a unified diff. Each hunk's heading names the event in which the
// hunk starts, because its few lines of context may not.
func difference(want, got []string) []string {
	text := func(lines []string) []byte {
		return []byte(strings.Join(append(slices.Clip(lines), ""), "\n"))
	}
	unified := strings.TrimSuffix(string(diff.Diff("want", text(want), "got", text(got))), "\n")
	const headerLines = 3
	lines := strings.Split(unified, "\n")[headerLines:]

	for i, line := range lines {
		var start int // from 1, or 0 if nothing is wanted
		if _, err := fmt.Sscanf(line, "@@ -%d", &start); err != nil {
			continue
		}
		for _, above := range want[:start] {
			if name, _, _ := strings.Cut(above, " "); name != "" && name != "}" {
				lines[i] = line + " " + name
			}
		}
	}
	return lines
}
