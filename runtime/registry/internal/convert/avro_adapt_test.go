package convert

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/shape"
)

func TestCatalogueDecidesTheFormOfAUnion(t *testing.T) {
	record := func(name, field string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"` + field +
			`","type":"string"}]}`
	}
	schemaOf := func(field string) Schema {
		return parseAvro(t, avroRecord(`"name":"f","type":`+field,
			`"name":"next","type":["null","R"]`))
	}
	// eventOf returns the event that import makes of a schema, with a name for an untagged record.
	eventOf := func(field, name string) *shape.Payload {
		root := schemaOf(field).(*avroType).shape
		withoutNull(root.Fields[0].Type).Name = name
		return &shape.Payload{Received: true, Root: root}
	}
	nested := func(v string) string { return `{"f":` + v + `,"next":{"f":` + v + `,"next":null}}` }
	card := record("Card", "n")
	one, two := `["null",`+card+`]`, `["null",`+card+`,`+record("Bank", "n")+`]`
	distinct := `["null",` + record("Bank", "iban") + `,` + card + `]`
	const plain, tagged, bank = `{"n":"1"}`, `{"@type":"Card","n":"1"}`, `{"@type":"Bank","n":"1"}`
	const long, refused = `{"@type":"long","value":1}`, ""
	for _, c := range []struct{ writer, value, reader, name, want string }{
		{one, plain, two, "", tagged},
		{one, "null", two, "", "null"},
		{card, plain, two, "", tagged},
		{two, bank, two, "", bank},
		{two, tagged, one, "Card", plain},
		{two, "null", one, "Card", "null"},
		{two, bank, one, "Card", refused},
		{two, tagged, one, "Renamed", refused},
		{distinct, tagged, one, "Renamed", plain},
		{distinct, `{"@type":"Bank","iban":"1"}`, one, "Renamed", refused},
		{`["null","long"]`, "1", `["null","long","double"]`, "", long},
		{`["long","double"]`, long, `"long"`, "", "1"},
		{`["long","double"]`, `{"@type":"double","value":1}`, `"long"`, "", refused},
		{`{"type":"array","items":` + one + `}`, "[" + plain + "]",
			`{"type":"array","items":` + two + `}`, "", "[" + tagged + "]"},
	} {
		s := schemaOf(c.writer)
		body, err := encode(t, s, "", nested(c.value))
		check(t, err)
		adapted := adapt(s, "", eventOf(c.reader, c.name))
		if c.want == refused {
			_, _, err := adapted.Decode(body)
			wantError(t, err, "f: its branch of the union is not in the catalogue")
		} else {
			wantDecoded(t, adapted, body, nested(c.want))
		}
		wantDecoded(t, adapt(s, "n.Other", eventOf(c.reader, c.name)), body, nested(c.value))
	}

	// A record with a tag suits two versions of an event, whichever comes first.
	s, v1, v2 := schemaOf(two), eventOf(one, "Card"), eventOf(two, "")
	const value = `{"f":` + tagged + `,"next":null}`
	body, err := encode(t, s, "", value)
	check(t, err)
	wantDecoded(t, adapt(adapt(s, "", v1), "", v2), body, value)
	wantDecoded(t, adapt(adapt(s, "", v2), "", v1), body, value)
}

func adapt(s Schema, record string, event *shape.Payload) Schema {
	adapted, _ := Adapt(s, nil, record, event)
	return adapted
}

func TestUint64IsADecimalInAvro(t *testing.T) {
	const whole = `{"type":"bytes","logicalType":"decimal","precision":20,"scale":0}`
	s := parseAvro(t, `{"type":"record","name":"R","fields":[{"name":"a","type":`+whole+`},`+
		`{"name":"b","type":{"type":"array","items":["null",`+whole+`]}}]}`)
	element := &shape.Type{Kind: shape.Nullable, Elem: unsignedShape(64)}
	event := &shape.Payload{Root: &shape.Type{Kind: shape.Struct, Fields: []shape.Field{
		{Name: "a", Type: unsignedShape(64)},
		{Name: "b", Type: &shape.Type{Kind: shape.List, Elem: element}},
	}}}
	record, err := s.Record("")
	check(t, err)
	if got := Compare(event, record); len(got) > 0 {
		t.Errorf("got the differences %v, want none", got)
	}
	const value = `{"a":18446744073709551615,"b":[0,null,9223372036854775808]}`
	body, err := encode(t, s, "", value)
	check(t, err)
	wantDecoded(t, adapt(s, "", event), body, value)
}
