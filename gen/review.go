package gen

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/sql"
)

// The lines of .gitattributes beside the catalogue, and in the generated package.
var (
	rootAttributes = []string{
		"/" + lock.Name + " linguist-generated merge=union",
		"/outbox.schema.json linguist-generated",
	}
	packageAttributes = []string{
		"*.gen.go linguist-generated", "/" + sql.Package + "/** linguist-generated",
		"/" + contractName + " merge=union",
	}
)

// addAttributes tells git to collapse the generated code, the lock and the editors' schema in
// reviews, and to keep both branches' lines in the contract and the lock. A team's own file is left
// alone, and the first run says which lines it lacks. In a generated file, lines that the team or
// its tools have added are kept.
func (g *generator) addAttributes() {
	dir := path.Clean(g.catalogue.Go.Dir)
	lines := map[string][]string{".": rootAttributes}
	lines[dir] = slices.Concat(lines[dir], packageAttributes)
	if payloads := g.catalogue.Go.Payloads; payloads != "" {
		lines[payloads] = []string{"*.gen.go linguist-generated"}
	}
	for _, dir := range sortedKeys(lines) {
		name := path.Join(dir, ".gitattributes")
		data, err := fs.ReadFile(g.Dir, name)
		if err != nil || output.HasMarker(data, output.Marker) {
			text := "# " + output.Marker + "\n" + strings.Join(lines[dir], "\n") + "\n"
			g.add(name, withLines(data, text), output.Marker)
			g.next.Files[name] = output.Hash([]byte(text)) // without the team's lines
			continue
		}
		for _, line := range lines[dir] {
			if g.old.Catalogue == "" && !strings.Contains(string(data), line) {
				g.result.Notes = append(g.result.Notes,
					fmt.Sprintf("add this line to %s: %s", g.display(name), line))
			}
		}
	}
}

// withLines returns data, followed by the lines of text that it lacks.
func withLines(data []byte, text string) []byte {
	present := linesOf(string(data))
	for _, line := range linesOf(text) {
		if slices.Contains(present, line) {
			continue
		}
		if len(data) > 0 && data[len(data)-1] != '\n' {
			data = append(data, '\n')
		}
		data = append(data, line+"\n"...)
	}
	return data
}

func linesOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
}

// hasOwnAttributes reports whether a file is a .gitattributes to which the team has added lines.
func (g *generator) hasOwnAttributes(name string) bool {
	if path.Base(name) != ".gitattributes" {
		return false
	}
	data, _ := fs.ReadFile(g.Dir, name) // It may have been deleted.
	generated := slices.Concat(rootAttributes, packageAttributes)
	return slices.ContainsFunc(linesOf(string(data)),
		func(line string) bool { return line[0] != '#' && !slices.Contains(generated, line) })
}

// filesToReview returns the planned files that describe what other services and the database will
// see.
func (g *generator) filesToReview() []string {
	names := []string{path.Join(g.catalogue.Go.Dir, contractName)}
	if g.catalogue.Migrations.Dir == "" {
		return append(names, path.Join(g.sqlDir(), sql.SchemaFile))
	}
	for _, m := range g.next.Migrations {
		names = append(names, m.File)
		if stem, ok := strings.CutSuffix(m.File, ".up.sql"); ok {
			names = append(names, stem+".down.sql")
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
