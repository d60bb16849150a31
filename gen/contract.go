package gen

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/internal/canonical"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// contractName is the file that says what other services rely on.
const contractName = "CONTRACT.md"

// adapterDir is the directory, below the generated package, into which package golang writes the
// adapter between the runtime and sqlc's queries.
const adapterDir = "internal/outboxstore"

// addContract adds CONTRACT.md, which reviewers read in place of the generated code. The lock lists
// the file without a hash, because nearly every change would alter the hash and make branches
// conflict.
func (g *generator) addContract() {
	name := path.Join(g.catalogue.Go.Dir, contractName)
	text := fmt.Sprintf("<!-- %s -->\n# Contract of %s\n\nOther services rely on these "+
		"definitions. `outboxgen diff` explains how a change affects them.\n\n```text\n%s```\n",
		output.Marker, g.catalogue.Service, contractBlocks(g.catalogue, g.next.Model))
	before, _ := fs.ReadFile(g.Dir, name) // It may not exist yet.
	if _, before = canonical.CutHeader(before); sameLines(string(before), text) {
		text = string(before) // Keep the file: a merge may have reordered or repeated lines.
	}
	g.add(name, []byte(text), output.Marker)
	g.next.Files[name] = ""
}

// contractBlocks returns a block of lines for each declaration. As in the lock, the blocks follow
// the catalogue's order and are separated by lines that never change, so that git merges changes to
// different declarations cleanly.
func contractBlocks(c *catalogue.Catalogue, m lock.Model) string {
	var b strings.Builder
	block := func(heading string, part lock.Model) {
		b.WriteString(strings.Join(append([]string{heading}, compat.Contract(part)...), "\n"))
		b.WriteString("\n\n")
	}
	inline, owned := map[*catalogue.Event][]string{}, map[string][]string{}
	for _, t := range c.Types {
		if t.Owner == "" {
			inline[t.Event] = append(inline[t.Event], t.Name)
		} else if t.Role == "" {
			owned[t.Owner] = append(owned[t.Owner], t.Name)
		}
	}
	if len(m.Propagate) > 0 {
		block("# Headers", lock.Model{
			Propagate: m.Propagate, Scope: m.Scope, FirstTenant: m.FirstTenant,
		})
	}
	block("# Events", lock.Model{})
	for _, e := range c.Events {
		block("## "+e.TypeName(), lock.Model{
			Events: pick(m.Events, e.TypeName()), Types: pick(m.Types, inline[e]...),
		})
	}
	block("# Types", lock.Model{})
	for _, name := range inline[nil] {
		block("## "+name, lock.Model{Types: pick(m.Types, name)})
	}
	block("# Consumers", lock.Model{})
	for _, consumer := range c.Consumers {
		block("## "+consumer.Name, lock.Model{Consumers: pick(m.Consumers, consumer.Name)})
	}
	for i, j := range c.Jobs {
		if i == 0 {
			block("# Jobs", lock.Model{})
		}
		name := j.TypeName()
		block("## "+name, lock.Model{
			Jobs: pick(m.Jobs, name), Types: pick(m.Types, owned[name]...),
		})
	}
	for i, e := range c.Endpoints {
		if i == 0 {
			block("# Endpoints", lock.Model{})
		}
		block("## "+e.Name, lock.Model{
			Endpoints: pick(m.Endpoints, e.Name), Types: pick(m.Types, owned[e.Name]...),
		})
	}
	return b.String() + personalBlock(c)
}

func pick[V any](all map[string]V, names ...string) map[string]V {
	picked := map[string]V{}
	for _, name := range names {
		picked[name] = all[name]
	}
	return picked
}

// sameLines reports whether two texts have the same lines, in any order and number.
func sameLines(a, b string) bool {
	distinct := func(s string) []string {
		lines := strings.Split(strings.ReplaceAll(s, "\r\n", "\n"), "\n")
		slices.Sort(lines)
		return slices.Compact(lines)
	}
	return slices.Equal(distinct(a), distinct(b))
}
