package gen

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/exporter"
	"github.com/outboxgen/outboxgen/gen/output"
)

// addExports adds the files that the catalogue's export key asks for. The lock lists them without
// hashes, which would conflict when branches merge.
func (g *generator) addExports() error {
	for _, x := range g.catalogue.Exports {
		if !slices.Contains(catalogue.ExportFormats(), x.Format) {
			g.addSchemas(x)
			continue
		}
		document, err := exporter.Render(x.Format, g.catalogue, g.text)
		if err != nil {
			return err
		}
		g.addExport(x.Path, x.Pos, document)
	}
	return nil
}

// addSchemas adds an Avro or Protobuf file for each event. If the catalogue names a package for its
// exports, the files must compile together. A schema that several events share is then written only
// once, and the schemas that they refer to are written too.
func (g *generator) addSchemas(x catalogue.Export) {
	isWhole := g.catalogue.ExportPackage != ""
	written := map[string]bool{} // by text
	add := func(name, text string) {
		if !isWhole || !written[text] {
			written[text] = true
			g.addSchema(x, name, text)
		}
	}
	for _, e := range g.catalogue.Events {
		for _, r := range e.SchemaReferences {
			if isWhole && e.ExportsAs(x.Format) && fs.ValidPath(r.Name) {
				add(strings.TrimSuffix(r.Name, ".proto"), r.Text)
			}
		}
	}
	for _, e := range g.catalogue.Events {
		if e.ExportsAs(x.Format) {
			text, _ := e.SchemaText() // Parse has reported any error.
			add(fmt.Sprintf("%s.v%d", e.Name, e.Version), text)
		}
	}
}

// addSchema adds one schema file. It skips a recorded Avro schema that is a union, because that is
// a JSON array, which has no place for the marker of generated files.
func (g *generator) addSchema(x catalogue.Export, name, text string) {
	name = x.Path + "/" + name
	switch members, isObject := strings.CutPrefix(text, "{"); {
	case x.Format == "proto":
		g.addExport(name+".proto", x.Pos, []byte("// "+output.Marker+"\n\n"+text))
	case isObject:
		g.addExport(name+".avsc", x.Pos, fmt.Appendf(nil, "{\n  \"x-generated\": %q,\n  %s\n",
			output.Marker, strings.TrimSpace(members)))
	}
}

func (g *generator) addExport(path string, pos diag.Pos, document []byte) {
	isTaken := func(f output.File) bool { return strings.EqualFold(f.Path, path) }
	if slices.ContainsFunc(g.plan.Files, isTaken) {
		g.result.Diagnostics.Add(diag.New(diag.DirPath, pos,
			"%s is the name of another generated file", path).WithHelp("choose another name"))
		return
	}
	g.add(path, document, output.Marker)
	g.next.Files[path] = ""
}
