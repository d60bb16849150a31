package importer_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/importer"
	"github.com/outboxgen/outboxgen/gen/source"
)

func FuzzImportSchema(f *testing.F) {
	fuzzImport(f, "made.yaml",
		`{"title":"Made","type":"object","required":["id"],"properties":{"id":{"format":"uuid",
		"type":"string"},"n":{"type":["integer","null"],"minimum":0},"next":{"$ref":"#"}}}`,
		"oneOf: [$ref: '#/$defs/A', $ref: '#/$defs/B']\n$defs:\n"+
			"  A: {properties: {kind: {const: a}, tags: {items: {enum: [x, y]}}}}\n"+
			"  B: {allOf: [$ref: '#/$defs/A'], additionalProperties: {pattern: '^\\d+$'}}\n",
		"asyncapi: 2.6.0\ninfo: {title: Shop}\nchannels:\n  orders:\n    subscribe:\n"+
			"      message: {name: OrderPlaced, payload: {properties: {at: {format: date}}}}\n",
		"asyncapi: 3.0.0\nchannels:\n  a: {address: shop.a, messages: {Done: {payload: {}}}}\n")
}

func FuzzImportAvro(f *testing.F) {
	fuzzImport(f, "made.avsc",
		`{"type":"record","name":"Made","namespace":"shop","doc":"It was made.","fields":[
		{"name":"id","type":{"type":"string","logicalType":"uuid"}},
		{"name":"next","type":["null","Made"],"default":null},
		{"name":"kind","type":{"type":"enum","name":"Kind","symbols":["A","B"],"default":"A"}},
		{"name":"all","type":{"type":"map","values":{"type":"array","items":["int","string"]}}}]}`,
		`[{"type":"record","name":"A","fields":[{"name":"n","type":"long","default":7}]},"A"]`)
}

func FuzzImportProtobuf(f *testing.F) {
	fuzzImport(f, "made.proto",
		`syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
		// It was made.
		message Made {
			google.protobuf.Timestamp at = 1; // when
			map<string, Part> parts = 2 [deprecated = true];
			oneof how { string note = 3; Made next = 4; }
			message Part { repeated Kind kinds = 1; optional bytes data = 2; }
			enum Kind { KIND_UNSPECIFIED = 0; KIND_SOLD = 1; }
			reserved 5 to 9;
		}`,
		`message Old { required int32 a = 1 [default = 5]; optional group B = 2 {} }`)
}

// fuzzImport checks that a document gets either an error or a valid, formatted catalogue.
func fuzzImport(f *testing.F, name string, seeds ...string) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}

	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, document []byte) {
		must(t, os.WriteFile(filepath.Join(dir, name), document, 0o600))
		r, err := importer.Import(t.Context(),
			importer.Options{Dir: dir, Name: "outbox.yaml", Files: []string{name}})
		must(t, err)
		if r.Files == nil {
			if !r.Diagnostics.HasErrors() {
				t.Error("got neither a catalogue nor an error")
			}
			return
		}

		data := r.Files[0].Data
		if c, mistakes := catalogue.Parse("outbox.yaml", data); c == nil {
			t.Errorf("%v in\n%s", mistakes, data)
		}
		if formatted, _ := source.Format("outbox.yaml", data); !bytes.Equal(formatted, data) {
			t.Errorf("outboxgen fmt would change\n%s", data)
		}
	})
}
