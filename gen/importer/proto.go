package importer

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/internal/googletype"
)

// commonProto has the ordinary messages that users import without having their files.
const commonProto = `syntax = "proto3";
message google.protobuf.Any { string type_url = 1; bytes value = 2; }
message google.protobuf.Empty {}
message google.protobuf.FieldMask { repeated string paths = 1; }
enum google.protobuf.NullValue { NULL_VALUE = 0; }`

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
		if d.statement.isEnum() {
			continue
		}
		c.noteUses(d, used)
		if slices.Contains(roots, d.at.doc.root) {
			messages = append(messages, d)
			if d.statement.parent.parent == nil {
				tops = append(tops, d)
			}
		}
	}
	for _, root := range roots {
		c.noteRPCs(root.doc.proto, used)
	}
	if messages == nil {
		c.fail(roots[0].pos(), "no events found; expected a Protobuf message")
	}
	c.recordEvents(codecProtobuf, c.chooseRecords(messages, tops, used), c.protoMessage)
}

// noteUses marks the types of a message's fields, other than the messages that enclose them.
func (c *converter) noteUses(d *definition, used map[*definition]bool) {
	for _, f := range c.protoFields(d.statement) {
		if _, target := c.resolveProto(f.typeName, d.full, f.at); target != nil &&
			!strings.HasPrefix(d.full+".", target.full+".") {
			used[target] = true
		}
	}
}

// noteRPCs marks the requests and responses of a file's services.
func (c *converter) noteRPCs(file *statement, used map[*definition]bool) {
	scope := packageOf(file)
	for _, service := range file.body {
		for _, rpc := range service.body {
			for i, t := range rpc.tokens {
				if service.token(0) == "service" && rpc.token(i+1) == ")" {
					_, target := c.resolveProto(t, scope, rpc.at)
					used[target] = true
				}
			}
		}
	}
}

func packageOf(file *statement) string {
	for _, s := range file.body {
		if s.token(0) == "package" {
			return strings.Join(s.tokens[1:], "")
		}
	}
	return ""
}

// defineProto records the types of a file and its imports, and returns them.
func (c *converter) defineProto(doc *document, defined map[*document]bool) (all []*definition) {
	if defined[doc] || doc.proto == nil {
		return nil
	}
	defined[doc], doc.presence = true, doc.proto.option(presenceFeature)
	all = c.defineNested(doc.proto, packageOf(doc.proto), "")
	for _, s := range doc.proto.body {
		switch s.token(0) {
		case "import":
			if imported := c.importProto(doc, s); imported != nil {
				all = append(all, c.defineProto(imported.doc, defined)...)
			}
		case "syntax":
			if strings.Contains(s.head(), "proto3") {
				doc.presence = "IMPLICIT"
			}
		case "edition", "package", "option", "message", "enum", "service", "extend":
		default:
			c.fail(s.at.pos(), "invalid Protobuf: unexpected %q", s.token(0))
		}
	}
	return all
}

func (s *statement) isEnum() bool { return s.token(0) == "enum" }

func (c *converter) defineNested(parent *statement, pkg, outer string) (all []*definition) {
	for _, s := range parent.body {
		name := s.token(1)
		switch i := slices.Index(s.tokens, "group"); {
		case !s.hasBlock, s.token(0) == "service":
			continue
		case s.token(0) == "extend":
			if !strings.Contains(name, "google.protobuf.") { // Those only define options.
				c.report(diag.SchemaUnchecked, s.at.pos(), "extensions are not imported")
			}
			continue
		case s.token(0) == "oneof":
			all = append(all, c.defineNested(s, pkg, outer)...)
			continue
		case i >= 0 && s.token(i+2) == "=":
			name = s.token(i + 1)
		case len(s.tokens) != 2 || s.token(0) != "message" && !s.isEnum():
			c.fail(s.at.pos(), "invalid Protobuf: expected a message or enum with a name, or a "+
				"semicolon after the previous statement")
			continue
		}
		short := qualify(outer, name)
		d := &definition{
			full: qualify(pkg, short), short: withoutPackage(short), at: s.at, statement: s,
		}
		c.definitions[d.full] = append(c.definitions[d.full], d)
		all = append(append(all, d), c.defineNested(s, pkg, short)...)
	}
	return all
}

// importProto loads an imported file from the include path, the importing file's directory, one
// above that, or the working directory. A missing file may only define options, so is not reported.
func (c *converter) importProto(from *document, s *statement) *node {
	name := strings.Trim(s.token(len(s.tokens)-1), `"'`)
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
		var p problem
		if root, err := c.beside(from, path.Join(dir, name)); err == nil {
			return root
		} else if errors.As(err, &p) {
			c.fail(p.pos, "%s", p.text)
		}
		if !c.spend(s.at, 100) {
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
		if d := c.lookup(full, at); d != nil && d.statement != nil {
			return "", d
		}
		if scope == "" || !c.spend(at, 1+len(scope)/16) {
			return "", nil
		}
	}
}
