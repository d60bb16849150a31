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
	// The update may repair an event whose schema has moved, or has renamed its package.
	if c.failed || !c.isValid(text, diag.FileMissing, diag.WireFormat) {
		return nil
	}

	files, err := c.updateFiles(existing, root)
	if err != nil {
		c.fail(diag.Pos{File: c.Name, Line: 1, Column: 1}, "cannot update the catalogue: %v", err)
	}
	if c.hasChanged {
		c.noteImports()
	}
	c.dropSettledWarnings()
	if c.failed {
		c.notes = nil // They describe changes that are not made.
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
	for _, f := range existing {
		c.sources[f.Name] = f.Data // The warnings point into the existing files.
	}
	return files
}

// isValid reports the errors of a catalogue, except those of some rules, and returns whether there
// are none.
func (c *converter) isValid(text *catalogue.Text, ignored ...string) bool {
	for _, i := range text.Imports {
		i.Copy = nil // A stale copy is no obstacle, because generate replaces it.
	}
	_, mistakes := text.Parse()
	mistakes = slices.DeleteFunc(mistakes, func(d diag.Diagnostic) bool {
		return isHarmless(d) || slices.Contains(ignored, d.Rule)
	})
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
	u := newUpdater(c, fresh.Content[0])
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

	u.sectionsWith(roots[0], roots[1:])

	files := slices.Clone(existing)
	for i := range files {
		after, err := encodeDocument(&documents[i])
		if err != nil {
			return nil, err
		}
		if !bytes.Equal(after, before[i]) {
			files[i].Data = u.finishFile(files[i].Name, after)
		} else if u.needsComments() {
			files[i].Data = u.addComments(files[i].Name, files[i].Data)
		}
		c.hasChanged = c.hasChanged || !bytes.Equal(files[i].Data, existing[i].Data)
	}
	if c.hasChanged {
		c.notes.Add(u.reminders...)
	}
	return files, nil
}

// needsComments reports whether a file needs new comments even if nothing else in it changes. That
// is so if a schema has moved, or if Options.Messages leaves out a message that is not listed.
func (u *updater) needsComments() bool {
	if u.hasStaleOrigin || len(u.moves) > 0 {
		return true
	}
	return u.Messages != nil && u.omitsMessages && !bytes.Equal(u.writeSeen(u.Existing), u.Existing)
}

// finishFile formats a file that has been edited, and adds its comments.
func (u *updater) finishFile(name string, data []byte) []byte {
	if formatted, _ := source.Format(name, data); formatted != nil {
		data = formatted
	}
	return u.addComments(name, data)
}

func (u *updater) addComments(name string, data []byte) []byte {
	data = writeOrigins(data, u.comments)
	if name == u.Name {
		data = u.writeSeen(data)
	}
	return data
}

func (u *updater) noteFile(n *yaml.Node, name string) {
	u.files[n] = name
	for _, inner := range n.Content {
		u.noteFile(inner, name)
	}
}

// sectionsWith updates the catalogue while it also holds the declarations of the included files.
// The nodes are shared, so the edits reach those files.
func (u *updater) sectionsWith(main *yaml.Node, included []*yaml.Node) {
	sections := []string{"types", "events", "schemas"}
	for _, key := range sections {
		for _, root := range included {
			if section := child(root, key); section != nil {
				all := ensure(main, key)
				all.Content = append(all.Content, section.Content...)
			}
		}
	}
	u.sections(main)
	for _, key := range sections {
		all := ensure(main, key)
		all.Content = slices.DeleteFunc(all.Content, func(n *yaml.Node) bool {
			return u.fileOf(n) != u.Name
		})
		if len(all.Content) == 0 && all.Line == 0 { // ensure has added the section
			put(main, key, nil)
		}
	}
}

// fileOf returns the name of the file that a node was read from, or the main file for a new node.
func (u *updater) fileOf(n *yaml.Node) string { return cmp.Or(u.files[n], u.Name) }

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
