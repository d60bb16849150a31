package outboxregistry

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// plainWith returns a codec for a plain event r@1 with some fields.
func plainWith(t *testing.T, definition string, fields ...shape.Field) *Codec {
	root := &shape.Type{Kind: shape.Struct, Fields: fields}
	text, err := json.Marshal(shape.Payload{Root: root, Definition: definition})
	check(t, err)
	e := outbox.EventType{Name: "r", Version: 1, Schema: plainSchema, Shape: string(text)}
	return New(nil, []outbox.PayloadType{{EventType: e}})
}

// readPlain returns the JSON of a body, or the error.
func readPlain(t *testing.T, c *Codec, body string) string {
	payload, err := c.Decode(t.Context(),
		&outbox.Message{Type: "r", Version: 1, Payload: []byte(body)})
	if err != nil {
		return err.Error()
	}
	return string(payload)
}

func writePlain(t *testing.T, c *Codec, payload string) string {
	t.Helper()
	body, _, err := c.Encode(t.Context(),
		&outbox.Message{Type: "r", Version: 1, Schema: plainSchema, Payload: []byte(payload)})
	check(t, err)
	return string(body)
}

var (
	anyJSON   = &shape.Type{Kind: shape.JSON}
	withValue = message(`google.protobuf.Value a = 1;
		oneof o { google.protobuf.Value b = 2; string c = 3; }`) +
		`import "google/protobuf/struct.proto";`
)

func TestNullValueDiffersFromAnUnsetField(t *testing.T) {
	t.Parallel()
	orNull := &shape.Type{Kind: shape.Nullable, Elem: anyJSON}
	c := plainWith(t, withValue, shape.Field{Name: "a", Type: orNull, Absent: shape.Optional},
		shape.Field{Name: "b", Type: orNull, Absent: shape.Optional})
	if findings, err := c.Check(t.Context()); findings != nil || err != nil {
		t.Errorf("got %v and %v, want no findings", findings, err)
	}
	for payload, body := range map[string]string{
		`{}`: "", `{"a":null}`: "\x0a\x02\x08\x00", `{"b":null}`: "\x12\x02\x08\x00",
	} {
		written, read := writePlain(t, c, payload), readPlain(t, c, body)
		if written != body || read != payload {
			t.Errorf("got %q and %s, want %q and %s", written, read, body, payload)
		}
	}

	if got := writePlain(t, c, `{"b":null,"c":"x"}`); got != "\x1a\x01x" {
		t.Errorf("a null beside another member of its oneof: got %q", got)
	}
	required := plainWith(t, withValue, shape.Field{Name: "a", Type: anyJSON})
	if got := readPlain(t, required, ""); got != `{"a":null}` {
		t.Errorf("an unset field that the catalogue requires: got %s", got)
	}
}

func TestValueThatIsNaNIsRefusedOnlyIfTheEventReadsIt(t *testing.T) {
	t.Parallel()
	const nan = "\x09\x11\x01\x00\x00\x00\x00\x00\xf8\x7f"
	c := plainWith(t, withValue, shape.Field{Name: "b", Type: anyJSON})
	for body, want := range map[string]string{
		"\x12" + nan:                      "b: has a google.protobuf.Value that is NaN",
		"\x12\x0d\x32\x0b\x0a" + nan:      "b: has a google.protobuf.Value that is NaN",
		"\x0a" + nan + "\x12\x02\x20\x01": `"b":true}`,
		"\x12\x05\x1a\x03NaN":             `"b":"NaN"}`,
	} {
		if got := readPlain(t, c, body); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}

func TestEverySpellingOfADecimalIsRead(t *testing.T) {
	t.Parallel()
	definition := message("google.type.Decimal a = 1;") + `import "google/type/decimal.proto";`
	as := func(k shape.Kind) *Codec {
		return plainWith(t, definition, shape.Field{Name: "a", Type: &shape.Type{Kind: k}})
	}
	decimals, texts := as(shape.Decimal), as(shape.String)
	for text, want := range map[string]string{
		"1.50": "1.50", "-0.0": "-0.0", "": "0", "+2.5": "2.5", ".5": "0.5", "-5.": "-5",
		"007": "7", "1.2E-7": "0.00000012", "2.5e+8": "250000000", "1.50E1": "15.0",
		"0E-2": "0.00", "0e99999999999": "0", "0e-99999999999": "0",
		// The payload's reader refuses these.
		"1e99999999999": "", ".": "", "1e": "", "1,5": "", "NaN": "",
	} {
		body := fmt.Sprintf("\x0a%c\x0a%c%s", len(text)+2, len(text), text)
		wantJSON := fmt.Sprintf(`{"a":%q}`, want)
		if want == "" {
			wantJSON = fmt.Sprintf(`{"a":{"value":%q}}`, text)
		}
		if got := readPlain(t, decimals, body); got != wantJSON {
			t.Errorf("%q: got %s, want %s", text, got, wantJSON)
		}
		if got := readPlain(t, texts, body); got != fmt.Sprintf(`{"a":%q}`, text) {
			t.Errorf("%q as a string: got %s", text, got)
		}
	}
}

func TestDefinitionNeedsOnlyTheImportsOfItsFields(t *testing.T) {
	t.Parallel()
	for _, definition := range []string{
		`syntax = "proto3"; import "buf/validate/validate.proto"; import weak 'gone.proto';
			option (file) = { a: "};" b { c: [1, 2] } };
			message R { option (buf.validate.message).cel = { id: "x" }; // option (x) = 1;
				repeated int32 a = 1 [(f) = { in: [1, 2] }, packed = false, (g).h = "]"];
				int32 b = 2 [(f).gt = 0]; enum E { edition = 0 [(v) = true]; } }
			extend google.protobuf.FieldOptions { gone.Rules f = 1000; }
			service S { rpc Do(R) returns (gone.Operation) { option (http) = { get: "/" }; } }`,
		`edition = "2024"; import option "rules.proto"; import "google/protobuf/go_features.proto";
			option features.(pb.go).api_level = API_OPAQUE;
			option features.enforce_naming_style = STYLE_LEGACY;
			option features = { default_symbol_visibility: STRICT, field_presence: IMPLICIT };
			export message R { local enum E { X = 0; }
				repeated int32 a = 1 [features . repeated_field_encoding = EXPANDED];
				int32 b = 2; }`,
	} {
		got := writePlain(t, plainWith(t, definition), `{"a":[1,2],"b":0}`)
		if want := "\x08\x01\x08\x02"; got != want {
			t.Errorf("%s: got %q, want %q", definition, got, want)
		}
	}
}

func TestRemovedFieldStaysInAnotherPackagesMessage(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(shape.Payload{
		Root:       &shape.Type{Kind: shape.Struct},
		Definition: message("other.R other = 1;") + `import "other.proto";`,
		References: []shape.Source{
			{Name: "other.proto", Text: message("string note = 2;") + "package other;"},
		},
		Removed: map[string]int32{"R.note": 2},
	})
	check(t, err)
	e := outbox.EventType{Name: "r", Version: 1, Schema: plainSchema, Shape: string(text)}
	got := writePlain(t, New(nil, []outbox.PayloadType{{EventType: e}}),
		`{"note":"x","other":{"note":"y"}}`)
	if want := "\x0a\x03\x12\x01y"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
