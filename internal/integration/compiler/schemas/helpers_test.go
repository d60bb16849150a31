//go:build servers

// Package schemas_test checks import and export against generated code and independent tools.
package schemas_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/exporter"
	"github.com/outboxgen/outboxgen/gen/golang"
	"github.com/outboxgen/outboxgen/gen/importer"
	"github.com/outboxgen/outboxgen/internal/testutil/corpus"
)

const repository = "../../../.."

var seed = flag.Uint64("seed", 1, "seed of the property tests")

type dice struct{ *rand.Rand }

func newDice() dice { return dice{rand.New(rand.NewPCG(*seed, 0))} }

func (d dice) pick(from ...string) string { return from[d.IntN(len(from))] }

// some joins up to most results of f with commas.
func (d dice) some(most int, f func(i int) string) string {
	var items []string
	for i := range d.IntN(most + 1) {
		items = append(items, f(i))
	}
	return strings.Join(items, ",")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	must(t, err)
	return data
}

func write(t *testing.T, dir, name string, data []byte) string {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	return filepath.Join(dir, name)
}

func printed(list diag.List, sources map[string][]byte) string {
	var b strings.Builder
	_ = diag.WriteText(&b, list[:min(len(list), 5)], sources)
	return b.String()
}

// project is a catalogue and the directory of its other files.
type project struct {
	dir    string
	yaml   []byte
	isFull bool // sets export.full
}

func (p project) parse(t *testing.T) (*catalogue.Catalogue, *catalogue.Text) {
	t.Helper()
	text := catalogue.Read("outbox.yaml", p.yaml, os.DirFS(p.dir))
	c, list := text.Parse()
	if c == nil {
		t.Fatal(printed(list, text.Files))
	}
	return c, text
}

// export returns the name of a file with the exported catalogue.
func (p project) export(t *testing.T, format string) string {
	t.Helper()
	c, text := p.parse(t)
	c.ExportFull = p.isFull
	document, err := exporter.Render(format, c, text)
	must(t, err)
	return write(t, t.TempDir(), "export.json", document)
}

func imported(t *testing.T, files ...string) (project, diag.List) {
	t.Helper()
	dir := t.TempDir()
	r, err := importer.Import(t.Context(),
		importer.Options{Dir: dir, Files: files, Name: "outbox.yaml"})
	must(t, err)
	for _, d := range r.Diagnostics {
		if d.Severity == diag.Error {
			t.Fatal(printed(diag.List{d}, r.Sources))
		}
	}
	for _, f := range r.Files {
		write(t, dir, f.Name, f.Data)
	}
	return project{dir: dir, yaml: r.Files[0].Data}, r.Diagnostics
}

func decoded(text string) any {
	v, _ := jsonschema.UnmarshalJSON(strings.NewReader(text))
	return v
}

var sameNumber = cmp.Comparer(func(a, b json.Number) bool {
	x, _ := new(big.Rat).SetString(a.String())
	y, _ := new(big.Rat).SetString(b.String())
	return x.Cmp(y) == 0
})

// trial is a payload, and what the generated code made of it.
type trial struct{ Event, In, Out, ReadError, WriteError string }

// recode compiles a catalogue's events, and has them decode and encode each payload.
func recode(t *testing.T, c *catalogue.Catalogue, trials []trial) []trial {
	t.Helper()
	pkg, err := filepath.Abs("testdata/recode")
	must(t, err)
	c.Go.Package = "main"
	files, err := golang.Emit(c, "example.com/events")
	must(t, err)
	index := []byte("package main\nvar events = map[string]any{\n")
	for _, e := range c.Events {
		index = fmt.Appendf(index, "%q: new(%[1]s),\n", e.GoName)
	}
	dir := t.TempDir()
	added := map[string]string{pkg + "/index.go": write(t, dir, "index.go", append(index, '}'))}
	for _, f := range files {
		name := filepath.Base(f.Path)
		if corpus.IsItsOwn(name) && filepath.Dir(f.Path) == c.Go.Dir {
			added[filepath.Join(pkg, name)] = write(t, dir, name, f.Content)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": added})
	must(t, err)
	input, err := json.Marshal(trials)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "go", "run", "-gcflags=-N -l", "-overlay",
		write(t, dir, "overlay.json", overlay), pkg)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	output, err := cmd.Output()
	must(t, err)
	must(t, json.Unmarshal(output, &trials))
	return trials
}
