package exporter_test

import (
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/exporter"
)

var update = flag.Bool("update", false, "rewrite the expected results in testdata")

func render(t *testing.T, format, moreYAML string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/markup/outbox.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return renderYAML(t, format, string(data)+moreYAML)
}

func renderYAML(t *testing.T, format, yaml string) string {
	t.Helper()
	text := catalogue.Read("outbox.yaml", []byte(yaml), nil)
	c, list := text.Parse()
	if c == nil {
		t.Fatal(list)
	}
	document, err := exporter.Render(format, c, text)
	if err != nil {
		t.Fatal(err)
	}
	return string(document)
}

func TestExportsKeepMarkupAsText(t *testing.T) {
	for _, format := range catalogue.ExportFormats() {
		got, file := render(t, format, ""), "testdata/markup/"+format+".golden"
		for _, markup := range []string{"<script", "<img", "\x1b", "\u202e", `"$ref": "#/nowhere`} {
			if strings.Contains(got, markup) {
				t.Errorf("%s contains %q", format, markup)
			}
		}
		if *update {
			if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if diff := cmp.Diff(string(want), got); diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", file, err, diff)
		}
	}
}

func TestExportOmitsCredentialsOfImports(t *testing.T) {
	got := render(t, "asyncapi",
		`imports: {pay: {git: "https://u:token@git.example/p", ref: main}}`+
			"\nexport: {full: true}")
	if strings.Contains(got, "token") || !strings.Contains(got, "https://git.example/p") {
		t.Errorf("want the URL without its user and token in:\n%s", got)
	}
}

func TestExportOmitsPrivateDeclarationsUnlessFull(t *testing.T) {
	const yaml = `
outboxgen: 1
service: shop
go: {package: events, dir: secret}
database: {engine: postgresql, prefix: secret_}
relay: {retention: 987h}
defaults: {topic: orders, retry: {max_attempts: 987}}
types: {Risk: {fields: {secret: int64}}, Line: {fields: {sku: string}}}
events:
  order.paid@1:
    key: id
    payload: {id: uuid, lines: [Line]}
    reconcile: {table: secret, key: id, since: at, within: 5m}
jobs: {secret.score@1: {args: {risk: Risk}}}
endpoints: {secret.get: {scope: none}}
`
	private := regexp.MustCompile("secret|987")
	for _, format := range catalogue.ExportFormats() {
		for more, want := range map[string]bool{"": false, "export: {full: true}": true} {
			got := renderYAML(t, format, yaml+more)
			if private.MatchString(got) != want || !strings.Contains(got, "sku") {
				t.Errorf("%s with %q:\n%s", format, more, got)
			}
		}
	}
}

// Ajv refuses unknown keywords and formats, and json-schema-to-typescript lets keywords beside $ref
// replace the target's.
func TestJSONSchemaSuitsStrictTools(t *testing.T) {
	got := renderYAML(t, "jsonschema", `
outboxgen: 1
service: shop
go: {package: events, dir: events}
database: {engine: sqlite}
types:
  Card: {fields: {last4: {type: SKU, max_length: 4, pii: true}, fee: decimal, wait: duration}}
  Bank: {fields: {at: {type: timestamp, encode: unix_millis}}}
  SKU: {type: string}
  Tagged: {union: {tag: kind, of: {card: Card, cash: {}}}}
  Untagged: {union: [Card, Bank]}
events: {order.paid@1: {topic: orders, payload: {a: Tagged, b: Untagged}}}
`)
	if m := regexp.MustCompile(`(?m)^ *"(x-|format": "[^i]).*`).FindString(got); m != "" {
		t.Errorf("the schema has %s", m)
	}
	var visit func(v any)
	visit = func(v any) {
		items, _ := v.([]any)
		members, _ := v.(map[string]any)
		if members["$ref"] != nil && len(members) > 1 {
			t.Errorf("keywords stand beside $ref in %v", members)
		}
		for _, member := range members {
			items = append(items, member)
		}
		for _, item := range items {
			visit(item)
		}
	}
	var document any
	if err := json.Unmarshal([]byte(got), &document); err != nil {
		t.Fatal(err)
	}
	visit(document)
}

func TestAsyncAPISaysWhereSQSAndWebhooksCarryAPropagatedHeader(t *testing.T) {
	got := render(t, "asyncapi", "propagate: [request-id]\n")
	_, header, _ := strings.Cut(got, `"request-id": {`)
	header, _, _ = strings.Cut(header, "}")
	for _, attribute := range []string{"outboxgen-headers", "outboxheaders"} {
		if !strings.Contains(header, attribute) {
			t.Errorf("the header's schema does not name %s:\n%s", attribute, header)
		}
	}
}

func TestExportsListPropagatedHeaders(t *testing.T) {
	for _, format := range []string{"asyncapi", "markdown"} {
		got := render(t, format, "propagate: [request-id, region]\n")
		if !strings.Contains(got, "request-id") || !strings.Contains(got, "region") {
			t.Errorf("%s lacks a propagated header:\n%s", format, got)
		}
	}
}
