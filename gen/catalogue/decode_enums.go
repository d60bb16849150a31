package catalogue

import (
	"strconv"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// enum reads the values of an enum, and any explicit names of their constants. The first value
// decides whether the values are strings or integers.
func (d *decoder) enum(p source.Pair, typeName string) *Enum {
	e := &Enum{}
	if len(p.Value.Items) == 0 {
		d.add(diag.New(diag.ValueEmpty, p.Value.Pos, "the list %q is empty", p.Key.Text).
			WithHelp("add an item, or remove the key"))
	}
	for i, item := range p.Value.Items {
		name, value := d.enumItem(item)
		if value == nil {
			continue
		}
		if i == 0 {
			e.Integer = isInteger(value)
		}
		v := EnumValue{Value: value.Text, Pos: value.Pos}
		if name != nil {
			d.constantName(name)
			v.GoName = typeName + name.Text
		}
		k := kindText
		if name != nil {
			k = kindOptionalText
		}
		if e.Integer && !d.enumInteger(value, &v.Value) || !e.Integer && !d.reads(value, k) {
			continue
		}
		e.Values = append(e.Values, v)
	}
	return e
}

// enumItem reads an item of the form "value" or "Name: value". name is nil for the first form.
// value is nil if the item is invalid, which is reported.
func (d *decoder) enumItem(item *source.Node) (name, value *source.Node) {
	value = item
	if item.Kind == source.Mapping && len(item.Pairs) == 1 {
		name, value = item.Pairs[0].Key, item.Pairs[0].Value
	}
	switch {
	case value.Kind == source.Invalid:
	case value.IsEmpty():
		d.add(diag.New(diag.ValueEmpty, item.Pos, "an item of \"enum\" is empty").
			WithHelp("remove it, or quote it to make it a string"))
	case value.Kind != source.Scalar:
		d.add(diag.New(diag.ValueKind, item.Pos, "an enum value must be a string or an integer, "+
			"not %s", value.Kind).
			WithHelp("write the JSON value, or Name: value to name its constant"))
	default:
		return name, value
	}
	return nil, nil
}

// constantName checks the explicit name of an enum's constant, which excludes the type's name.
func (d *decoder) constantName(n *source.Node) {
	d.named(diag.GoName, wordOf(n), exportedPattern.MatchString(n.Text), "a constant",
		"start with a capital letter, and use only letters and digits")
}

// enumInteger reads a whole number of 64 bits.
func (d *decoder) enumInteger(v *source.Node, into *string) bool {
	if !d.reads(v, kindInteger) {
		return false
	}
	n, err := strconv.ParseInt(v.Text, 10, 64)
	if err != nil {
		d.add(diag.New(diag.ValueRange, v.Pos, "%s does not fit in 64 bits", v.Text).
			WithHelp("use string values"))
		return false
	}
	*into = strconv.FormatInt(n, 10)
	return true
}
