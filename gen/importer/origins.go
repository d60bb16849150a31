package importer

import (
	"cmp"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/outboxgen/outboxgen/gen/source"
)

// An origin identifies the schema of an event or a type, because names in a catalogue are short and
// belong to the team. It is the full name of an Avro or Protobuf type, and otherwise a file and a
// name, such as api/orders.json#Address. A declaration keeps its origin in a comment, which every
// release can read. The event of a record needs no comment, since its keys name the record.

const (
	originComment = "# imported from "
	severalFiles  = "several files" // the origin of a type that stands for several equal types
)

var originLine = regexp.MustCompile(`^\s*` + originComment + `(.*\S)`)

// originIn returns the origin of a name in a document. It has no spaces or control characters.
func (c *converter) originIn(doc *document, name string) string {
	path, err := filepath.Rel(c.catalogueDir(), doc.path)
	if err != nil {
		path = doc.path
	}
	return (&url.URL{Path: filepath.ToSlash(path), Fragment: name}).String()
}

func (c *converter) catalogueDir() string { return cmp.Or(c.OutDir, c.Dir) }

// fileOfOrigin returns the absolute path in an origin, or "" if the origin is a full name.
func (c *converter) fileOfOrigin(origin string) string {
	parsed, err := url.Parse(origin)
	if err != nil || parsed.Fragment == "" {
		return ""
	}
	return filepath.Join(c.catalogueDir(), filepath.FromSlash(parsed.Path))
}

// assignEventOrigins gives each event another origin.
func (c *converter) assignEventOrigins() {
	taken := newNames()
	for _, e := range c.events {
		if e.definition != nil {
			e.origin = e.record
			continue
		}

		name := e.labels[0]
		if e.at.parent != nil && e.at.isDefinition() && e.at.key != name {
			name = e.at.key + "/" + name
		}
		if e.channel != nil { // A document can have one message on several channels.
			name = e.topic + "/" + name
		}
		e.origin = taken.next(c.originIn(e.at.doc, name), "~")
	}
}

// originOf returns the origin of a type, or "" if its document gives it no name.
func (c *converter) originOf(d *declaration) string {
	switch {
	case d.isInSeveralFiles:
		return severalFiles
	case d.record != "":
		return d.record
	case d.isInline:
		return ""
	}
	return c.originIn(d.origin.doc, cmp.Or(d.origin.key, d.own))
}

// declarationKey names an entry of the section events or types.
type declarationKey struct{ section, name string }

// eventOrigins returns the origins that the events of this import need in their comments.
func (c *converter) eventOrigins() map[declarationKey]string {
	origins := map[declarationKey]string{}
	for _, e := range c.events {
		if e.definition == nil {
			origins[declarationKey{"events", e.name}] = e.origin
		}
	}
	return origins
}

// readOrigins returns the origins in the comments of a catalogue.
func readOrigins(root *source.Node, files map[string][]byte) map[declarationKey]string {
	origins, lines := map[declarationKey]string{}, map[string][]string{}
	for _, section := range []string{"events", "types"} {
		for _, p := range under(root, section).Pairs {
			pos := p.Key.Pos
			if lines[pos.File] == nil {
				lines[pos.File] = strings.Split(string(files[pos.File]), "\n")
			}
			if i := findOriginLine(lines[pos.File], pos.Line, pos.Column); i >= 0 {
				origin := originLine.FindStringSubmatch(lines[pos.File][i])[1]
				origins[declarationKey{section, p.Key.Text}] = origin
			}
		}
	}
	return origins
}

// findOriginLine returns the index of the comment in the block of a key, or -1. The key's line and
// column start at 1.
func findOriginLine(lines []string, line, column int) int {
	for i := line; i < len(lines); i++ {
		indentation := len(lines[i]) - len(strings.TrimLeft(lines[i], " "))
		switch {
		case strings.TrimSpace(lines[i]) == "":
		case indentation < column:
			return -1
		case originLine.MatchString(lines[i]):
			return i
		}
	}
	return -1
}

// writeOrigins returns a file of a catalogue with a comment for each of its declarations that has
// an origin. A declaration in braces has no room for a comment.
func writeOrigins(data []byte, origins map[declarationKey]string) []byte {
	var document yaml.Node
	if yaml.Unmarshal(data, &document) != nil || len(document.Content) == 0 {
		return data // Checking the catalogue reports the error.
	}

	lines := strings.Split(string(data), "\n")
	edited := slices.Clone(lines)
	for _, section := range []string{"events", "types"} {
		for _, entry := range entriesOf(child(document.Content[0], section)) {
			key, value := entry[0], entry[1]
			origin := origins[declarationKey{section, key.Value}]
			if origin == "" || value.Style == yaml.FlowStyle || value.Line == key.Line {
				continue
			}
			comment := strings.Repeat(" ", value.Column-1) + originComment + origin
			if i := findOriginLine(lines, key.Line, key.Column); i >= 0 {
				edited[i] = comment
			} else {
				edited[key.Line-1] += "\n" + comment
			}
		}
	}
	return []byte(strings.Join(edited, "\n"))
}
