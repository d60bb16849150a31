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

// adapterDir is where golang.Emit puts the adapter, below the generated package.
const adapterDir = "internal/outboxstore"

// addContract adds the contract, which reviewers read in place of the generated code. The lock has
// no hash of it, because nearly every change would alter that.
func (g *generator) addContract() {
	name := path.Join(g.catalogue.Go.Dir, contractName)
	text := fmt.Sprintf("<!-- %s -->\n# Contract of %s\n\nOther services rely on these "+
		"definitions. `outboxgen diff` explains how a change affects them.\n\n```text\n%s```\n",
		output.Marker, g.catalogue.Service, contractBlocks(g.catalogue, g.next.Model))
	before, _ := fs.ReadFile(g.Dir, name) // It may not exist yet.
	if _, before = canonical.CutHeader(before); sameLines(string(before), text) {
		text = string(before) // A merge may have left them in another order, or a line twice.
	}
	g.add(name, []byte(text), output.Marker)
	g.next.Files[name] = ""
}

// contractBlocks returns a block of lines for each declaration. As in the lock, blocks are in the
// catalogue's order and between constant lines, so that changes to different ones merge cleanly.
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
