package outboxregistry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// plainCodec converts the events of Protobuf topics without framing. It uses only the definitions
// that the catalogue records.
type plainCodec struct {
	events  []*plainEvent
	byName  map[string]*plainEvent // also by previous name
	topics  map[string]bool
	readers cache[string, *reader] // by the names of the events that a message can be
}

// plainEvent is an event with its compiled definition.
type plainEvent struct {
	event
	schema  convert.Schema
	record  *convert.Record
	packing *convert.Packing // nil if the record packs nothing
	err     error            // why the definition cannot be used
}

// sharedFile is a definition with its references. Many events can share a large one.
type sharedFile struct {
	schema  convert.Schema   // nil until it is compiled
	removed map[string]int32 // the removed members that any of the events knows of
}

func keyOfFile(e event) string { return fmt.Sprint(e.payload.Definition, e.payload.References) }

// sharedFilesOf returns the files of some events, by keyOfFile.
func sharedFilesOf(events []event) map[string]*sharedFile {
	files := map[string]*sharedFile{}
	for _, e := range events {
		if e.payload == nil {
			continue
		}
		key := keyOfFile(e)
		if files[key] == nil {
			files[key] = &sharedFile{removed: map[string]int32{}}
		}
		maps.Copy(files[key].removed, e.payload.Removed)
	}
	return files
}

func newPlainCodec(events []event) *plainCodec {
	c := &plainCodec{byName: map[string]*plainEvent{}, topics: map[string]bool{}}
	files := sharedFilesOf(events)
	for _, e := range events {
		c.topics[e.Topic] = true
		if e.payload == nil || e.payload.Definition == "" { // a tombstone has no value
			continue
		}
		p := &plainEvent{event: e}
		if err := p.compile(files[keyOfFile(e)]); err != nil {
			p.err = fmt.Errorf("the schema.definition of %s is invalid or needs "+
				"schema.references: %w", e.EventType, err)
		}
		c.events = append(c.events, p)
		for _, name := range append([]string{e.String()}, e.payload.PreviousNames...) {
			c.byName[name] = p
		}
	}
	return c
}

func (e *plainEvent) compile(file *sharedFile) (err error) {
	p := e.payload
	if file.schema == nil {
		schema, err := convert.ParseProtobuf(context.Background(), p.Definition, referencesOf(p))
		if err != nil {
			return err
		}
		convert.NoteRemoved(schema, file.removed)
		file.schema = schema
	}
	e.schema = file.schema
	if e.record, err = e.schema.Record(e.Schema.Record); err == nil {
		e.packing = convert.PackingOf(p, e.record)
	}
	return err
}

// check compares each event with its definition. It returns an error if one cannot be used.
func (c *plainCodec) check() (findings []transport.Finding, _ error) {
	for _, e := range c.events {
		if e.err != nil {
			return findings, fmt.Errorf("outboxregistry: %w", e.err)
		}
		for _, d := range convert.Compare(e.payload, e.record) {
			text := fmt.Sprintf("message %s: %s", e.record.Name, d)
			findings = append(findings, e.finding(d.Problem, text, ""))
		}
	}
	return findings, nil
}

// encode holds an event that only another release's definition can hold, because there is no
// registry in which to find that definition.
func (c *plainCodec) encode(m *outbox.Message) ([]byte, error) {
	e, payload := c.byName[m.TypeName()], m.Payload
	switch {
	case e == nil, m.Schema.Framing != external.NoFraming:
		return nil, held(errUnknownEvent)
	case e.err != nil:
		return nil, held(e.err)
	case e.packing != nil:
		payload = e.packing.Pack(payload)
	}
	body, err := e.record.AppendAll(make([]byte, 0, len(payload)), payload)
	if convert.LacksMember(err) {
		return nil, held(
			fmt.Errorf("%w with a newer schema.definition: %w", relayed.ErrNeedsRelease, err))
	}
	return bytes.TrimPrefix(body, e.record.Indexes), outbox.Permanent(err)
}

// eventsOf returns the names of the events that a message can be, and those events. The second
// result is nil unless all of them are plain.
func (c *plainCodec) eventsOf(m *outbox.Message) (names string, events []*plainEvent) {
	names = cmp.Or(m.Attributes[external.Events], m.TypeName())
	for name := range strings.FieldsSeq(names) {
		if c.byName[name] == nil {
			return names, nil
		}
		events = append(events, c.byName[name])
	}
	return names, events
}

// claims reports whether a message is on a plain topic, or is an event that has moved to one.
func (c *plainCodec) claims(m *outbox.Message) bool {
	_, events := c.eventsOf(m)
	return c.topics[m.Topic] || events != nil
}

func (c *plainCodec) decode(ctx context.Context, m *outbox.Message) ([]byte, error) {
	names, events := c.eventsOf(m)
	switch {
	case m.Attributes[external.Tombstone] != "":
		return nil, errors.New("the keys of a topic without framing are text")
	case declaresJSON(m):
		return m.Payload, nil
	case events == nil:
		return nil, errors.New("its type does not name an event that has a Protobuf definition")
	}
	if err := convert.CheckSize(m.Payload); err != nil {
		return nil, err
	}
	r, err := c.readers.get(ctx, names, forever,
		func(ctx context.Context) (*reader, error) { return newPlainReader(ctx, events) })
	if err != nil {
		return nil, err
	}
	return r.read(m, slices.Concat(events[0].record.Indexes, m.Payload))
}

// declaresJSON reports whether a message's content type is JSON. The body cannot show that, because
// some valid Protobuf messages are valid JSON too.
func declaresJSON(m *outbox.Message) bool {
	declared := m.ContentType
	for name, value := range m.Headers { // NATS has no field for the content type
		if declared == "" && strings.EqualFold(name, "content-type") {
			declared = value
		}
	}
	mediaType, _, _ := strings.Cut(strings.ToLower(declared), ";")
	mediaType = strings.TrimSpace(mediaType)
	return strings.HasSuffix(mediaType, "/json") || strings.HasSuffix(mediaType, "+json")
}

// newPlainReader returns a reader whose JSON suits each of several events that have one record.
func newPlainReader(ctx context.Context, events []*plainEvent) (_ *reader, err error) {
	first := events[0]
	r := resolution{
		records: []*convert.Record{first.record},
		reader:  &reader{Schema: first.schema, packings: map[string][]*convert.Packing{}},
	}
	for _, e := range events {
		if e.err != nil || e.record.Name != first.record.Name {
			return nil, cmp.Or(e.err, errors.New("its body can be one of several records"))
		}
		err = cmp.Or(err, r.adapt(ctx, expected{event: e.event, recorded: e.record}, e.record.Name))
	}
	return r.reader, err
}
