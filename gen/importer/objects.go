package importer

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/source"
)

// object has the members of one or more alternatives.
type object struct {
	members []*member
	byName  map[string]*member
	rest    shape // of undeclared members; without alternatives if none are allowed
}

type member struct {
	jsonName string // "" for the rest
	at       *node
	shape    shape
	required bool
	selects  bool  // it holds the type of an event
	number   int64 // of a Protobuf field
}

// field is a member as the catalogue declares it.
type field struct {
	*member
	typeRef
	name, goName    string       // goName is "" for the default
	fixed, fallback *source.Node // its const and default, or nil
}

func (o *object) add(m *member) {
	o.members, o.byName[m.jsonName] = append(o.members, m), m
}

func (o *object) isClosed() bool { return len(o.rest.alternatives) == 0 }

// constant returns the only value of a required member, or nil.
func (m *member) constant() *source.Node {
	if m == nil || !m.required || len(m.shape.alternatives) != 1 {
		return nil
	}
	if a := m.shape.alternatives[0]; len(a.values) == 1 {
		return literal(a.kind, a.values[0])
	}
	return nil
}

// object returns the members that a value of any of the alternatives can have.
func (c *converter) object(group ...alternative) *object {
	key := keyOf(group...)
	if c.objects[key] != nil {
		return c.objects[key]
	}
	o := &object{byName: map[string]*member{}, rest: anything(group[0].origin)}
	if len(group) == 1 {
		c.addMembers(o, group[0])
	} else {
		c.mergeMembers(o, group)
	}
	folded := map[string]bool{}
	o.members = slices.DeleteFunc(o.members, func(m *member) bool {
		name := strings.ToLower(m.jsonName)
		switch {
		case folded[name]:
			c.raw(m.at, "%q differs from another member only in case", m.jsonName)
		case !isJSONName(m.jsonName):
			c.raw(m.at, "%q cannot be the JSON name of a field", m.jsonName)
		default:
			folded[name] = true
			return false
		}
		delete(o.byName, m.jsonName)
		o.rest = anything(m.at)
		return true
	})
	c.objects[key] = o
	return o
}

func isJSONName(name string) bool {
	return strings.TrimSpace(name) != "" && len(name) <= 100 &&
		!strings.ContainsFunc(name, unicode.IsControl) && !strings.HasSuffix(name, ",omitempty")
}

func (c *converter) addMembers(o *object, a alternative) {
	for _, p := range a.parts {
		if !c.spend(p.node, 50*len(p.get("properties").all())+50*len(p.get("required").all())) {
			return
		}
		for _, n := range p.get("properties").all() {
			if m := o.byName[n.key]; m != nil {
				m.shape = c.both(n, m.shape, c.expand(n))
			} else {
				o.add(&member{jsonName: n.key, at: n, shape: c.expand(n)})
			}
		}
		o.rest = c.both(p.node, o.rest, c.undeclared(p))
	}
	for _, p := range a.parts {
		for _, name := range p.get("required").all() {
			if o.byName[name.text] == nil {
				o.add(&member{jsonName: name.text, at: name, shape: o.rest})
			}
			o.byName[name.text].required = true
		}
	}
}

// undeclared returns the shape of the members that a schema does not name.
func (c *converter) undeclared(p part) shape {
	s, patterns := anything(p.node), p.get("patternProperties")
	if n := p.get("additionalProperties"); n != nil {
		s = c.expand(n)
	}
	if len(patterns.all()) == 0 {
		return s
	}
	if s.isAnything() {
		c.raw(patterns, `"patternProperties" gives a type to only some of the members`)
		return s
	}
	c.unchecked(patterns)
	options := []shape{s}
	for _, n := range patterns.children {
		options = append(options, c.expand(n))
	}
	return c.either(patterns, options...)
}

// mergeMembers adds the members of all alternatives, and requires those that all require.
func (c *converter) mergeMembers(o *object, group []alternative) {
	options, required := map[string][]shape{}, map[string]int{}
	var rests []shape
	for _, a := range group {
		one := c.object(a)
		if !c.spend(a.origin, 10*len(one.members)) {
			break
		}
		rests = append(rests, one.rest)
		for _, m := range one.members {
			if o.byName[m.jsonName] == nil {
				o.add(&member{jsonName: m.jsonName, at: m.at})
			}
			if options[m.jsonName] = append(options[m.jsonName], m.shape); m.required {
				required[m.jsonName]++
			}
		}
	}
	for _, m := range o.members {
		all := options[m.jsonName]
		for _, a := range group { // An alternative that is a map can have the member too.
			if one := c.object(a); one.byName[m.jsonName] == nil &&
				(len(one.members) == 0 || !one.rest.isAnything()) {
				all = append(all, one.rest)
			}
		}
		m.shape, m.required = c.either(m.at, all...), required[m.jsonName] == len(group)
		if !c.spend(m.at, 2*len(group)) {
			return
		}
	}
	o.rest = c.either(group[0].origin, rests...)
}

// selection describes how a union selects a struct. It is zero for a struct outside a union.
type selection struct {
	tag       string // the member that the struct leaves to its union
	byMembers bool
}

// structure declares a struct.
func (c *converter) structure(group []alternative, name naming, at *node, s selection) typeRef {
	key := fmt.Sprint(keyOf(group...), " ", s.tag, " ", s.byMembers && c.External)
	return c.declare(key, name, at, func(d *declaration) {
		o, taken := c.object(group...), newNames()
		for _, m := range o.members {
			if m.jsonName != s.tag && c.spend(m.at, len(docOf(m.at))/4) {
				d.fields = append(d.fields, c.field(m, taken, s))
			}
		}
		if !o.isClosed() || d.fields == nil { // A struct needs a field.
			rest := &field{member: &member{required: true}, name: taken.claimField("others")}
			rest.typeRef = mapOf(c.element(group, o.rest))
			rest.encode, d.fields = "", append(d.fields, rest)
		}
		c.dropped(group[0], "minProperties", "maxProperties")
	})
}

func (c *converter) field(m *member, taken names, s selection) *field {
	isConst := func(p part) bool { return p.get("const") != nil }
	// Another system may extend an enum of one value, unless that value selects the struct.
	if v := m.constant(); v != nil && (!c.External || m.selects || s.byMembers ||
		v.Reading != source.Text || slices.ContainsFunc(m.shape.alternatives[0].parts, isConst)) {
		return &field{member: m, name: taken.claimField(fieldName(m.jsonName)), fixed: v}
	}
	t := c.typeOf(m.shape)
	if m.required && len(m.shape.alternatives) == 0 {
		c.raw(m.at, "%q is required, but no value satisfies its schema", m.jsonName)
		t = rawJSON
	}
	t.nullable = t.nullable || t.text == rawJSON.text && !m.required // json? reads null as absent.
	return newField(m, t, taken)
}

func newField(m *member, t typeRef, taken names) *field {
	f := &field{member: m, typeRef: t, name: taken.claimField(fieldName(m.jsonName))}
	if goName := catalogue.GoName(f.name); slices.Contains(reservedFields, goName) {
		f.goName = taken.claim(goName + "Value")
	}
	return f
}

func (f *field) isPII() bool { return f.at.get(hintKey).get("pii").isTrue() }
