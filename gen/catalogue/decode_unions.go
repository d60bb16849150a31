package catalogue

import (
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var unionTable = table[typeDraft]{what: "a union", keys: []key[typeDraft]{
	{"tag", kindText, true, "the member whose value names the type, such as kind",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.tagWord = wordOf(p.Value)
			if d.jsonName(t.tagWord) {
				t.Union.Tag = p.Value.Text
			}
		}},
	{"of", kindMapping, true, "a type for each value of the tag, such as {card: Card, cash: Cash}",
		func(d *decoder, p source.Pair, t *typeDraft) {
			for _, member := range p.Value.Pairs {
				d.unionMember(t, member.Key, d.memberType(member))
			}
			d.someTypes(p.Value, len(p.Value.Pairs))
		}},
}}

// union reads a tagged union, such as {tag: kind, of: {card: Card}}, or an untagged one, which is a
// list of types.
func (d *decoder) union(p source.Pair, t *typeDraft) {
	switch p.Value.Kind {
	case source.Mapping:
		unionTable.decode(d, p.Value, p.Key.Pos, t)
	case source.List:
		for _, item := range p.Value.Items {
			d.unionMember(t, item, d.variant(item))
		}
		d.someTypes(p.Value, len(p.Value.Items))
	default:
		d.add(diag.New(diag.ValueKind, p.Value.Pos,
			"a union must be a list of types, or a mapping with tag and of, not %s", p.Value.Kind))
	}
}

// someTypes reports a union without types.
func (d *decoder) someTypes(n *source.Node, count int) {
	if count == 0 {
		d.add(diag.New(diag.ValueEmpty, n.Pos, "the union has no types").WithHelp("name some"))
	}
}

// unionMember adds the variant x to a union, unless x is nil. n is the variant's tag value, or its
// list item if the union is untagged.
func (d *decoder) unionMember(t *typeDraft, n *source.Node, x *typeExpr) {
	if x != nil {
		t.Union.Members = append(t.Union.Members, UnionMember{Value: n.Text, Pos: n.Pos})
		t.memberExprs = append(t.memberExprs, x)
	}
}

// memberType reads the type for a value of the tag: a name, or the fields of an object.
func (d *decoder) memberType(p source.Pair) *typeExpr {
	switch {
	case p.Value.Kind != source.Mapping:
		return d.typeExpr(p.Value)
	case !enumPattern.MatchString(p.Key.Text):
		d.add(diag.New(diag.TypeName, p.Key.Pos, "cannot derive a type name from %q", p.Key.Text).
			WithHelp("declare the object under types, and write its name here"))
		return nil
	}
	return d.objectExpr(p.Value)
}
