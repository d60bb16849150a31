package outboxregistry

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/google/uuid"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/outboxgen/outboxgen/internal/googletype"
	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// subject is a registry with one subject, and a codec for one event whose record is R.
type subject struct {
	*Codec
	t        *testing.T
	registry *srfake.Registry
	location outbox.Schema
}

// newSubject declares the event's fields from a list such as "a:string b:integer".
func newSubject(t *testing.T, codec, definition, fields string) subject {
	s := subject{t: t, registry: srfake.New()}
	t.Cleanup(s.registry.Close)
	s.location = outbox.Schema{Codec: codec, Subject: "s", Record: "R"}
	root := &shape.Type{Kind: shape.Struct}
	for field := range strings.FieldsSeq(fields) {
		name, kind, _ := strings.Cut(field, ":")
		ours := &shape.Type{Kind: shape.Kind(kind), Values: []string{"X", "Y"}}
		if ours.Kind == shape.Map {
			ours.Elem = &shape.Type{Kind: shape.String}
		}
		root.Fields = append(root.Fields, shape.Field{Name: name, Type: ours})
	}
	text, err := json.Marshal(shape.Payload{Root: root, Definition: definition})
	check(t, err)
	client, err := sr.NewClient(sr.URLs(s.registry.URL()))
	check(t, err)
	e := outbox.EventType{Name: "r", Version: 1, Schema: s.location, Shape: string(text)}
	s.Codec = New(client, []outbox.PayloadType{{EventType: e}})
	return s
}

// register returns the framing of a new version.
func (s subject) register(text string) string {
	schema := sr.Schema{Type: formats[s.location.Codec].kind, Schema: text}
	id, _, err := s.registry.RegisterSchema("s", schema)
	check(s.t, err)
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)))
}

// read returns a message's record and JSON, or the error.
func (s subject) read(body string) string {
	m := &outbox.Message{Payload: []byte(body)}
	payload, err := s.Decode(s.t.Context(), m)
	if err != nil {
		return err.Error()
	}
	return m.Attributes["record"] + string(payload)
}

func (s subject) write(payload string) (string, error) {
	body, _, err := s.Encode(s.t.Context(),
		&outbox.Message{Type: "r", Version: 1, Schema: s.location, Payload: []byte(payload)})
	return string(body), err
}

func record(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

func single(avroType string) string { return record(`{"name":"a","type":` + avroType + `}`) }
func message(fields string) string  { return `syntax = "proto3"; message R {` + fields + `}` }

const entryList = "repeated E a = 1; message E { string key = 1; string value = 2; }"

func TestValuesKeepTheCataloguesForm(t *testing.T) {
	t.Parallel()
	const millis = `{"type":"long","logicalType":"timestamp-millis"}`
	for _, c := range []struct{ codec, recorded, written, fields, body, want string }{
		{"avro", single(`"string"`), single(`["null","bytes"]`), "a:string", "\x02\x02x", `"x"}`},
		{"avro", single(`"string"`), single(`"bytes"`), "a:string", "\x02\xff", "not valid UTF-8"},
		{"avro", single(`"int","default":7`), record(""), "a:integer", "", `R{"a":7}`},
		{"avro", single(millis), single(`"int"`), "a:timestamp", "\x02", `00.001Z"}`},
		{"avro", single(millis), single(strings.Replace(millis, "millis", "micros", 1)),
			"a:integer", "\x02", "is not the one that the catalogue expects"},
		{"protobuf", message("int32 a = 1;"), message("optional int32 a = 1;"), "a:integer",
			"\x00", `R{"a":0}`},
		{"protobuf", message("K a = 1; enum K { X = 0; Y = 1; }"), message("int32 a = 1;"),
			"a:enum", "\x00\x08\x01", `R{"a":"Y"}`},
		{"avro", "", single(millis), "a:integer", "\x02", `R{"a":1}`},
		{"avro", single(millis), single(`"long"`), "a:timestamp", "\x02", `00.001Z"}`},
		{"avro", single(`"bytes"`), single(`"string"`), "a:bytes", "\x02x", `R{"a":"eA=="}`},
		{"avro", "", strings.Replace(single(`"int","aliases":["b"]`), `"R"`,
			`"S","aliases":["R"]`, 1), "b:integer", "\x02", `R{"b":1}`},
		{"avro", "", single(`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`),
			"a:timestamp", "\x02", `00.000001Z"}`},
		{"avro", "", single(`{"type":"record","name":"io.debezium.data.VariableScaleDecimal",
			"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`),
			"a:decimal", "\x04\x02\x7b", `R{"a":"1.23"}`},
		{"protobuf", "", message(entryList), "a:map", "\x00\x0a\x03\x0a\x01k", `R{"a":{"k":""}}`},
		{"protobuf", message("int32 a = 2;"), message("int32 a = 1;"), "a:integer",
			"\x00\x08\x01", "conflicts with the recorded schema"},
	} {
		s := newSubject(t, c.codec, c.recorded, c.fields)
		if got := s.read(s.register(c.written) + c.body); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.written, got, c.want)
		}
	}
}

// wantMembers checks that the result of read has each member of a JSON object.
func wantMembers(t *testing.T, read string, object []byte) {
	t.Helper()
	var got, want map[string]any
	check(t, json.Unmarshal(object, &want))
	err := json.Unmarshal([]byte(read[1:]), &got)
	for name := range want {
		if err != nil || fmt.Sprint(got[name]) != fmt.Sprint(want[name]) {
			t.Fatalf("got %s, want %s", read, object)
		}
	}
}

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

func shuffled(r *rand.Rand, separator string, fields ...string) string {
	r.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return strings.Join(fields, separator)
}

func TestEvolvedAvroIsReadAsTheLibraryReadsIt(t *testing.T) {
	t.Parallel()
	recorded := record(`{"name":"a","aliases":["x"],"type":"string"},
		{"name":"b","aliases":["y"],"type":"long"},{"name":"c","type":"double"}`)
	s := newSubject(t, "avro", recorded, "a:string b:integer c:float64")
	r := rand.New(rand.NewPCG(1, 2))
	field := func(name string, types ...string) string {
		return fmt.Sprintf(`{"name":%q,"type":%s}`, name, pick(r, types...))
	}
	for range 100 {
		a, b, added := pick(r, "a", "x"), pick(r, "b", "y"), pick(r, "d", "e")
		text := record(shuffled(r, ",", field(a, `"string"`, `"bytes"`),
			field(b, `"int"`, `"long"`, `{"type":"long","logicalType":"timestamp-micros"}`),
			field("c", `"int"`, `"float"`, `"double"`), field(added, `"int"`, `["null","long"]`)))
		writer := avro.MustParse(text)
		body, err := writer.Encode(map[string]any{
			a: pick(r, "", "é", "text"), b: r.Int32(), "c": r.IntN(1000), added: 1,
		})
		check(t, err)
		resolved, err := avro.Resolve(writer, avro.MustParse(recorded))
		check(t, err)
		var value map[string]any
		_, err = resolved.Decode(body, &value)
		check(t, err)
		want, _ := json.Marshal(value)
		wantMembers(t, s.read(s.register(text)+string(body)), want)
	}
}

func dynamic(t *testing.T, text string) *dynamicpb.Message {
	c := protocompile.Compiler{Resolver: &protocompile.SourceResolver{
		Accessor: protocompile.SourceAccessorFromMap(map[string]string{"r.proto": text}),
	}}
	files, err := c.Compile(t.Context(), "r.proto")
	check(t, err)
	return dynamicpb.NewMessage(files[0].Messages().Get(0))
}

func TestEvolvedProtobufIsReadAsTheLibraryReadsIt(t *testing.T) {
	t.Parallel()
	first := message("string a = 1; int32 b = 2; K c = 3; enum K { X = 0; Y = 1; }")
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 10 {
		s := newSubject(t, "protobuf", []string{first, ""}[round%2], "a:string b:integer c:enum")
		s.register(first)
		for range 10 {
			a, b, c := pick(r, "a", "x"), pick(r, "b", "y"), pick(r, "c", "z")
			text := message(shuffled(r, " ", pick(r, "string ", "bytes ")+a+" = 1;",
				pick(r, "int32 ", "int64 ", "uint32 ")+b+" = 2;", "K "+c+" = 3;",
				"enum K { X = 0; "+pick(r, "Y", "Z")+" = 1; }", pick(r, "", "bool d = 4;")))
			written, read := dynamic(t, text), dynamic(t, first)
			check(t, protojson.Unmarshal(fmt.Appendf(nil, `{%q:%q,%q:%d,%q:%d}`,
				a, pick(r, "", "YWJj"), b, r.Int32(), c, r.IntN(2)), written))
			body, err := proto.Marshal(written)
			check(t, errors.Join(err, proto.Unmarshal(body, read)))
			want, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(read)
			check(t, err)
			wantMembers(t, s.read(s.register(text)+"\x00"+string(body)), want)
		}
	}
}

func decimal(scale int) string {
	const format = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":%d}`
	return single(fmt.Sprintf(format, scale))
}

func TestWriterChoosesItsVersion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		recorded, value string
		scale           int
		err             error
	}{
		{"", "1", 1, nil}, {"", "1.234", 3, nil}, {decimal(2) + "\n", "1", 2, nil},
		{decimal(2), "1.234", 0, outbox.ErrHeld}, {decimal(2), "1.2345", 0, outbox.ErrPermanent},
		{decimal(4), "1", 0, outbox.ErrHeld},
	} {
		s, framing := newSubject(t, "avro", c.recorded, "a:decimal"), map[int]string{}
		for _, scale := range []int{2, 3, 1} {
			framing[scale] = s.register(decimal(scale))
		}
		got, err := s.write(`{"a":"` + c.value + `"}`)
		if !errors.Is(err, c.err) || !strings.HasPrefix(got, framing[c.scale]) {
			t.Errorf("%+v: got %q and %v", c, got, err)
		}
	}
}

func TestEventsOfOtherReleasesAreWrittenWithTheirVersions(t *testing.T) {
	t.Parallel()
	with := func(name string) string { return message("optional string " + name + " = 1;") }
	for _, recorded := range []string{with("b"), ""} {
		s := newSubject(t, "protobuf", recorded, "b:string")
		framings := map[string]string{}
		for _, name := range []string{"a", "b", "c"} {
			framings[name] = s.register(with(name))
		}
		for name, framing := range framings {
			got, err := s.write(`{"` + name + `":"x"}`)
			if want := framing + "\x00\x0a\x01x"; got != want {
				t.Errorf("%s: got %q and %v, want %q", name, got, err, want)
			}
		}
	}
}

func TestJSONSchemaIsDerivedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "json_schema", "", "a:string")
	if findings, err := s.Register(t.Context(), true); err != nil || findings != nil {
		t.Errorf("Register: got %v and %v, want nothing", findings, err)
	}
	if findings, err := s.RegisterAll(t.Context(), true); err != nil || len(findings) != 1 {
		t.Errorf("RegisterAll: got %v and %v, want one finding", findings, err)
	}
	if _, err := s.write(`{"a":"x"}`); err != nil {
		t.Error(err)
	}
}

func TestRegisterLeavesATeamsJSONSchemaAlone(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "json_schema", "", "a:string")
	s.register(`{"type":"object"}`)
	if findings, err := s.RegisterAll(t.Context(), true); err != nil || findings != nil {
		t.Errorf("got %v and %v, want nothing", findings, err)
	}
}

func TestRecordedMapIsWrittenToAListOfEntries(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "protobuf", message("map<string, string> a = 1;"), "a:map")
	text := message(strings.ReplaceAll(entryList, "E", "AEntry"))
	for _, path := range googletype.Paths() { // each of them must compile without a reference
		text += fmt.Sprintf("import %q;", path)
	}
	s.register(text)
	body, err := s.write(`{"a":{"k":"v"}}`)
	check(t, err)
	wantMembers(t, s.read(body), []byte(`{"a":{"k":"v"}}`))
}

func TestSchemaIDCanBeInAHeader(t *testing.T) {
	t.Parallel()
	s := newSubject(t, "avro", "", "a:integer")
	framing := s.register(single(`"int"`))
	found, _ := s.registry.GetSchema("s", 1)
	guid := uuid.MustParse(found.GUID)
	for _, header := range []string{framing, "\x01" + string(guid[:])} {
		got, err := s.Decode(t.Context(), &outbox.Message{Payload: []byte("2"),
			Attributes: map[string]string{external.Header("__value_schema_id"): header}})
		if err != nil || string(got) != `{"a":25}` {
			t.Errorf("got %s and %v, want 25", got, err)
		}
	}
}

func TestMissingSchemasAreAwaitedWithinLimits(t *testing.T) {
	t.Parallel()
	_, err := newSubject(t, "avro", "", "").Decode(t.Context(),
		&outbox.Message{Payload: []byte{0, 0, 0, 0, 1}})
	if !isOutage(err) {
		t.Errorf("got %v at first, want an outage", err)
	}
	var missing missingIDs
	now := time.Now()
	for n := range maxAwaited + 1 {
		id := schemaID{number: n}
		first, later := missing.mayAppear(id, now), missing.mayAppear(id, now.Add(maxLag))
		if first != (n < maxAwaited) || later {
			t.Errorf("id %d is awaited at first: %t, and later: %t", n, first, later)
		}
	}
}
