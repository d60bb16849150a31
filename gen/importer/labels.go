package importer

import (
	"cmp"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// naming has the names that a type can take.
type naming struct {
	candidates []string // in order of preference
	suffixes   []string // of the other Go names that the type generates
	// own is the name without its context, such as Address. Types are shared only if they have the
	// same one and the same role, which is the tag and value of a variant.
	own, role string
	record    string // the full name of an Avro or Protobuf type
	isInline  bool   // the document gives it no name
	isShared  bool   // it replaces types with other names
}

// namingOf names a type after its schema.
func namingOf(n *node) naming {
	name, own := label(n), n
	for !own.isDefinition() && !own.isProperty() {
		own = own.parent
	}
	result := naming{candidates: []string{exported(name)}, isInline: !n.isDefinition()}
	if result.own = result.candidates[0]; own.isProperty() {
		result.own = exported(strings.TrimPrefix(name, label(own.parent.parent)))
	} else if own == n {
		result.candidates = append(result.candidates, qualifiedNames(n.key)...)
	}
	if document := label(n.doc.root); !strings.HasPrefix(name, document) {
		result.candidates = append(result.candidates, exported(document+" "+name))
	}
	return result
}

// inside names a type that has no name of its own after the type that contains it.
func (outer naming) inside(member string) naming {
	inner := naming{own: exported(member), isInline: true}
	for _, name := range outer.candidates {
		inner.candidates = append(inner.candidates, exported(name+" "+member))
	}
	return inner
}

// packagePrefix matches the package in a name such as com.acme.Order.
var packagePrefix = regexp.MustCompile(`^((?:[a-z][a-z0-9_]*\.)+)[A-Z]`)

func withoutPackage(name string) string {
	if m := packagePrefix.FindStringSubmatch(name); m != nil {
		return name[len(m[1]):]
	}
	return name
}

// qualifiedNames returns a name with more and more of its package: AcmeOrder, ComAcmeOrder.
func qualifiedNames(full string) (all []string) {
	name := withoutPackage(full)
	words := strings.Split(strings.TrimSuffix(full, name), ".")
	for i := len(words) - 2; i >= 0 && len(all) < 4; i-- {
		if name = words[i] + " " + name; !onlyVersion.MatchString(words[i]) {
			all = append(all, exported(name))
		}
	}
	return all
}

// isDefinition reports whether n has a name of its own in its document.
func (n *node) isDefinition() bool {
	return n.parent == nil || !n.parent.isProperty() &&
		slices.Contains([]string{"definitions", "$defs", "schemas", "messages"}, n.parent.key)
}

func (n *node) isProperty() bool {
	return n.parent != nil && n.parent.key == "properties" && !n.parent.isProperty()
}

// label returns the name of the definition around n, followed by the members that lead to n.
func label(n *node) string {
	switch {
	case n.str(detailTypeKey) != "": // They are all called AWSEvent.
		return n.str(detailTypeKey) + " event"
	case n.parent == nil:
		return documentLabel(n)
	case n.isDefinition() && strings.Contains(n.key, "://"):
		return stem(n.key)
	case n.isDefinition():
		return withoutPackage(n.key)
	case slices.Contains([]string{"channels", "webhooks", "x-webhooks", "callbacks"},
		n.parent.key) && !n.parent.isProperty():
		return n.key
	case n.isProperty():
		return label(n.parent.parent) + " " + n.key
	case n.key == "items":
		return label(n.parent) + " item"
	case n.key == "additionalProperties", n.key == "patternProperties":
		return label(n.parent) + " value"
	case n.parent.parent == nil && n.kind == kindObject: // in a file that only has definitions
		return n.key
	}
	return label(n.parent)
}

func documentLabel(root *node) string {
	for _, name := range []string{
		root.str("title"), root.get("self").str("name"), root.str("name"),
		root.get("info").str("title"),
	} {
		if snake(name) != "" && len(name) <= maxName/2 {
			return name
		}
	}
	// File names often run words together that the $id separates.
	file, id := root.doc.file.name, splitPath(strings.TrimSuffix(root.str("$id"), "#")).name
	if strings.Contains(root.str("$id"), "/") && !strings.Contains(snake(file), "_") &&
		strings.Contains(id, "-") {
		return id
	}
	return file
}

// location is what a path says about a schema.
type location struct{ folder, name, version string }

var (
	onlyVersion     = regexp.MustCompile(`^[vV]?[0-9]+([._-][0-9]+)*$`)
	trailingVersion = regexp.MustCompile(`[._-]([vV]?[0-9]+([._-][0-9]+)+)$`)
	majorVersion    = regexp.MustCompile(`^[vV]?([1-9][0-9]{0,2})($|[._-])`)
	genericNames    = strings.Fields("schema schemas jsonschema json-schema json index latest")
)

// splitPath finds the name in paths such as order_placed/jsonschema/1-0-0 and order-1.2.json.
func splitPath(file string) (l location) {
	steps := strings.Split(filepath.ToSlash(file), "/")
	if last := &steps[len(steps)-1]; !onlyVersion.MatchString(*last) {
		*last = stem(*last)
	}
	for _, step := range slices.Backward(steps) {
		switch m := trailingVersion.FindStringSubmatch(step); {
		case slices.Contains(genericNames, strings.ToLower(step)):
		case l.name != "":
			l.folder = step
			return l
		case onlyVersion.MatchString(step):
			l.version = cmp.Or(l.version, step)
		case m != nil:
			l.name, l.version = strings.TrimSuffix(step, m[0]), cmp.Or(l.version, m[1])
		default:
			l.name = step
		}
	}
	return l
}

func stem(file string) string {
	return strings.TrimSuffix(strings.TrimSuffix(path.Base(file), path.Ext(file)), ".schema")
}

// eventLabels returns the labels for the event that a schema describes, in order of preference.
func eventLabels(n *node) []string {
	name := label(n)
	if n.parent != nil {
		return []string{name, cmp.Or(n.str(sourceKey), label(n.doc.root)) + "." + eventName(name)}
	}
	self, file, major := n.get("self"), n.doc.file, ""
	version := cmp.Or(self.str("version"), file.version)
	if m := majorVersion.FindStringSubmatch(version); m != nil && !versionSuffix.MatchString(name) {
		major = "@" + m[1]
	}
	owner := cmp.Or(self.str("vendor"), n.str(sourceKey), file.folder)
	byOwner, byVersion := owner+"."+eventName(name)+major, eventName(name)+" "+version
	if strings.Trim(majorVersion.ReplaceAllString(version, ""), "0._-") != "" {
		return []string{name + major, byVersion, byOwner}
	}
	return []string{name + major, byOwner}
}

func docOf(n *node) string {
	return strings.TrimSpace(cmp.Or(n.str("description"), n.str("summary"), n.str("doc")))
}
