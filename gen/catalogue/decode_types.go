package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

var typeTable = table[typeDraft]{what: "a type", keys: append([]key[typeDraft]{
	{"doc", kindText, false, "a description",
		func(_ *decoder, p source.Pair, t *typeDraft) {
			t.Doc = text(p.Value)
		}},
	{"fields", kindMapping, false, "the fields of a struct",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.fieldDrafts = d.fields(p.Value)
			if len(p.Value.Pairs) == 0 {
				d.add(diag.New(diag.TypeShape, p.Value.Pos, "type %s has no fields", t.Name).
					WithHelp("add one, or remove the type"))
			}
		}},
	{"enum", kindList, false, "the values of an enum",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.Enum = d.enum(p, t.GoName)
		}},
	{"type", kindType, false, "the built-in type of a named scalar, such as string",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.Scalar = d.scalar(p.Value)
		}},
	{"open", kindBool, false, "true: readers preserve unknown values or types",
		func(_ *decoder, p source.Pair, t *typeDraft) {
			t.saysOpen = true
			if p.Value.Text == "true" {
				t.openKey = wordOf(p.Key)
			}
		}},
	{"union", kindType, false, "the member types of a union, such as {tag: kind, of: {card: Card}}",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.Union = &Union{}
			d.union(p, t)
		}},
	{"reserved", kindList, false, "former field names, values or tags, which cannot be reused",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.reservedWords = d.texts(p)
		}},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, t *typeDraft) {
			t.Deprecated = text(p.Value)
		}},
	{"previous_names", kindList, false, "former names, which remain available in Go",
		func(d *decoder, p source.Pair, t *typeDraft) {
			t.previousWords = d.texts(p)
		}},
}, constraintKeys(func(t *typeDraft) *[]constraintDraft { return &t.constraintDrafts })...)}

func (d *decoder) types(p source.Pair, c *draft) {
	for _, entry := range p.Value.Pairs {
		t := &typeDraft{Type: &Type{Name: entry.Key.Text, GoName: entry.Key.Text,
			Pos: entry.Key.Pos}}
		t.valid = d.typeName(entry.Key)
		if d.fitsAs(entry, kindMapping, "a type, such as {enum: [new, paid]}") {
			typeTable.decode(d, entry.Value, entry.Key.Pos, t)
			d.typeShape(t, entry.Value)
		}
		t.isUndefined = t.IsStruct() && len(t.fieldDrafts) == 0
		c.typeDrafts = append(c.typeDrafts, t)
	}
}

// shapes are the keys that say what a type is. Each type has one of them.
var shapes = []string{"fields", "enum", "type", "union"}

// typeShape checks that a type has exactly one of the keys in shapes. It also applies open, which
// only an enum or a union can have.
func (d *decoder) typeShape(t *typeDraft, n *source.Node) {
	var said []*source.Pair
	for _, shape := range shapes {
		if p := n.Get(shape); p != nil {
			said = append(said, p)
		}
	}
	switch {
	case len(said) == 0:
		d.add(diag.New(diag.TypeShape, t.Pos, "type %s has no definition", t.Name).
			WithHelp("add fields: for a struct, enum: for a list of values, type: for a scalar " +
				"with constraints, or union: for one of several types"))
	case len(said) > 1:
		d.add(diag.New(diag.TypeShape, said[1].Key.Pos, "type %s has both %s and %s", t.Name,
			said[0].Key.Text, said[1].Key.Text).
			WithHelp("split it into two types").
			WithRelated(said[0].Key.Pos, "%s", said[0].Key.Text))
	case t.Enum != nil:
		t.Enum.Open = t.openKey.isSet()
	case t.Union != nil:
		t.Union.Open = t.openKey.isSet()
	case t.openKey.isSet() && said[0].Key.Text != "enum" && said[0].Key.Text != "union":
		d.add(diag.New(diag.TypeShape, t.openKey.pos,
			"type %s has %s, but only an enum or a union can be open", t.Name, said[0].Key.Text).
			WithHelp("remove open"))
	}
}

// scalar reads the type of a named scalar.
func (d *decoder) scalar(n *source.Node) Scalar {
	x := d.typeExpr(n)
	if x == nil || x.kind == KindScalar && !x.optional && !x.nullable {
		return scalarOf(x)
	}
	report := diag.New(diag.TypeShape, x.pos, "a named scalar must be a built-in type with "+
		"constraints")
	switch other := scalarCalled(x.name); {
	case x.optional || x.nullable:
		report = report.WithHelp("make it optional where it is used")
	case x.kind != KindNamed:
		report = report.WithHelp("write lists and maps where they are used")
	case other != "":
		report = report.WithHelp("did you mean %q?", other)
	default:
		report = report.WithHelp("use %s", strings.Join(scalarsThat(anyScalar), ", "))
	}
	d.add(report)
	return ""
}

var fieldTable = table[fieldDraft]{what: "a field", keys: append([]key[fieldDraft]{
	{"type", kindType, false, typeDoc,
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.typeNode = p.Value
		}},
	{"doc", kindText, false, "a description",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.Doc = text(p.Value)
		}},
	{"pii", kindBool, false, "true: personal data, kept out of logs",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.PII = p.Value.Text == "true"
		}},
	{"deprecated", kindText, false, "what to use instead",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.Deprecated = text(p.Value)
		}},
	{"json_name", kindText, false, "its name in JSON",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.jsonNameWord = wordOf(p.Value)
		}},
	{"go_name", kindText, false, "its name in Go", func(_ *decoder, p source.Pair, f *fieldDraft) {
		f.goNameWord = wordOf(p.Value)
	}},
	{"encode", kindText, false, "the JSON form of integers (string) or of timestamps",
		func(d *decoder, p source.Pair, f *fieldDraft) {
			d.choose(p, encodings, &f.Encode)
			f.encodeWord = wordOf(p.Value)
		}},
	flagKey("optional", "true: equivalent to the ? suffix, for types in brackets",
		func(f *fieldDraft) *word { return &f.optionalKey }),
	flagKey("nullable", "true: equivalent to the |null suffix, for types in brackets",
		func(f *fieldDraft) *word { return &f.nullableKey }),
	flagKey("rest", "true: this map collects all undeclared members",
		func(f *fieldDraft) *word { return &f.restKey }),
	{"const", kindValue, false, "the field's fixed value",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.constant = p.Value
		}},
	{"default", kindValue, false, "the value that readers use if the field is absent",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.fallback = p.Value
		}},
	{"previous_names", kindList, false, "the field's names in earlier versions of the event",
		func(d *decoder, p source.Pair, f *fieldDraft) {
			f.previousWords = d.texts(p)
		}},
	{"example", kindValue, false, "an example value; for a list, one element",
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			f.exampleNode = p.Value
		}},
}, constraintKeys(func(f *fieldDraft) *[]constraintDraft { return &f.constraintDrafts })...)}

// flagKey returns a boolean key of a field. If the value is true, it stores the key and its
// position in the word that into returns.
func flagKey(name, doc string, into func(*fieldDraft) *word) key[fieldDraft] {
	return key[fieldDraft]{name, kindBool, false, doc,
		func(_ *decoder, p source.Pair, f *fieldDraft) {
			if p.Value.Text == "true" {
				*into(f) = wordOf(p.Key)
			}
		}}
}

// constraintKeys are the keys of fields and of named scalars that limit a value.
func constraintKeys[T any](drafts func(*T) *[]constraintDraft) []key[T] {
	constraint := func(name string, k kind, doc string) key[T] {
		return key[T]{name, k, false, doc, func(_ *decoder, p source.Pair, into *T) {
			c := constraintDraft{name: name, text: p.Value.Text, keyPos: p.Key.Pos,
				pos: p.Value.Pos}
			*drafts(into) = append(*drafts(into), c)
		}}
	}
	return []key[T]{
		constraint("min_length", kindInteger, "the minimum length, in characters for a string or "+
			"else in bytes"),
		constraint("max_length", kindInteger, "the maximum length, in characters for a string or "+
			"else in bytes"),
		constraint("pattern", kindText, "an RE2 expression that the string must match"),
		constraint("format", kindText, "the string's format: "+strings.Join(Formats, ", ")),
		constraint("min", kindNumber, "the minimum value"),
		constraint("max", kindNumber, "the maximum value"),
		constraint("multiple_of", kindNumber, "a number that the value must be a multiple of"),
		constraint("min_items", kindInteger, "the minimum size of a list or map"),
		constraint("max_items", kindInteger, "the maximum size of a list or map"),
	}
}

const typeDoc = "a type, such as string? or [OrderLine]"

// fields reads the fields of a struct or a payload.
func (d *decoder) fields(n *source.Node) []*fieldDraft {
	var fields []*fieldDraft
	for _, entry := range n.Pairs {
		f := &fieldDraft{Field: &Field{Name: entry.Key.Text, Pos: entry.Key.Pos}}
		f.valid = d.fieldName(entry.Key)
		switch {
		case !d.fits(entry, kindType):
		case entry.Value.Kind == source.Mapping && !isMap(entry.Value):
			d.longForm(entry, f)
		default:
			f.expr = d.typeExpr(entry.Value)
		}
		f.decideNames(d)
		fields = append(fields, f)
	}
	return fields
}

// longForm reads a field that is written as {type: T, …}.
func (d *decoder) longForm(entry source.Pair, f *fieldDraft) {
	n := entry.Value
	isKey := func(p source.Pair) bool { return fieldTable.find(p.Key.Text) != nil }
	switch {
	case n.Get("string") != nil && n.Get("type") == nil:
		d.add(diag.New(diag.TypeSyntax, n.Pos, "invalid type").
			WithHelp("%s; to add other keys, write {type: {string: T}, …}", typeForms))
		return
	case len(n.Pairs) > 0 && !slices.ContainsFunc(n.Pairs, isKey):
		d.add(diag.New(diag.TypeSyntax, n.Pos, "an object's fields belong under type").
			WithHelp("write %s: {type: {%s: …}}", entry.Key.Text, n.Pairs[0].Key.Text))
		return
	}
	fieldTable.decode(d, n, entry.Key.Pos, f)
	switch {
	case f.typeNode != nil:
		f.expr = d.typeExpr(f.typeNode)
	case f.constant != nil:
		f.expr = constantType(f.constant)
	case n.Get("type") == nil && n.Get("const") == nil:
		d.add(diag.New(diag.KeyMissing, entry.Key.Pos, "a field needs the key \"type\"").
			WithHelp("it is %s", typeDoc))
	}
	if f.expr != nil {
		d.mark(f, f.optionalKey, "?", &f.expr.optional)
		d.mark(f, f.nullableKey, "|null", &f.expr.nullable)
	}
}

// constantType infers the type of a constant field from its value, for a field without a type key.
func constantType(n *source.Node) *typeExpr {
	s := String
	switch {
	case isBool(n):
		s = Bool
	case isInteger(n):
		s = Int64
	case isNumber(n):
		s = Float64
	}
	return &typeExpr{kind: KindScalar, name: string(s), pos: n.Pos}
}

// mark sets *into if the field has key, which is optional or nullable. These keys are only for
// types in YAML brackets, so mark reports a type written as text, which must use the suffix sign
// instead.
func (d *decoder) mark(f *fieldDraft, key word, sign string, into *bool) {
	if !key.isSet() {
		return
	}
	if n := f.typeNode; n != nil && n.Kind == source.Scalar {
		d.add(diag.New(diag.TypeSyntax, key.pos, "%s applies only to types in brackets", key.text).
			WithHelp("write %q, without %s", strings.TrimSuffix(n.Text, sign)+sign, key.text))
	}
	*into = true
}

// decideNames decides what a field is called in JSON and in Go.
func (f *fieldDraft) decideNames(d *decoder) {
	f.JSONName, f.GoName = f.Name, d.camel(f.Name)
	if f.jsonNameWord.isSet() && d.jsonName(f.jsonNameWord) {
		f.JSONName = f.jsonNameWord.text
	}
	if f.goNameWord.isSet() && d.goName(f.goNameWord) {
		f.GoName = f.goNameWord.text
	}
}
