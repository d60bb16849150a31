package outboxregistry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var plainSchema = outbox.Schema{Codec: "protobuf", Framing: "none", Record: "R"}

var plainDefinition = message(`int32 a = 4; K k = 1; repeated R rs = 2; map<string, R> m = 3;
	enum K { X = 0; }`)

// plainType is the event r@1, which was once old@1 and has lost a field and an enum value.
func plainType(t *testing.T, definition string) outbox.PayloadType {
	small := &shape.Type{Kind: shape.Integer, Min: big.NewInt(0), Max: big.NewInt(100)}
	a := shape.Field{Name: "a", Type: small}
	text, err := json.Marshal(shape.Payload{
		Root: &shape.Type{Kind: shape.Struct, Fields: []shape.Field{a}}, Definition: definition,
		PreviousNames: []string{"old@1"},
		Removed:       map[string]int32{"R.gone": 9, "R.renamed": 4, "R.K.Y": 5},
	})
	check(t, err)
	return outbox.PayloadType{
		Name: "r", Version: 1, Topic: "plain", Schema: plainSchema, Shape: string(text),
	}
}

func newPlain(t *testing.T) *Codec {
	return New(nil, []outbox.PayloadType{plainType(t, plainDefinition)})
}

func TestPlainEventsOfOtherReleasesArePublishedOrHeld(t *testing.T) {
	t.Parallel()
	codec := newPlain(t)
	for _, c := range []struct {
		name, payload, want string
		err                 error
	}{
		{"r", `{"a":7}`, `{"a":7}`, nil},
		{"r", `{"a":0}`, `{}`, nil},
		{"old", `{"a":7}`, `{"a":7}`, nil},
		{"r", `{"renamed":7}`, `{"a":7}`, nil},
		{"r", `{"gone":1,"rs":[{"gone":null,"a":1}],"m":{"gone":{"gone":[],"k":"Y"}}}`,
			`{"rs":[{"a":1}],"m":{"gone":{"k":5}}}`, nil},
		{"r", `{"new":"s3cret"}`, "", outbox.ErrHeld},
		{"r", `{"gone":1,"rs":[{"new":null}]}`, "", outbox.ErrHeld},
		{"r", `{"k":"s3cret"}`, "", outbox.ErrHeld},
		{"later", `{}`, "", outbox.ErrHeld},
		{"r", `{"a":"s3cret"}`, "", outbox.ErrPermanent},
	} {
		body, contentType, err := codec.Encode(t.Context(), &outbox.Message{
			Type: c.name, Version: 1, Schema: plainSchema, Payload: []byte(c.payload),
		})
		if !errors.Is(err, c.err) || strings.Contains(fmt.Sprint(err), "s3cret") {
			t.Errorf("%s: got %v, want %v", c.payload, err, c.err)
		}
		if err != nil {
			continue
		}
		want := dynamic(t, plainDefinition)
		got := want.New().Interface()
		check(t, errors.Join(proto.Unmarshal(body, got), protojson.Unmarshal([]byte(c.want), want)))
		if !proto.Equal(got, want) || contentType != "application/protobuf" {
			t.Errorf("%s: got %v as %s, want %v", c.payload, got, contentType, want)
		}
	}
}

func TestOnlyTheContentTypeMakesAPlainBodyJSON(t *testing.T) {
	t.Parallel()
	codec := newPlain(t)
	const both = " 1" // as Protobuf, field 4 has the value 49
	for _, c := range []struct {
		m    outbox.Message
		want string
	}{
		{outbox.Message{Payload: []byte(both)}, `{"a":49,`},
		{outbox.Message{Payload: []byte(both), Type: "old"}, `{"a":49,`},
		{outbox.Message{Payload: []byte(both), Topic: "former"}, `{"a":49,`},
		{outbox.Message{}, `{"a":0,`},
		{outbox.Message{Payload: []byte(both), ContentType: "Application/JSON; a=b"}, both},
		{outbox.Message{Payload: []byte(both),
			Headers: map[string]string{"Content-Type": "application/json"}}, both},
		{outbox.Message{Payload: []byte("\x00{}"), Topic: "former", Type: "json"}, "\x00{}"},
	} {
		c.m.Type, c.m.Version = cmp.Or(c.m.Type, "r"), 1
		c.m.Topic = cmp.Or(c.m.Topic, "plain")
		got, err := codec.Decode(t.Context(), &c.m)
		if err != nil || !strings.HasPrefix(string(got), c.want) {
			t.Errorf("%+v: got %q and %v, want %q", c.m, got, err, c.want)
		}
	}
}

func TestUnreadablePlainMessagesArePermanentFailures(t *testing.T) {
	t.Parallel()
	codec := newPlain(t)
	var deep []byte
	for range 1000 {
		deep = protowire.AppendBytes([]byte{2<<3 | 2}, deep)
	}
	for _, c := range []struct{ name, body, want string }{
		{"r", `{"a":1}`, "malformed"},
		{"r", "\x00\x00\x00\x00\x01\x00", "malformed"}, // a registry's framing
		{"r", strings.Repeat("\x20\x01", 8<<20+1), "larger than 16 MiB"},
		{"r", string(deep), "nested more than"},
		{"later", "", "does not name an event"},
	} {
		_, err := codec.Decode(t.Context(),
			&outbox.Message{Topic: "plain", Type: c.name, Version: 1, Payload: []byte(c.body)})
		if !errors.Is(err, outbox.ErrPermanent) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want a permanent failure with %q", err, c.want)
		}
	}
}

func TestCheckComparesAPlainEventWithItsDefinition(t *testing.T) {
	t.Setenv(addressVariable, "")
	for definition, want := range map[string]string{
		plainDefinition:                               "[] <nil>",
		message("int32 b = 1;"):                       "r@1, message R: a would be dropped",
		message("Missing a = 1;"):                     "the schema.definition of r@1 is invalid",
		`import "x.proto";message R{optional X a=1;}`: `the import "x.proto" is missing`,
	} {
		codec := FromEnv([]outbox.PayloadType{plainType(t, definition)})
		if got := fmt.Sprint(codec.Check(t.Context())); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		if all, err := codec.RegisterAll(t.Context(), true); all != nil || err != nil {
			t.Errorf("got %v and %v, want nothing to register", all, err)
		}
	}
}

func TestServiceCanHavePlainAndFramedTopics(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "avro", "", "a:integer")
	framed := s.events[0].EventType
	framed.Name, framed.Topic = "framed", "framed"
	codec := New(s.client, []outbox.PayloadType{plainType(t, plainDefinition), {EventType: framed}})
	for _, m := range []*outbox.Message{
		{Topic: "framed", Payload: []byte(s.register(single(`"long"`)) + "\x0e")},
		{Topic: "plain", Type: "r", Version: 1, Payload: []byte("\x20\x07")},
	} {
		got, err := codec.Decode(t.Context(), m)
		if err != nil || !strings.HasPrefix(string(got), `{"a":7`) {
			t.Errorf("%s: got %s and %v, want 7", m.Topic, got, err)
		}
	}
}
