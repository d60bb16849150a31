package exporter

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

func TestMessageDescribesAPayloadInAList(t *testing.T) {
	e := &catalogue.Event{GoName: "E", External: true, Places: &catalogue.Places{Payload: "body.1"}}
	data, err := encode(ordered{
		{"$schema", "http://json-schema.org/draft-07/schema#"},
		{"allOf", []any{message(nil, e)["payload"]}},
		{"components", object{"schemas": object{"E": object{"type": "string"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	document, _ := jsonschema.UnmarshalJSON(bytes.NewReader(data))
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("urn:test:message", document); err != nil {
		t.Fatal(err)
	}
	schema := compiler.MustCompile("urn:test:message")
	for body, valid := range map[string]bool{
		`[0,"a"]`: true, `{"1":"a"}`: true, `["a",0]`: false, `["a"]`: false,
	} {
		v, _ := jsonschema.UnmarshalJSON(bytes.NewReader([]byte(body)))
		if err := schema.Validate(v); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid = %v", body, err, valid)
		}
	}
}

func TestMessageRequiresItsTypeAndID(t *testing.T) {
	places := &catalogue.Places{Type: []string{"body.kind"}, ID: []string{"header.x", "body.id"}}
	data, err := json.Marshal(message(nil, &catalogue.Event{
		WireType: "Sent", External: true, Places: places,
	}))
	for _, want := range []string{
		`"kind":{"const":"Sent"}`, `"required":["id"]`, `"required":["x"]`,
	} {
		if !bytes.Contains(data, []byte(want)) {
			t.Errorf("want %s in %s, %v", want, data, err)
		}
	}
}
