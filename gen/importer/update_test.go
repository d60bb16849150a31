package importer_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/importer"
)

var seeds = flag.Uint64("seeds", 24, "the number of random schema sets in each format")

// Each seed imports several teams' schemas, edits the catalogue as a team would, and then updates
// it after one change at a time.
func TestUpdateChangesOnlyWhatItsMessagesReach(t *testing.T) {
	t.Parallel()
	for name, format := range schemaFormats {
		for seed := range *seeds {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				p := newProject(t, format, seed)
				if seed%3 == 0 {
					p.forgetOrigins()
				}
				if p.isDeep {
					p.markInnermostStructs()
					p.moveToSharedChain()
				}
				p.editAsTeam()
				for range 4 {
					p.changeMessage()
				}
				p.addTeam("depots") // Its files sort first.
				p.editAsTeam()
				for range 4 {
					p.changeMessage()
				}
			})
		}
	}
}

// project is a directory with schemas and the catalogue that was imported from them.
type project struct {
	*testing.T
	schemaSet
	format    schemaFormat
	dir, text string
	events    []*message
}

func newProject(t *testing.T, format schemaFormat, seed uint64) *project {
	p := &project{T: t, format: format, dir: t.TempDir()}
	p.Rand = rand.New(rand.NewPCG(seed, 109))
	p.isDeep = seed%2 == 1
	p.schemaSet.addTeam(sharedTeam)
	p.events = slices.Concat(p.schemaSet.addTeam("orders"), p.schemaSet.addTeam("stock"))

	r := p.run(p.events)
	if r.Files == nil {
		t.Fatalf("the first import fails: %v", r.Diagnostics)
	}
	p.text = string(r.Files[0].Data)
	return p
}

// run writes the schemas, and imports the files of some events.
func (p *project) run(events []*message) importer.Result {
	for name, text := range p.format.write(&p.schemaSet) {
		must(p.T, os.MkdirAll(filepath.Dir(filepath.Join(p.dir, name)), 0o700))
		must(p.T, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}
	o := importer.Options{Dir: p.dir, Name: "outbox.yaml", Service: "shop", Topic: "shop"}
	for _, e := range events {
		o.Files = append(o.Files, p.format.fileOf(e))
	}
	slices.Sort(o.Files)
	o.Files = slices.Compact(o.Files)
	if p.text != "" {
		o.Existing, o.ExistingDir = []byte(p.text), os.DirFS(p.dir)
	}
	r, err := importer.Import(p.Context(), o)
	must(p.T, err)
	return r
}

var laterComment = regexp.MustCompile(`(?m)^ *# (imported from .*|.* has seen: .*#.*)\n`)

// forgetOrigins leaves the catalogue as release 0.7 imported it.
func (p *project) forgetOrigins() {
	p.text = laterComment.ReplaceAllString(p.text, "")
}

// hasOrigins reports whether an update may be given only some of the files. Without origins, it can
// tell namesakes apart only if it has all of them.
func (p *project) hasOrigins() bool { return strings.Contains(p.text, "# imported from") }

// editAsTeam renames types and constants, and marks fields as personal data.
func (p *project) editAsTeam() {
	var document yaml.Node
	must(p.T, yaml.Unmarshal([]byte(p.text), &document))
	renamed := map[string]string{}
	var edit func(n *yaml.Node, key string)
	edit = func(n *yaml.Node, key string) {
		for i, inner := range n.Content {
			if n.Kind == yaml.MappingNode && i%2 == 1 {
				edit(inner, n.Content[i-1].Value)
			} else {
				edit(inner, "")
			}
			if p.IntN(3) > 0 {
				continue
			}

			p.counter++
			switch {
			case key == "types" && i%2 == 0:
				renamed[inner.Value] = fmt.Sprint("Our", p.counter)
			case key == "enum":
				value := slices.Concat([]*yaml.Node{inner}, inner.Content)
				n.Content[i] = flowMapping(fmt.Sprint("Named", p.counter), value[len(value)-1])
			case (key == "fields" || key == "payload") && i%2 == 1:
				n.Content[i] = withMark(inner)
			}
		}
	}
	edit(&document, "")
	rename(&document, renamed)
	p.save(&document)
}

// markInnermostStructs marks a field in some of the structs that end a chain. The structs that hold
// them have no marks of their own, so only a search to the full depth finds these.
func (p *project) markInnermostStructs() {
	var document yaml.Node
	must(p.T, yaml.Unmarshal([]byte(p.text), &document))

	types := valueOf(document.Content[0], "types")
	for entry := range slices.Chunk(types.Content, 2) {
		isInnermost := strings.HasSuffix(valueOf(entry[1], "doc").Value, ".Contact")
		if isInnermost && p.IntN(2) == 0 {
			fields := valueOf(entry[1], "fields")
			fields.Content[1] = withMark(fields.Content[1])
		}
	}
	p.save(&document)
}

// valueOf returns the value of a key in a mapping, or an empty node.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for entry := range slices.Chunk(mapping.Content, 2) {
		if entry[0].Value == key {
			return entry[1]
		}
	}
	return new(yaml.Node)
}

func (p *project) save(document *yaml.Node) {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	must(p.T, encoder.Encode(document))
	p.text = text.String()
}

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func flowMapping(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle,
		Content: []*yaml.Node{scalar(key), value}}
}

func withMark(field *yaml.Node) *yaml.Node {
	if field.Kind != yaml.MappingNode {
		field = flowMapping("type", field)
	}
	if !slices.ContainsFunc(field.Content, func(n *yaml.Node) bool { return n.Value == "pii" }) {
		field.Content = append(field.Content, scalar("pii"), scalar("true"))
	}
	return field
}

var typeName = regexp.MustCompile(`^\[?(\w+)\]?\??$`)

func rename(n *yaml.Node, names map[string]string) {
	if m := typeName.FindStringSubmatch(n.Value); m != nil && names[m[1]] != "" {
		n.Value = strings.Replace(n.Value, m[1], names[m[1]], 1)
	}
	for _, inner := range n.Content {
		rename(inner, names)
	}
}

// changeMessage changes a message, and updates the events that it reaches and some of the others.
func (p *project) changeMessage() {
	changed := p.messages[p.IntN(len(p.messages))]
	isReached := func(e *message) bool { return e.reaches(changed) }
	events := slices.DeleteFunc(slices.Clone(p.events),
		func(e *message) bool { return !isReached(e) && p.IntN(2) == 0 })
	if len(events) == 0 || !p.hasOrigins() {
		events = p.events
	}

	before := p.payloads()
	var former member
	if changed.fields != nil {
		former = *changed.fields[len(changed.fields)-1]
	}
	paths := changed.paths("")
	isRetyped := p.change(changed)
	if isRetyped && p.format.sharesTypes && slices.Equal(paths, changed.paths("")) {
		*changed.fields[len(changed.fields)-1] = former // The two messages count as one.
		return
	}
	r := p.run(events)
	if isRetyped && r.Files == nil && strings.Contains(fmt.Sprint(r.Diagnostics), "pii field") {
		*changed.fields[len(changed.fields)-1] = former // The update could not place a mark.
		return
	}
	p.accept(r, events, before, isReached)
}

// moveToSharedChain gives a field the shared team's chain instead of its own team's. That chain
// also gains a field, so that the two differ. It lacks no field, so every mark has a place.
func (p *project) moveToSharedChain() {
	before, shared := p.payloads(), p.chainOf(sharedTeam)
	p.addField(shared, "extra", nil)
	fields := p.events[0].fields
	fields[len(fields)-1].target = shared

	p.accept(p.run(p.events), p.events, before, func(e *message) bool { return e.reaches(shared) })
}

func (p *project) addTeam(team string) {
	before := p.payloads()
	added := p.schemaSet.addTeam(team)
	p.events = append(p.events, added...)
	events := p.events
	if p.IntN(2) == 0 && p.hasOrigins() {
		events = added
	}
	p.accept(p.run(events), events, before, func(e *message) bool { return e.team == team })
}

// accept checks the result of an update, and makes it the project's catalogue.
func (p *project) accept(
	r importer.Result, events []*message, before map[string]payload, isReached func(*message) bool,
) {
	if r.Files == nil {
		p.Fatalf("the update fails: %v\n%s", r.Diagnostics, p.text)
	}
	change := cmp.Diff(p.text, string(r.Files[0].Data))
	p.text = string(r.Files[0].Data)

	after := p.payloads()
	for _, e := range p.events {
		was, is := before[e.fullName()], after[e.fullName()]
		got, want := slices.Sorted(maps.Keys(is)), slices.Sorted(slices.Values(e.paths("")))
		if !slices.Equal(got, want) {
			p.Fatalf("%s has %v, want %v; the update:\n%s", e.fullName(), got, want, change)
		}
		if diff := cmp.Diff(was, is); diff != "" && !isReached(e) {
			p.Fatalf("%s changes:\n%s\nthe update:\n%s", e.fullName(), diff, change)
		}
		for path, now := range is {
			if was[path].IsMarked && !now.IsMarked {
				p.Fatalf("%s loses the mark of %s; the update:\n%s", e.fullName(), path, change)
			}
		}
	}

	again := p.run(events)
	if len(again.Diagnostics) > 0 {
		p.Fatalf("a second update reports %v", again.Diagnostics)
	}
	if diff := cmp.Diff(p.text, string(again.Files[0].Data)); diff != "" {
		p.Fatalf("a second update changes the catalogue:\n%s", diff)
	}
}

// payload describes each field and enum value of an event, by its path.
type payload map[string]part

type part struct {
	GoNames  string
	IsMarked bool // it is personal data, or lies within some
}

// payloads returns the catalogue's events by the full names of their messages.
func (p *project) payloads() map[string]payload {
	c, list := catalogue.Read("outbox.yaml", []byte(p.text), os.DirFS(p.dir)).Parse()
	if c == nil {
		var text strings.Builder
		must(p.T, diag.WriteText(&text, list, nil))
		p.Fatalf("the catalogue is invalid:\n%s%s", &text, p.text)
	}
	all := map[string]payload{}
	for _, e := range c.Events {
		if all[e.Doc] != nil {
			p.Fatalf("%s has two events:\n%s", e.Doc, p.text)
		}
		all[e.Doc] = payload{}
		all[e.Doc].add(e.Fields, "", part{GoNames: e.GoName})
	}
	return all
}

func (all payload) add(fields []*catalogue.Field, prefix string, owner part) {
	for _, f := range fields {
		t := f.Type
		for t.Elem != nil {
			t = *t.Elem
		}
		path := prefix + f.JSONName
		this := part{owner.GoNames + "." + f.GoName, owner.IsMarked || f.PII}
		if t.Named == nil {
			all[path] = this
			continue
		}

		this.GoNames += " " + t.Named.GoName
		all[path] = this
		all.add(t.Named.Fields, path+".", this)
		if t.Named.Enum != nil {
			for _, v := range t.Named.Enum.Values {
				all[path+"."+v.Value] = part{GoNames: v.GoName}
			}
		}
	}
}
