package openapi

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
	"github.com/outboxgen/outboxgen/gen/output"
)

const shop = `outboxgen: 1
service: shop
go: {package: events, dir: events}
database: {engine: sqlite}
types:
  Level: {enum: [1, 2]}
  Channel: {enum: [web], open: true}
  Card: {fields: {fallback: "Payment?"}}
  Payment: {union: {tag: kind, of: {card: Card}}, open: true}
jobs:
  capture.run@1: {result: {ok: bool}}
endpoints:
  order.pay:
    scope: none
    route: POST /orders/{id}
    request:
      id: uuid
      level: {type: Level, default: 2}
      channels: {type: {string: Channel}, max_items: 2}
      payment: Payment|null
      count: {type: int64, encode: string}
      large: {type: int64, max: 9007199254740993}
      digest: {type: bytes, max_length: 4}
      extra: {type: {string: bool}, rest: true}
    errors: {declined: {status: 402}}
    finish: {job: capture.run@1}
  order.drop: {scope: none, route: "DELETE /orders/{id}", request: {id: uuid}, status: 204}
`

func decode(t *testing.T, text string) (v any) {
	d := json.NewDecoder(strings.NewReader(strings.ReplaceAll(text, "#/components/schemas/", "")))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestDocumentDescribesRoutesAndTypes(t *testing.T) {
	c, problems := catalogue.Read("outbox.yaml", []byte(shop), fstest.MapFS{}).Parse()
	if c == nil {
		t.Fatal(problems)
	}
	text, err := Render(c, output.Marker)
	if err != nil || !output.HasMarker(text, output.Marker) {
		t.Fatalf("got error %v, or no marker in %.100s", err, text)
	}
	const (
		path    = "paths /orders/{id} "
		schema  = "components schemas "
		request = schema + "OrderPayRequest "
		field   = request + "properties "
	)
	for at, want := range map[string]string{
		path + "post responses 402 description": "\"Code `declined`.\"",
		path + "delete responses 204 content":   `null`,
		path + "delete requestBody required":    `false`,

		request + "required":             `["channels","payment","count","large","digest"]`,
		request + "additionalProperties": `{"type":"boolean"}`,
		field + "level":                  `{"anyOf":[{"$ref":"Level"},{"type":"null"}],"default":2}`,
		field + "channels maxProperties": `2`,
		field + "count type":             `"string"`,
		field + "large maximum":          `9007199254740993`,
		field + "digest maxLength":       `8`,

		schema + "OrderPayResponse required": `["ok"]`,
		schema + "Level":                     `{"type":"integer","enum":[1,2]}`,
		schema + "Channel":                   `{"type":"string","examples":["web"]}`,
		schema + "Payment oneOf": `[
			{"allOf":[{"$ref":"Card"},{"type":"object","required":["kind"],
				"properties":{"kind":{"const":"card"}}}]},
			{"type":"object","required":["kind"],
				"properties":{"kind":{"type":"string","not":{"enum":["card"]}}}}]`,
	} {
		got := decode(t, string(text))
		for name := range strings.FieldsSeq(at) {
			got = got.(object)[name]
		}
		if diff := cmp.Diff(decode(t, want), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", at, diff)
		}
	}
}

func TestEveryScalarHasASchema(t *testing.T) {
	for _, s := range catalogue.Scalars {
		if payloadschema.New("").Scalar(s) == nil {
			t.Errorf("%s has no schema", s)
		}
	}
}
