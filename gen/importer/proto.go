package importer

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/internal/googletype"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// commonProto has the ordinary messages that users import without having their files.
const commonProto = `syntax = "proto3"; package google.protobuf;
message Any { string type_url = 1; bytes value = 2; }
message Empty {}
message FieldMask { repeated string paths = 1; }
enum NullValue { NULL_VALUE = 0; }`

// protoFiles adds the events of .proto files. A message that another message or an RPC uses is
// usually no event.
func (c *converter) protoFiles(roots []*node) {
	defined := map[*document]bool{}
	var messages, tops, all []*definition
	for _, root := range roots {
		all = append(all, c.defineProto(root.doc, defined)...)
	}
	defineCommon := func(name, text string) {
		common := &document{name: name}
		common.root, _ = c.parse(common, []byte(text)) // At the limits, its types are unknown.
		c.defineProto(common, defined)
	}
	defineCommon("common.proto", commonProto)
	for _, name := range googletype.Paths() {
		defineCommon(name, googletype.File(name))
	}
	used := map[*definition]bool{}
	for _, d := range all {
		if d.protoType.IsEnum {
			continue
		}
		c.noteUses(d, used)
		if slices.Contains(roots, d.at.doc.root) {
			messages = append(messages, d)
			if !strings.Contains(d.protoType.Local, ".") {
				tops = append(tops, d)
			}
		}
	}
	for _, root := range roots {
		for _, name := range root.doc.proto.RPCTypes {
			_, target := c.resolveProto(name, root.doc.proto.Package, root)
			used[target] = true
		}
	}
	if messages == nil {
		c.fail(roots[0].pos(), "no events found; expected a Protobuf message")
	}
	c.recordEvents(codecProtobuf, c.chooseRecords(messages, tops, used), c.protoMessage)
}

// noteUses marks the types of a message's fields, other than the messages that enclose them.
func (c *converter) noteUses(d *definition, used map[*definition]bool) {
	for _, f := range d.protoType.Members {
		if _, target := c.resolveProto(f.TypeName, d.full, d.at); target != nil &&
			!strings.HasPrefix(d.full+".", target.full+".") {
			used[target] = true
		}
	}
}

// defineProto records the types of a file and its imports, and returns them.
func (c *converter) defineProto(doc *document, defined map[*document]bool) (all []*definition) {
	if defined[doc] || doc.proto == nil {
		return nil
	}
	defined[doc] = true
	for _, x := range doc.proto.Extensions {
		if !strings.Contains(x.Extendee, "google.protobuf.") { // Those only define options.
			c.report(diag.SchemaUnchecked, c.protoNode(doc, x.Place).pos(),
				"extensions are not imported")
		}
	}
	for _, t := range doc.proto.Types {
		d := &definition{
			full: t.FullName(), short: withoutPackage(t.Local),
			at: c.protoNode(doc, t.Place), protoType: t,
		}
		c.definitions[d.full] = append(c.definitions[d.full], d)
		all = append(all, d)
	}
	for _, i := range doc.proto.Imports {
		if imported := c.importProto(doc, i); imported != nil {
			all = append(all, c.defineProto(imported.doc, defined)...)
		}
	}
	return all
}

// importProto loads an imported file from the include path, the importing file's directory, one
// above that, or the working directory. A missing file may only define options, so is not reported.
func (c *converter) importProto(from *document, i protoscan.Import) *node {
	name := i.Path
	if path.Ext(name) != ".proto" || strings.HasPrefix(name, "google/protobuf/") {
		return nil
	}
	var dirs []string
	for _, include := range c.Include {
		if dir, err := filepath.Rel(filepath.Dir(from.path), include); err == nil {
			dirs = append(dirs, filepath.ToSlash(dir))
		}
	}
	for up := range strings.Count(filepath.ToSlash(from.path), "/") {
		dirs = append(dirs, strings.Repeat("../", up))
	}
	if dir, err := filepath.Rel(filepath.Dir(from.path), c.dir); err == nil {
		dirs = append(dirs, filepath.ToSlash(dir))
	}
	for _, dir := range dirs {
		if root, err := c.beside(from, path.Join(dir, name)); err == nil {
			return root
		} else if p, ok := errors.AsType[problem](err); ok {
			c.fail(p.pos, "%s", p.text)
		}
		if !c.spend(from.root, 100) {
			break
		}
	}
	return nil
}

// resolveProto finds a type from the innermost scope outwards. It returns the full name of one that
// has a built-in catalogue type, or else its definition, or neither.
func (c *converter) resolveProto(name, scope string, at *node) (builtIn string, d *definition) {
	if absolute, ok := strings.CutPrefix(name, "."); ok {
		name, scope = absolute, ""
	}
	for ; ; scope = scopeOf(scope) {
		full := qualify(scope, name)
		if protoTypes[full] != "" {
			return full, nil
		}
		if d := c.lookup(full, at); d != nil && d.protoType != nil {
			return "", d
		}
		if scope == "" || !c.spend(at, 1+len(scope)/16) {
			return "", nil
		}
	}
}
