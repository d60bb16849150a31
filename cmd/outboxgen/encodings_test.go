package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
)

// savedFiles has a file of each kind that users write, with text outside ASCII.
var savedFiles = map[string]string{
	"outbox.yaml": `outboxgen: 1
service: shop/orders
go: {package: events, dir: events}
database: {engine: sqlite}
include: [more.yaml]
defaults: {topic: orders}
topics: {paid: {codec: protobuf, framing: none}}
events:
  order.paid@1:
    doc: |
      Bezahlt 💶.
      A second line.
    topic: paid
    payload: {id: {type: string, default: ""}}
    schema: {definition: paid.proto}
`,
	"more.yaml":  "events:\n  order.sent@1: {doc: Envoyé., payload: {id: uuid}}\n",
	"wrong.yaml": "outboxgen: 1\nservice: shop/orders\nevents: {é: 1}\n",
	"paid.proto": "syntax = \"proto3\";\n// Bezahlt 💶.\nmessage OrderPaid {\n" +
		"  string id = 1; // Eindeutig.\n}\n",
	"placed.json": "{\n\"title\": \"OrderPlaced\", \"type\": \"object\",\n" +
		"\"properties\": {\"total\": {\"$ref\": \"urn:shop:money\"}}\n}\n",
	"money.json": "{\"$id\": \"urn:shop:money\",\n" +
		"\"type\": \"integer\", \"description\": \"In 円.\"}\n",
	"made.avsc": "{\"type\": \"record\", \"name\": \"OrderMade\", \"doc\": \"Créé.\",\n" +
		"\"fields\": [{\"name\": \"id\", \"type\": \"long\"}]}\n",
	"services.yaml": "services:\n  orders: outbox.yaml\n",
	"stored.json":   "{\"check\": \"payloads\"}\n",
}

func TestEveryWayOfSavingFilesGivesTheSameResult(t *testing.T) {
	t.Parallel()
	crlf := func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }
	utf16 := func(order unicode.Endianness) func(string) string {
		return func(text string) string {
			encoded, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(crlf(text))
			return encoded
		}
	}

	want := resultsOfSaving(t, func(text string) string { return text })
	for name, save := range map[string]func(string) string{
		"CRLF":     crlf,
		"CR":       func(text string) string { return strings.ReplaceAll(text, "\n", "\r") },
		"BOM":      func(text string) string { return "\ufeff" + text },
		"UTF-16LE": utf16(unicode.LittleEndian),
		"UTF-16BE": utf16(unicode.BigEndian),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(want, resultsOfSaving(t, save)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// resultsOfSaving returns the output of the commands that read savedFiles, and the generated files.
func resultsOfSaving(t *testing.T, save func(string) string) map[string]string {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module shop.example/orders\n")
	for name, text := range savedFiles {
		write(name, save(text))
	}

	results := map[string]string{}
	run := func(wantCode int, line string) string {
		var stdout, stderr strings.Builder
		env := Env{Dir: dir, Stdout: &stdout, Stderr: &stderr}
		if code := Do(t.Context(), strings.Fields(line), env); code != wantCode {
			t.Fatalf("%s: got exit code %d, want %d:\n%s", line, code, wantCode, &stderr)
		}
		results[line] = fmt.Sprint(&stdout, &stderr)
		return stdout.String()
	}
	run(exitOK, "generate ./...")
	run(exitOK, "check --services services.yaml")
	run(exitOK, "fmt --check")
	run(exitProblems, "retire --stored stored.json order.sent@1")
	run(exitProblems, "lint wrong.yaml")
	run(exitOK, "import --record-paths paid.proto")
	run(exitOK, "import --record made.avsc")
	write("imported.yaml", save(run(exitOK, "import placed.json")))
	run(exitOK, "import --update --out imported.yaml placed.json")
	run(exitOK, "list --format json imported.yaml")

	generated, _ := fs.Glob(os.DirFS(dir), "events/*.*")
	for _, name := range append(generated, "outboxgen.lock") {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		results[name] = string(data)
	}
	return results
}
