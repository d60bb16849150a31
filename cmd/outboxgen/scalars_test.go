package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/scalar"
)

// A type with an incomplete row gives invalid exports and wrong verdicts, but no error.
func TestEveryScalarIsExportedImportedAndCompared(t *testing.T) {
	t.Parallel()
	for _, s := range catalogue.Scalars {
		t.Run(string(s), func(t *testing.T) {
			t.Parallel()
			p := scalarProject{t: t, dir: t.TempDir(), row: scalar.Named(s)}
			p.checkJSONSchemaAndImport()
			if s == catalogue.JSON || s == catalogue.Never {
				p.checkSchemas("JSONText", "JSONText")
				return
			}

			if p.row.JSON == "" || p.row.Avro == "" || p.row.Proto == "" {
				t.Fatalf("a column is empty: %+v", p.row)
			}
			if len(p.row.CustomBases) == 0 && s != catalogue.Bytes {
				t.Error("CustomBases is empty")
			}
			p.checkSchemas(`"type":`+p.row.Avro, p.row.Proto)
			p.checkBreaking()
		})
	}
}

// scalarProject runs commands on catalogues that have a field of one scalar type.
type scalarProject struct {
	t   *testing.T
	dir string
	row scalar.Type
}

func (p scalarProject) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// writeCatalogue writes a catalogue with one event. Without a codec, the event is plain JSON.
// fields follows the payload's first field.
func (p scalarProject) writeCatalogue(name, codec, fields string) {
	p.t.Helper()
	topics := ""
	if codec != "" {
		topics = "topics: {tanks: {codec: " + codec + "}}"
	}
	schema := ""
	if codec == "protobuf" {
		schema = "schema: {numbers: [name, level, outboxgen_json]}"
	}

	p.write(name, fmt.Sprintf(`outboxgen: 1
service: shop/tanks
go: {package: events, dir: events}
database: {engine: postgresql}
defaults: {topic: tanks}
%s
events:
  tank.filled@1:
    doc: A tank was filled.
    payload: {name: string, %s}
    %s
`, topics, fields, schema))
}

// field declares the field level with the type under test.
func (p scalarProject) field() string {
	if catalogue.Scalar(p.row.Name) == catalogue.Never {
		return "level: 'never?'" // A required field would leave the event without values.
	}
	return "level: " + p.row.Name
}

// run returns the standard output and standard error of a command that must exit with a code.
func (p scalarProject) run(wantCode int, args ...string) (stdout, stderr string) {
	p.t.Helper()
	var out, errs strings.Builder
	code := Do(p.t.Context(), args, Env{Dir: p.dir, Stdout: &out, Stderr: &errs})
	if code != wantCode {
		p.t.Fatalf("%q: got exit code %d, want %d:\n%s%s", args, code, wantCode, &out, &errs)
	}
	return out.String(), errs.String()
}

func (p scalarProject) checkJSONSchemaAndImport() {
	p.writeCatalogue("outbox.yaml", "", p.field())
	schema, _ := p.run(exitOK, "export", "jsonschema")
	p.write("schema.json", schema)

	imported, _ := p.run(exitOK, "import", "schema.json")
	if want := p.field(); !strings.Contains(imported, want+"}") {
		p.t.Errorf("the import of the JSON Schema lacks %q:\n%s", want, imported)
	}
}

func (p scalarProject) checkSchemas(wantAvro, wantProto string) {
	p.writeCatalogue("outbox.yaml", "avro", p.field())
	avro, _ := p.run(exitOK, "export", "avro")
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(avro)); err != nil {
		p.t.Fatal(err)
	}
	_, level, _ := strings.Cut(compact.String(), `"name":"level"`)
	if !strings.Contains(level, wantAvro) {
		p.t.Errorf("the Avro field lacks %s:\n%s", wantAvro, avro)
	}

	p.writeCatalogue("outbox.yaml", "protobuf", p.field())
	proto, _ := p.run(exitOK, "export", "proto")
	if !strings.Contains(proto, wantProto+" level = ") {
		p.t.Errorf("the Protobuf field does not have the type %s:\n%s", wantProto, proto)
	}
}

// checkBreaking adds a field whose default is zero, and changes the field to a type that accepts
// more values.
func (p scalarProject) checkBreaking() {
	zeros := map[string]string{"boolean": "false", "number": "0"}
	if zero := zeros[p.row.JSON]; zero != "" {
		p.writeCatalogue("old.yaml", "", "")
		p.writeCatalogue("outbox.yaml", "",
			fmt.Sprintf("level: {type: %s, default: %s}", p.row.Name, zero))
		p.run(exitOK, "breaking", "--against", "old.yaml")
	}

	wider := map[string]string{"number": "float64", "string": "string"}[p.row.JSON]
	if p.row.IsInteger() && p.row.Bits < 64 {
		wider = "int64"
	}
	if wider == "" || wider == p.row.Name {
		return
	}
	p.writeCatalogue("old.yaml", "", p.field())
	p.writeCatalogue("outbox.yaml", "", "level: "+wider)
	_, verdict := p.run(exitProblems, "breaking", "--against", "old.yaml")
	if !strings.Contains(verdict, diag.FieldTypeWidened) {
		p.t.Errorf("a change to %s: got %s, want %s", wider, verdict, diag.FieldTypeWidened)
	}
}
