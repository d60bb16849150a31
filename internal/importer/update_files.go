package importer

import (
	"bytes"
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing/fstest"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// update returns Options.Existing and the files that it includes, with the fields and types of a
// fresh import. It returns nil on failure.
func (c *converter) update(root *source.Node) []File {
	existing := []File{{c.Name, c.Existing}}
	text := catalogue.Read(c.Name, c.Existing, c.ExistingDir)
	for _, name := range text.Included {
		existing = append(existing, File{name, text.Files[name]})
	}
	if c.failed || !c.isValid(text) {
		return nil
	}
	files, err := c.updateFiles(existing, root)
	if err != nil {
		c.fail(diag.Pos{File: c.Name, Line: 1, Column: 1}, "cannot update the catalogue: %v", err)
		return nil
	}
	dir := maps.Clone(c.recorded.onDisk)
	for name, data := range text.Files { // for the schemas of events that this import lacks
		dir[name] = &fstest.MapFile{Data: data}
	}
	for _, f := range files {
		dir[f.Name] = &fstest.MapFile{Data: f.Data}
	}
	if !c.isValid(catalogue.Read(c.Name, files[0].Data, dir)) {
		return nil
	}
	for i, f := range existing {
		c.sources[f.Name] = f.Data // The warnings point into the existing files.
		if !bytes.Equal(files[i].Data, f.Data) {
			files[i].Data, _ = source.Format(f.Name, files[i].Data)
		}
	}
	if !bytes.Equal(files[0].Data, c.Existing) { // A file without changes keeps its bytes.
		files[0].Data = c.appendSeen(files[0].Data)
	}
	return files
}

// isValid reports the errors of a catalogue, and returns whether there are none.
func (c *converter) isValid(text *catalogue.Text) bool {
	for _, i := range text.Imports {
		i.Copy = nil // A stale copy is no obstacle, because generate replaces it.
	}
	_, mistakes := text.Parse()
	mistakes = slices.DeleteFunc(mistakes, isHarmless)
	maps.Copy(c.sources, text.Files)
	c.list.Add(mistakes...)
	return len(mistakes) == 0
}

// updateFiles edits each declaration in the file that has it, and adds new declarations to the
// first file. A file without changes keeps its bytes.
func (c *converter) updateFiles(existing []File, root *source.Node) ([]File, error) {
	var fresh yaml.Node
	if err := yaml.Unmarshal(source.Marshal(root), &fresh); err != nil {
		return nil, err
	}
	u := updater{converter: c, fresh: fresh.Content[0], files: map[*yaml.Node]string{}}
	documents, before := make([]yaml.Node, len(existing)), make([][]byte, len(existing))
	var roots []*yaml.Node
	for i, f := range existing {
		err := yaml.Unmarshal(f.Data, &documents[i])
		if err != nil {
			return nil, err
		}
		markBlankLines(&documents[i], strings.Split(string(f.Data), "\n"))
		u.noteFile(&documents[i], f.Name)
		roots = append(roots, documents[i].Content...)
		before[i], err = encodeDocument(&documents[i])
		if err != nil {
			return nil, err
		}
	}
	u.old = roots[0]
	u.sectionsWith(roots[1:])
	files := slices.Clone(existing)
	for i := range files {
		after, err := encodeDocument(&documents[i])
		if err != nil {
			return nil, err
		}
		if !bytes.Equal(after, before[i]) {
			files[i].Data = after
		}
	}
	return files, nil
}

func (u updater) noteFile(n *yaml.Node, name string) {
	u.files[n] = name
	for _, inner := range n.Content {
		u.noteFile(inner, name)
	}
}

// sectionsWith updates the catalogue while it also holds the declarations of the included files.
// The nodes are shared, so the edits reach those files.
func (u updater) sectionsWith(included []*yaml.Node) {
	sections := []string{"types", "events", "schemas"}
	for _, key := range sections {
		for _, root := range included {
			if section := child(root, key); section != nil {
				all := ensure(u.old, key)
				all.Content = append(all.Content, section.Content...)
			}
		}
	}
	u.sections()
	for _, key := range sections {
		all := ensure(u.old, key)
		all.Content = slices.DeleteFunc(all.Content, func(n *yaml.Node) bool {
			return u.fileOf(n) != u.Name
		})
		if len(all.Content) == 0 && all.Line == 0 { // ensure has added the section
			put(u.old, key, nil)
		}
	}
}

// fileOf returns the name of the file that a node was read from, or the main file for a new node.
func (u updater) fileOf(n *yaml.Node) string { return cmp.Or(u.files[n], u.Name) }

func encodeDocument(document *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err := cmp.Or(encoder.Encode(document), encoder.Close())
	return blankMarks.ReplaceAll(out.Bytes(), []byte("\n")), err
}

// The YAML library drops blank lines, so they pass through it as comments.
const blankMark = "#outboxgen:blank"

var blankMarks = regexp.MustCompile(`\n* *` + blankMark)

func markBlankLines(n *yaml.Node, lines []string) {
	for i, key := range n.Content {
		markBlankLines(key, lines)
		marked := strings.TrimSpace(blankMark + "\n" + key.HeadComment)
		above := key.Line - 2 - strings.Count(marked, "\n")
		if n.Kind == yaml.MappingNode && n.Style != yaml.FlowStyle && i > 0 && i%2 == 0 &&
			above >= 0 && above < len(lines) && strings.TrimSpace(lines[above]) == "" {
			key.HeadComment = marked
		}
	}
}
