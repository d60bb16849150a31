package compat_test

import (
	"flag"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

var update = flag.Bool("update", false, "rewrite the expected results in testdata")

// today is the day on which the cases are compared.
var today = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// required are the keys that a catalogue of a case gets if it lacks them.
var required = []struct{ key, line string }{
	{"outboxgen", "outboxgen: 1\n"},
	{"service", "service: shop/orders\n"},
	{"go", "go: {package: events, dir: internal/events}\n"},
	{"database", "database: {engine: postgresql}\n"},
	{"defaults", "defaults: {topic: shop.orders}\n"},
}

func complete(yaml string) string {
	for _, r := range required {
		if !regexp.MustCompile(`(?m)^` + r.key + `:`).MatchString(yaml) {
			yaml += r.line
		}
	}
	return yaml
}

func parse(t *testing.T, name, yaml string) *catalogue.Catalogue {
	t.Helper()
	c, list := catalogue.Parse(name, []byte(yaml))
	if c == nil {
		t.Fatalf("%s: %+v in\n%s", name, list[0], yaml)
	}
	return c
}

// print returns diagnostics as people see them.
func print(t *testing.T, list diag.List, texts ...*catalogue.Text) string {
	t.Helper()
	sources := map[string][]byte{}
	for _, text := range texts {
		maps.Copy(sources, text.Files)
	}
	var b strings.Builder
	if err := diag.WriteText(&b, list, sources); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// compare returns what is said of a change: diagnostics first, then what breaks nobody.
func compare(t *testing.T, before, after string) (string, []compat.Change) {
	t.Helper()
	oldText := catalogue.Read("main:outbox.yaml", []byte(complete(before)), nil)
	newText := catalogue.Read("outbox.yaml", []byte(complete(after)), nil)
	next, list := newText.Parse()
	if next == nil {
		return print(t, list, newText), nil
	}
	old := parse(t, oldText.Name, complete(before))
	changes := compat.Compare(lock.Normalise(old), lock.Normalise(next))
	list = compat.Accept(changes, next.Exceptions, today)
	list.Add(compat.Diagnose(changes, oldText, newText)...)
	text := print(t, list, oldText, newText)
	for _, c := range changes {
		if c.Rule == "" {
			text += c.Line() + "\n"
		}
	}
	return text, changes
}

// testedElsewhere are the rules that a change of two catalogues alone cannot break: migrations have
// files.
var testedElsewhere = []string{diag.MigrationImmutable}

// Each archive of testdata has cases: NAME/before.yaml, NAME/after.yaml, and what is said of the
// change in NAME/want.
func TestChanges(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	reported := map[string]bool{}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i+2 < len(archive.Files); i += 3 {
			name := path.Dir(archive.Files[i].Name)
			before, after := archive.Files[i].Data, archive.Files[i+1].Data
			got, changes := compare(t, string(before), string(after))
			for _, c := range changes {
				reported[c.Rule] = true
			}
			want := &archive.Files[i+2]
			if path.Join(name, "want") != path.Clean(want.Name) {
				t.Fatalf("%s: %s is not the result of %s", file, want.Name, name)
			}
			if *update {
				want.Data = []byte(got)
			} else if diff := cmp.Diff(string(want.Data), got); diff != "" {
				t.Errorf("%s, %s (-want +got):\n%s", file, name, diff)
			}
		}
		if *update {
			if err := os.WriteFile(file, txtar.Format(archive), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, r := range diag.Rules() {
		if r.Category.Compares() && !reported[r.ID] && !slices.Contains(testedElsewhere, r.ID) {
			t.Errorf("no case breaks %s", r.ID)
		}
	}
}

var (
	caughtBy = regexp.MustCompile(`(?m)^Caught by ([A-Z_]+)`)
	proof    = regexp.MustCompile(`\(([a-z]+/[^)]+)\)`) // a path in this repository
)

// An incident says which rule catches it, or that no rule has to: then no reader may be broken.
func TestIncidentsAreCaughtAsTheySay(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/incidents/[0-9]*.txtar")
	if err != nil || len(files) < 17 {
		t.Fatalf("got %d incidents and error %v, want 17", len(files), err)
	}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		comment := string(archive.Comment)
		rule := ""
		if m := caughtBy.FindStringSubmatch(comment); m != nil {
			rule = m[1]
		} else if !strings.Contains(comment, "\nPrevented: ") &&
			!strings.Contains(comment, "\nLet through: ") {
			t.Errorf("%s does not say what becomes of it", file)
		}
		var changes []compat.Change
		if len(archive.Files) > 0 {
			_, changes = compare(t, string(archive.Files[0].Data), string(archive.Files[1].Data))
		}
		caught := false
		for _, c := range changes {
			caught = caught || c.Breaking() && c.Rule == rule
			if rule == "" && c.Breaks&(compat.OldReaders|compat.NewReaders) != 0 {
				t.Errorf("%s: %s breaks readers", file, c.Rule)
			}
		}
		if rule != "" && !caught {
			t.Errorf("%s: %s does not catch it", file, rule)
		}
		for _, path := range proof.FindAllStringSubmatch(comment, -1) {
			if _, err := os.Stat(filepath.Join("../..", path[1])); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
}
