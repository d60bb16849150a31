package compat

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// warning is a schema change that is not breaking by itself, or whose safety cannot be checked from
// the recorded files.
type warning struct{ rule, text, help string }

// protoComparison compares the Protobuf types that an event reaches in two releases. It pairs the
// types by the numbers of the fields that lead to them, wherever the types are declared.
type protoComparison struct {
	old, next *protoscan.Schema
	pairs     []typePair
	isQueued  map[typePair]bool

	conflicts []string // the breaking changes, such as reusing a number or not reserving one
	warnings  []warning
}

// typePair is a message or an enum of the old release, and the one that takes its place.
type typePair struct {
	old, next *protoscan.Type
	// isMoved is set for a type that has another file or another enclosing message. It may be
	// another team's type, so only the changes that alter values are conflicts.
	isMoved bool
}

// removedField matches the lines with which a derived .proto file records a removed field. It
// captures the field's number, name and type.
var removedField = regexp.MustCompile(`reserved (\d+);\s+reserved "(\w+)"; // was (.+)`)

func newProtoComparison(files protoscan.Cache, old, next lock.Event) *protoComparison {
	// Declare the removed fields of a derived file again, so that a field that returns is compared
	// with its former declaration.
	if strings.Contains(old.Definition, catalogue.NumbersComment) {
		old.Definition = removedField.ReplaceAllString(old.Definition, "$0\n$3 $2 = $1;")
	}
	return &protoComparison{old: loadProto(files, old), next: loadProto(files, next),
		isQueued: map[typePair]bool{}}
}

func loadProto(files protoscan.Cache, e lock.Event) *protoscan.Schema {
	return protoscan.Load(files, e.Definition, e.SchemaReferences)
}

// compareProto compares the recorded .proto files of an event.
func compareProto(files protoscan.Cache, old, next lock.Event) *protoComparison {
	c := newProtoComparison(files, old, next)
	if before := c.old.Definition; before.SyntaxError != nil && before.Types == nil {
		c.warnings = append(c.warnings, warning{diag.WireSame,
			"the old definition is not valid Protobuf, so the change cannot be checked",
			"check that every reader accepts the new definition"})
		return c
	}

	was, is := firstMessage(c.old), firstMessage(c.next)
	record := namedRecord(next)
	if record == "" && next.External == nil && was != is {
		c.conflicts = append(c.conflicts,
			fmt.Sprintf("the first message changes from %s to %s", was, is))
	}
	// Events can share a file, from which an edit may remove the message of one of them.
	if record != "" && findMessage(c.old, record) != nil && findMessage(c.next, record) == nil {
		c.conflicts = append(c.conflicts, "the message "+record+" is removed")
	}

	for _, root := range recordsOf(c.old, old) {
		c.add(typePair{old: root, next: findMessage(c.next, root.Local)})
	}
	c.compareAll()
	return c
}

// recordsOf returns the Protobuf message of an event. If the message is unknown, it returns all the
// definition's types. The lock does not name the message of an external event that uses a registry.
func recordsOf(s *protoscan.Schema, e lock.Event) []*protoscan.Type {
	record := namedRecord(e)
	switch {
	case record != "":
	case e.External == nil:
		record = firstMessage(s)
	case slices.Contains(s.Definition.Messages(), e.WireType):
		record = e.WireType
	}
	if t := findMessage(s, record); t != nil {
		return []*protoscan.Type{t}
	}
	return s.Definition.Types
}

// findMessage returns the definition's type with a name, or nil. The name may have the definition's
// package, another package or none.
func findMessage(s *protoscan.Schema, name string) *protoscan.Type {
	found := s.Definition.Named(name)
	for local := name; found == nil && local != ""; _, local, _ = strings.Cut(local, ".") {
		found = s.Definition.NamedLocally(local)
	}
	return found
}

// firstMessage returns the full name of the definition's first message, which an event uses unless
// it sets schema.record.
func firstMessage(s *protoscan.Schema) string { return cmp.Or(s.Definition.Messages()...) }

// namedRecord returns the value of an event's schema.record, or "".
func namedRecord(e lock.Event) string {
	if e.Framing != "" { // A plain event has no subject, so Schema holds only the record.
		return e.Schema
	}
	_, record, _ := strings.Cut(e.Schema, " ")
	return record
}

// add queues a pair, unless a side is missing. Each pair is compared once, since types can be
// recursive.
func (c *protoComparison) add(p typePair) {
	if p.old != nil && p.next != nil && !c.isQueued[p] {
		c.isQueued[p] = true
		c.pairs = append(c.pairs, p)
	}
}

// compareAll compares the queued pairs, and those that their fields lead to.
func (c *protoComparison) compareAll() {
	// A derived schema ends with the list of schema.numbers, which keeps the numbers of removed
	// fields even if they are not reserved. Names may only be appended to that list.
	_, oldList, wasDerived := strings.Cut(c.old.Definition.Text, catalogue.NumbersComment)
	_, nextList, isDerived := strings.Cut(c.next.Definition.Text, catalogue.NumbersComment)
	hasLists := wasDerived && isDerived
	if hasLists && !strings.HasPrefix(strings.ReplaceAll(nextList, "\n", " "),
		strings.ReplaceAll(oldList, "\n", " ")) {
		c.conflicts = append(c.conflicts,
			"schema.numbers changes other than by adding names at its end")
		return
	}

	for n := 0; n < len(c.pairs); n++ {
		p := c.pairs[n]
		c.compareOldMembers(p, hasLists)
		c.compareNextMembers(p, hasLists)
		c.comparePresence(p)
		if !hasLists {
			c.compareReserved(p)
		}
	}
}

func (c *protoComparison) report(p typePair, format string, args ...any) {
	text := p.old.Local + " " + fmt.Sprintf(format, args...)
	if !slices.Contains(c.conflicts, text) { // a type can be in several pairs
		c.conflicts = append(c.conflicts, text)
	}
}

func (c *protoComparison) warn(p typePair, rule, text, help string) {
	if w := (warning{rule, p.old.Local + " " + text, help}); !slices.Contains(c.warnings, w) {
		c.warnings = append(c.warnings, w)
	}
}

// reportUnreserved reports a change that would let a later change reuse a number.
func (c *protoComparison) reportUnreserved(p typePair, format string, args ...any) {
	if p.isMoved {
		c.warn(p, diag.WireSame, fmt.Sprintf(format, args...),
			"reserve the number in "+p.next.FullName())
	} else {
		c.report(p, format, args...)
	}
}

func (c *protoComparison) compareOldMembers(p typePair, hasLists bool) {
	for _, m := range p.old.Members {
		byName := slices.IndexFunc(p.next.Members,
			func(n protoscan.Member) bool { return n.Name == m.Name })
		byNumber := slices.IndexFunc(p.next.Members,
			func(n protoscan.Member) bool { return n.Number == m.Number })
		switch {
		case byName >= 0 && p.next.Members[byName].Number != m.Number:
			c.report(p, "moves %s from number %d", m.Name, m.Number)
		case byNumber >= 0 && !c.pairTypes(p, m, p.next.Members[byNumber]):
			c.report(p, "reuses number %d for another type", m.Number)
		case byNumber >= 0 && byName < 0:
			c.warn(p, diag.NumberSameName, fmt.Sprintf("renames number %d from %s to %s", m.Number,
				m.Name, p.next.Members[byNumber].Name),
				"if the meaning changes too, reserve the number and use a new one")
		case byNumber < 0 && !hasLists && !p.next.Reserves(m.Number, m.Number):
			c.reportUnreserved(p, "removes %s without reserving number %d", m.Name, m.Number)
		}
	}
}

// pairTypes reports whether two members with the same number can have the same encoding. If their
// types are messages or enums, it queues those types.
func (c *protoComparison) pairTypes(p typePair, old, next protoscan.Member) bool {
	was, is := c.old.Resolve(p.old, old), c.next.Resolve(p.next, next)
	areKnown := was != nil && is != nil
	if areKnown && p.isMoved { // A moved type may be renamed, so compare only its members.
		next.TypeName = old.TypeName
	}
	if encodingOf(old) != encodingOf(next) || areKnown && was.IsEnum != is.IsEnum {
		return false
	}
	isEnum := areKnown && is.IsEnum
	if old.IsRequired != next.IsRequired || (old.IsDelimited != next.IsDelimited && !isEnum) {
		return false
	}

	if areKnown {
		c.add(typePair{was, is, was.File.Path != is.File.Path || was.Local != is.Local})
	} else if was != nil {
		c.warn(p, diag.WireSame, "gives "+next.Name+" a type from a file that is not recorded, so "+
			"its numbers cannot be compared", "add that file to schema.references")
	}
	return true
}

// sameEncoding maps Protobuf types and labels that share a wire encoding to one representative.
var sameEncoding = map[string]string{
	"optional": "", "required": "", // see Member.IsRequired
	"bytes": "string", "int64": "int32", "uint32": "int32", "uint64": "int32",
	"sint64": "sint32", "sfixed32": "fixed32", "sfixed64": "fixed64",
}

// encodingOf returns a text that is equal for members with the same wire encoding. It omits the
// package and enclosing messages from a type's name.
func encodingOf(m protoscan.Member) (text string) {
	for _, part := range append(strings.Split(m.Label, "<"), m.TypeName) {
		if same, ok := sameEncoding[part]; ok {
			part = same
		}
		text += unqualified(part) + " "
	}
	return text
}

func (c *protoComparison) compareNextMembers(p typePair, hasLists bool) {
	for _, m := range p.next.Members {
		// The list ties the number to this name, but the field's meaning may have changed.
		if hasLists && p.old.Reserves(m.Number, m.Number) {
			c.warn(p, diag.NumberSameName,
				fmt.Sprintf("restores the removed field %s as number %d", m.Name, m.Number),
				"use a new name unless the field has its former type and meaning")
		}
	}
}

// comparePresence reports added and removed required fields, and changes to which fields share a
// oneof.
func (c *protoComparison) comparePresence(p typePair) {
	excludes := func(a, b protoscan.Member) bool { return a.Oneof != "" && a.Oneof == b.Oneof }
	for i, m := range p.next.Members {
		was := p.old.Numbered(m.Number)
		if was == nil && m.IsRequired {
			c.report(p, "adds the required field %s", m.Name)
		}
		// A reader keeps only one member of a oneof.
		regrouped := func(n protoscan.Member) bool {
			other := p.old.Numbered(n.Number)
			return other != nil && excludes(m, n) != excludes(*was, *other)
		}
		if was != nil && slices.ContainsFunc(p.next.Members[:i], regrouped) {
			c.report(p, "changes which fields share a oneof with %s", m.Name)
		}
	}
	for _, m := range p.old.Members {
		if m.IsRequired && p.next.Numbered(m.Number) == nil {
			c.report(p, "removes the required field %s", m.Name)
		}
	}
}

func (c *protoComparison) compareReserved(p typePair) {
	const format = "frees or reuses a reserved number from %d to %d"
	for _, r := range p.old.Reserved {
		isInRange := func(m protoscan.Member) bool { return r[0] <= m.Number && m.Number <= r[1] }
		switch {
		case p.next.Reserves(r[0], r[1]):
		case slices.ContainsFunc(p.next.Members, isInRange):
			c.report(p, format, r[0], r[1])
		default:
			c.reportUnreserved(p, format, r[0], r[1])
		}
	}
}
