//go:build servers

package compat_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/golang"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/testutil/builddir"
)

var (
	seed        = flag.Uint64("seed", 1, "seed of the differential test")
	mutantCount = flag.Int("mutants", 300, "how many accepted changes the differential test builds")
)

// genome is a small catalogue: its types, the fields of its one event, and "reserved". A § in a
// type's name stands for the mutant's number, so that all mutants fit in one package.
type genome map[string]string

// fieldFamilies are declarations of a field. Those of one family are nearly compatible.
var fieldFamilies = [][]string{
	{`int32`, `int64`, `float64`, `"int32?"`, `{type: int32, max: 100}`, `{type: int32, max: 101}`,
		`{type: int32, min: 0}`, `{type: int32, min: 1}`, `{type: int32, max: 2147483647}`,
		`{type: int32, multiple_of: 1}`, `{type: int32, default: 0}`, `{type: int32, default: 6}`,
		`{type: int64, encode: string}`, `{type: int32, const: 0}`, `{const: 0}`, `{const: 6}`},
	{`Count§`, `"Count§?"`, `{type: Count§, multiple_of: 2}`, `{type: Count§, multiple_of: 3}`,
		`{type: Count§, multiple_of: 6}`, `{type: Count§, max: 100}`, `{type: Count§, default: 0}`},
	{`string`, `"string?"`, `"string|null"`, `"string?|null"`, `{type: string, default: ""}`,
		`{type: string, default: A}`, `{type: string, min_length: 0}`, `{const: A}`, `uuid`, `json`,
		`{type: string, max_length: 2}`, `{type: string, format: email}`, `"json?"`, `bytes`,
		`{type: "string?", max_length: 2}`, `{type: "string?", deprecated: Gone.}`},
	{`Code§`, `{type: Code§, pattern: "^A"}`, `{type: Code§, pattern: "^[A-Z]+$"}`, `[Code§]`,
		`{type: Code§, max_length: 2}`, `{type: Code§, format: hostname}`},
	{`bool`, `"bool?"`, `{type: bool, default: false}`, `{type: bool, default: true}`},
	{`Way§`, `"Way§?"`, `{type: Way§, default: web}`, `{type: Way§, const: web}`, `{const: web}`},
	{`[int32]`, `"[int32]?"`, `["int32?"]`, `{type: [int32], max_items: 1}`, `{string: int32}`,
		`{type: [int32], min_items: 1}`, `{type: [int32], min_items: 0}`,
		`{type: "[int32]?", min_items: 1}`},
	{`Part§`, `"Part§?"`, `[Part§]`},
	{`Pay§`, `"Pay§?"`},
}

// alleles are the other declarations. "" omits one.
var alleles = map[string][]string{
	"Count§": {`{type: int32}`, `{type: int64}`, `{type: int32, multiple_of: 2}`,
		`{type: int32, multiple_of: 3}`, `{type: int32, multiple_of: 4}`, `{type: int32, max: 100}`,
		`{type: int32, max: 101}`},
	"Code§": {`{type: string}`, `{type: string, pattern: "^[A-Z]+$"}`,
		`{type: string, pattern: "^[A-Z0-9]+$"}`, `{type: string, max_length: 2}`,
		`{type: string, max_length: 3}`, `{type: string, format: ipv4}`},
	"Way§": {`{enum: [web, fax]}`, `{enum: [web], reserved: [fax]}`, `{enum: [web], open: true}`,
		`{enum: [web, fax], open: true}`, `{enum: [web], reserved: [fax], open: true}`},
	"Part§": {`{fields: {x: int32}}`, `{fields: {x: "int32?"}}`, `{fields: {x: int32, z: bool}}`,
		`{fields: {x: int32, z: "Part§?"}}`, `{fields: {x: int32}, reserved: [z]}`,
		`{fields: {x: int32, z: {type: bool, default: true}}}`,
		`{fields: {x: {type: int32, max: 100}}}`},
	"Pay§": {`{union: {tag: kind, of: {cash: {}, card: Part§}}}`,
		`{union: {tag: kind, of: {cash: {}}}, reserved: [card]}`,
		`{union: {tag: kind, of: {cash: {}, card: Part§}}, open: true}`,
		`{union: [Part§, Code§]}`, `{union: [Part§, Code§, Count§]}`},
	"others": {``, ``, ``, ``, `{type: {string: json}, rest: true}`,
		`{type: {string: string}, rest: true}`, `{type: {string: json}, rest: true, min_items: 1}`,
		`{type: {string: string}, rest: true, max_items: 1}`},
}

// mutant is a change to a catalogue. If folded is set, the old event was deprecated and becomes a
// previous name of the new one, so only the new reader has to accept the other side's values.
type mutant struct {
	old, next genome
	folded    bool
}

func mutate(r *rand.Rand) mutant {
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	family := slices.Concat(fieldFamilies[r.IntN(len(fieldFamilies))], []string{""})
	m := mutant{old: genome{"a": pick(family)}, folded: r.IntN(8) == 0}
	var used []string
	for _, name := range []string{"Pay§", "Part§", "Code§", "Count§", "Way§", "others"} {
		if name == "others" || strings.Contains(family[0]+m.old["Pay§"], name) {
			m.old[name], used = pick(alleles[name]), append(used, name)
		}
	}
	m.next = maps.Clone(m.old)
	for range 1 + r.IntN(2) {
		if name := pick(used); name != "others" || r.IntN(10) == 0 {
			m.next[name] = pick(alleles[name])
		} else if m.next["a"] = pick(family); m.next["a"] == "" && m.old["a"] != "" {
			m.next["reserved"] = "[a]"
		}
	}
	return m
}

// render returns a catalogue in which genome i declares the event m<i>.done@1. With a codec, each
// event has its own topic and a derived schema.
func render(codec string, genomes ...genome) string {
	var types, events, topics strings.Builder
	if codec != "" {
		topics.WriteString("export: {avro: schemas, proto: schemas}\ntopics:\n")
	}
	for i, g := range genomes {
		number := strings.NewReplacer("§", strconv.Itoa(i))
		payload, more := `id: {type: "string?", max_length: 9}`, ""
		for _, name := range slices.Sorted(maps.Keys(g)) {
			switch entry := number.Replace(name + ": " + g[name]); {
			case g[name] == "":
			case strings.HasSuffix(name, "§"):
				fmt.Fprintf(&types, "  %s\n", entry)
			case name == "reserved":
				more = ", " + entry
			default:
				payload += ", " + entry
			}
		}
		if codec != "" {
			fmt.Fprintf(&topics, "  t%d: {codec: %s}\n", i, codec)
			more += fmt.Sprintf(", topic: t%d, schema: {numbers: [%s]}", i, fieldNumbers)
		}
		fmt.Fprintf(&events, "  m%d.done@1: {payload: {%s}%s}\n", i, payload, more)
	}
	return complete("types:\n  Unused: {type: bool}\n" + types.String() +
		"events:\n" + events.String() + topics.String())
}

// passes reports whether both catalogues are valid and outboxgen breaking accepts the change.
func (m mutant) passes(codec string) bool {
	before, _ := catalogue.Parse("outbox.yaml", []byte(render(codec, m.old)))
	after, _ := catalogue.Parse("outbox.yaml", []byte(render(codec, m.next)))
	if before == nil || after == nil {
		return false
	}
	after.KeepRemoved(lock.Normalise(before).Definitions())
	old, next := lock.Normalise(before), lock.Normalise(after)
	if m.folded {
		const name, former = "m0.done@1", "m0.begun@1"
		removed, kept := old.Events[name], next.Events[name]
		removed.Deprecated = "Gone."
		old.Events[former], old.Events[name] = removed, kept
		kept.PreviousNames = []string{former}
		next.Events[name] = kept
	}
	// These two warnings ask the producer not to write some values, and the test writes them all.
	return !slices.ContainsFunc(compat.Compare(old, next), func(c compat.Change) bool {
		return c.Breaking() || c.Rule == diag.EnumClosedToOpen || c.Rule == diag.FieldSameType
	})
}

// controls are incompatible changes that the generated code must expose.
var controls = []mutant{
	{old: genome{"a": `{type: int32, max: 100}`}, next: genome{"a": `{type: int32, max: 101}`}},
	{old: genome{"a": `string`}, next: genome{"a": `{type: string, max_length: 2}`}},
	{old: genome{}, next: genome{"a": `{type: bool, default: true}`}},
}

func TestAcceptedChangesAreReadableByGeneratedCode(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(*seed, 0))
	mutants, seen := slices.Concat(controls, removals(), besideRest()), map[string]bool{}
	for attempt := 0; len(mutants) < len(controls)+*mutantCount; attempt++ {
		if attempt > 100**mutantCount {
			t.Fatalf("the gate accepted only %d changes", len(mutants)-len(controls))
		}
		if m := mutate(r); !maps.Equal(m.old, m.next) && !seen[fmt.Sprint(m)] {
			seen[fmt.Sprint(m)] = true
			if m.passes("") {
				mutants = append(mutants, m)
			}
		}
	}
	results := crossRead(t, mutants)
	if len(results) != len(mutants) {
		t.Fatalf("got %d results for %d mutants", len(results), len(mutants))
	}
	payloads := 0
	for i, result := range results {
		n, err := strconv.Atoi(result)
		payloads += n
		if isControl := i < len(controls); (err != nil) != isControl {
			t.Errorf("seed %d, control %t: %s\n%+v", *seed, isControl, result, mutants[i])
		}
	}
	t.Logf("%d changes drawn, %d accepted, %d payloads read", len(seen), *mutantCount, payloads)
}

// programPath is the module of testdata/crossread, which imports the runtime's internal packages.
const programPath = "github.com/outboxgen/outboxgen/runtime/crossread"

// crossRead generates both sides of all mutants, and runs testdata/crossread on them. For each, it
// returns the number of payloads exchanged or the first failure.
func crossRead(t *testing.T, mutants []mutant) []string {
	sides := map[string][]genome{}
	table := fmt.Sprintf("package main\nimport (%q; %q)\nfunc main() {\n",
		programPath+"/before", programPath+"/after")
	for i, m := range mutants {
		sides["before"] = append(sides["before"], m.old)
		sides["after"] = append(sides["after"], m.next)
		table += fmt.Sprintf("report(before.M%dDoneV1{}, after.M%[1]dDoneV1{}, %t, %[1]d)\n",
			i, m.folded)
	}
	// Imported packages contain only payloads, so they build without a driver or sqlc.
	host := parse(t, "outbox.yaml", render("", genome{}))
	for name, genomes := range sides {
		i := &catalogue.Import{Name: name, Contract: parse(t, name, render("", genomes...))}
		i.Contract.Go = catalogue.Go{Package: name, Dir: name}
		for _, e := range i.Contract.Events {
			e.Import = i
		}
		host.Imports = append(host.Imports, i)
	}
	files, err := golang.Emit(host, programPath)
	if err != nil {
		t.Fatal(err)
	}
	module := fstest.MapFS{"main.go": {Data: []byte(table + "}\n")}}
	module["codecs.json"] = &fstest.MapFile{Data: codecCases(t, mutants)}
	for _, f := range files {
		module[f.Path] = &fstest.MapFile{Data: f.Content}
	}
	return strings.Split(strings.TrimSpace(runModule(t, module)), "\n")
}

func runModule(t *testing.T, module fstest.MapFS) string {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	module["go.mod"] = &fstest.MapFile{Data: []byte("module " + programPath + "\ngo 1.27.0\n")}
	module["go.work"] = &fstest.MapFile{Data: fmt.Appendf(nil, "go 1.27.0\nuse .\nuse %q\nuse %q\n",
		root, filepath.Join(root, "runtime", "registry"))}
	dir := builddir.New(t)
	err = errors.Join(os.CopyFS(dir, module), os.CopyFS(dir, os.DirFS("testdata/crossread")))
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", "run", "-mod=readonly", ".")
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(os.Environ(), "GOWORK="+filepath.Join(dir, "go.work"))
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go run: %v\n%s", err, &stderr)
	}
	return string(out)
}
