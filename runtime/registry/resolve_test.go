package outboxregistry

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func (s subject) wantRead(body, want string) {
	s.t.Helper()
	if got := s.read(body); !strings.HasSuffix(got, want) {
		s.t.Errorf("got %s, want %s", got, want)
	}
}

func TestBytesAreBase64UnlessTheyWereAString(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ codec, text, prefix string }{
		{"avro", single(`"string"`), "\x02"},
		{"protobuf", message("string a = 1;"), "\x00\x0a\x01"},
	} {
		binary := strings.Replace(c.text, "string", "bytes", 1)
		s := newSubject(t, c.codec, "", "a:string")
		s.wantRead(s.register(binary)+c.prefix+"\xff", `R{"a":"/w=="}`)
		for recorded, want := range map[string]string{"": "x", c.text: "x", binary: "eA=="} {
			s := newSubject(t, c.codec, recorded, "a:string")
			s.register(c.text)
			s.wantRead(s.register(binary)+c.prefix+"x", `R{"a":"`+want+`"}`)
		}
	}
}

func TestRenamedRecordIsReadOrMarked(t *testing.T) {
	t.Parallel()
	proto, avro := message("int32 a = 1;"), single(`"int"`)
	renamed, moved := strings.Replace(proto, "R", "S", 1), strings.Replace(avro, "R", "n.R", 1)
	for _, c := range []struct{ codec, recorded, first, second, record, former string }{
		{"protobuf", "", proto, renamed, "S", "R"},
		{"protobuf", proto, renamed, renamed, "S", "R"},
		{"protobuf", "", proto, proto + "package n;", "n.R", "R"},
		{"protobuf", proto, proto, strings.Replace(renamed, " a ", " b ", 1), "S", ""},
		{"protobuf", proto, proto + "message S {}", renamed, "S", ""},
		{"avro", avro, avro, moved, "R", ""},
		{"avro", "", avro, moved, "n.R", "R"},
	} {
		s := newSubject(t, c.codec, c.recorded, "a:integer")
		s.register(c.first)
		m := &outbox.Message{Payload: []byte(s.register(c.second) + "\x00")}
		_, err := s.Decode(t.Context(), m)
		check(t, err)
		if a := m.Attributes; a["record"] != c.record || a[external.FormerRecords] != c.former {
			t.Errorf("%+v: got the attributes %v", c, a)
		}
	}
}

func TestNamedEventIsReadFromARenamedMessage(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "protobuf", message("int32 a = 1;"), "a:integer")
	body := s.register(`syntax = "proto3"; message S { int32 b = 1; }`) + "\x00\x08\x07"
	got, err := s.Decode(t.Context(), &outbox.Message{Type: "r", Version: 1, Payload: []byte(body)})
	if err != nil || string(got) != `{"a":7}` {
		t.Errorf("got %s and %v, want 7", got, err)
	}
}

func TestEachVersionOfAnEventGetsItsOwnFieldName(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ codec, first, second, body string }{
		{"protobuf", message("int32 a = 1;"), message("int32 b = 1;"), "\x00\x08\x01"},
		{"avro", single(`"int"`), record(`{"name":"b","aliases":["a"],"type":"int"}`), "\x02"},
	} {
		s := newSubject(t, c.codec, c.first, "a:integer")
		s.events = append(s.events, newSubject(t, c.codec, c.second, "b:integer").events...)
		for _, text := range []string{c.first, c.second} {
			wantMembers(t, s.read(s.register(text)+c.body), []byte(`{"a":1,"b":1}`))
		}
		s.events[0].payload.Received, s.events[1].payload.Received = true, true
		if all, err := s.Check(t.Context()); all != nil || err != nil {
			t.Errorf("got %v and %v for a field that is only renamed", all, err)
		}
	}
}

func TestRecordedSchemaDoesNotRenameOtherMessagesOrKeys(t *testing.T) {
	t.Parallel()
	const other = `syntax = "proto3"; message S { int32 b = 1; }`
	s := newSubject(t, "protobuf", message("int32 a = 1;"), "a:integer")
	s.events[0].Schema.Record = ""
	body := s.register(other) + "\x00\x08\x07"
	got, err := s.Decode(t.Context(), &outbox.Message{Payload: []byte(body),
		Attributes: map[string]string{external.Tombstone: "true"}})
	if err != nil || string(got) != `{"b":7}` {
		t.Errorf("got the key %s and %v, want b", got, err)
	}
	s.events = append(newSubject(t, "protobuf", other, "b:integer").events, s.events...)
	s.events[0].Schema.Record = ""
	s.wantRead(body, `S{"b":7}`)
}

func TestPromotedBranchHasTheRecordedTag(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "avro", single(`["long","double"]`), "a:union")
	variant := &shape.Type{Kind: shape.Struct, Fields: []shape.Field{shape.Tag("@type", "long")}}
	s.events[0].payload.Root.Fields[0].Type.Fields = []shape.Field{{Name: "long", Type: variant}}
	s.wantRead(s.register(single(`"int"`))+"\x02", `R{"a":{"@type":"long","value":1}}`)
}

func TestUnixTimeInAnotherUnitIsRefused(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "avro", "", "a:integer")
	s.events[0].payload.Root.Fields[0].Type.Unit = time.Millisecond
	for unit, want := range map[string]string{"millis": `R{"a":1}`, "micros": "catalogue expects"} {
		text := single(`{"type":"long","logicalType":"timestamp-` + unit + `"}`)
		s.wantRead(s.register(text)+"\x02", want)
	}
}

func TestCopiedHeaderDoesNotHideTheBodysFraming(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "avro", "", "a:integer")
	framing := s.register(single(`"int"`))
	for _, body := range []string{framing + "\x02", `{"a":1}`} {
		got, err := s.Decode(t.Context(), &outbox.Message{Payload: []byte(body),
			Attributes: map[string]string{external.Header("__value_schema_id"): framing}})
		if err != nil || string(got) != `{"a":1}` {
			t.Errorf("got %s and %v, want 1", got, err)
		}
	}
}

func TestRelayWithoutTheEventDoesNotGuessItsRecordedSchema(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		recorded bool
		versions int
		want     error
	}{{false, 2, nil}, {true, 1, nil}, {true, 2, outbox.ErrHeld}} {
		s := newSubject(t, "avro", "", "")
		s.location.Recorded = c.recorded
		stored, err := eventstore.ParsePolicy(
			eventstore.Policy{Schema: eventstore.RegisteredSchema(s.location)}.String())
		check(t, err)
		s.events, s.location = nil, outbox.Schema(stored.Schema)
		for scale := range c.versions {
			s.register(decimal(scale))
		}
		if _, err := s.write(`{"a":"1"}`); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestRecordedReferencesAreRegisteredFirst(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ codec, definition, name, text string }{
		{"avro", single(`"K"`), "K", `{"type":"enum","name":"K","symbols":["X","Y"]}`},
		{"protobuf", message("K a = 1;") + `import "k.proto";`, "k.proto",
			`syntax = "proto3"; enum K { X = 0; Y = 1; }`},
	} {
		s := newSubject(t, c.codec, c.definition, "a:enum")
		s.events[0].payload.References = []shape.Source{{Name: c.name, Text: c.text}}
		for step, want := range []int{2, 2, 0} {
			if all, err := s.Register(t.Context(), step > 0); len(all) != want || err != nil {
				t.Fatalf("step %d: got %v and %v, want %d findings", step, all, err, want)
			}
		}
		body, err := s.write(`{"a":"Y"}`)
		check(t, err)
		s.wantRead(body, `R{"a":"Y"}`)
	}
}
