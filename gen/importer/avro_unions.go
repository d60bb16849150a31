package importer

import (
	"fmt"
	"slices"
)

// avroTag is the member that names the branch of a union, if JSON types cannot tell them apart.
const avroTag = "@type"

func (c *converter) avroUnion(union avroType, name naming) typeRef {
	var branches []avroType
	var types []typeRef
	nullable, forms := false, map[string]bool{}
	for _, n := range union.children {
		b := c.resolveAvro(n, union.namespace)
		if b.kind == "null" {
			nullable = true
			continue
		}
		if b.kind == "union" {
			c.fail(n.pos(), "an Avro union cannot directly contain another")
		}
		t := c.avro(b, name)
		if t.text == rawJSON.text || !c.spend(n, 50) {
			return rawJSON
		}
		branches, types, forms[jsonForm(b, t)] = append(branches, b), append(types, t), true
	}
	t, key := typeRef{text: "never"}, fmt.Sprint("union ", union.id)
	isEmpty := func(t typeRef) bool { return t.text == emptyRecord.text }
	switch {
	case len(types) == 1:
		t = types[0]
	case len(forms) < len(types):
		t = c.declare(key, name, union.node, func(d *declaration) {
			c.tagBranches(d, branches, types)
		})
	case slices.ContainsFunc(types, isEmpty):
		t = c.asValue(emptyRecord, union.node)
	case len(types) > 1:
		name.suffixes = wrapperSuffixes
		t = c.declare(key, name, union.node, func(d *declaration) { d.variants = types })
	}
	t.nullable = nullable
	return t
}

// jsonForm returns the JSON type of a branch's values.
func jsonForm(b avroType, t typeRef) string {
	switch {
	case b.kind == "record", b.kind == "map":
		return kindObject
	case b.kind == "array", b.kind == "boolean":
		return b.kind
	case t.text == "int32", t.text == "int64", t.text == "float64":
		return kindNumber
	}
	return kindString
}

// tagBranches defines a tagged union. A branch that is not a record is in the member value.
func (c *converter) tagBranches(d *declaration, branches []avroType, types []typeRef) {
	d.tag, d.open = avroTag, c.External
	count := map[string]int{}
	for _, b := range branches {
		tag := b.kind
		if b.definition != nil {
			tag = b.definition.short
		}
		d.tags, count[tag] = append(d.tags, tag), count[tag]+1
	}
	for i, b := range branches {
		if count[d.tags[i]] > 1 && b.definition != nil {
			d.tags[i] = b.definition.full
		}
		t := types[i]
		if b.kind != "record" {
			name := d.inside(d.tags[i])
			name.own, name.role = d.own+name.own, avroTag+" "+d.tags[i]
			key := fmt.Sprint("branch ", d.origin.id, i)
			t = c.declare(key, name, d.origin, func(d *declaration) {
				value := &member{jsonName: "value", required: true}
				d.fields = []*field{newField(value, types[i], newNames())}
			})
		}
		d.variants = append(d.variants, t)
	}
}
