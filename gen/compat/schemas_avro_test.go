package compat_test

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// editedSchema returns the models before and after the edits in a schema. See modelsOf.
func editedSchema(codec, framing, text string) (old, next lock.Model) {
	return withSchema(codec, framing, editMark.ReplaceAllString(text, "$1")),
		withSchema(codec, framing, editMark.ReplaceAllString(text, "$2"))
}

func avroRecord(fieldType string) string {
	return `{"type":"record","name":"shop.Made","fields":[{"name":"a","type":` + fieldType + `}]}`
}

// The expected results follow the rules for schema resolution in Avro's specification.
func TestAvroChangesBreakTheReadersThatCannotResolveThem(t *testing.T) {
	t.Parallel()
	const decimal = `{"type":"bytes","logicalType":"decimal",`
	const (
		addresses = `[{"type":"record","name":"v1.Address","fields":[{"name":"x","type":"int"}]},` +
			`{"type":"record","name":"v2.Address","fields":[`
		newField = `«→,{"name":"y","type":"int"}»]}]`
	)
	for fieldType, want := range map[string]string{
		`«"int"→{"type":"int"}»`:      "",
		`«"int"→{"type":"long"}»`:     "old",
		`["null","int"«→,"string"»]`:  "old",
		`«["int","string"]→"string"»`: "new",

		`{"type":"fixed","name":"«A→B»","size":4}`:                        "new old",
		`{"type":"fixed","name":"«A→B»","size":4«→,"aliases":["A"]»}`:     "old",
		`{"type":"fixed","name":"A","size":«4→8»}`:                        "new old",
		`{"type":"enum","name":"E","symbols":["A"«→,"B"»]}`:               "old",
		`{"type":"enum","name":"E","symbols":["A"«→,"B"»],"default":"A"}`: "",

		`{"type":"long"«→,"logicalType":"timestamp-millis"»}`:           "",
		`{"type":"long","logicalType":"timestamp-«millis→micros»"}`:     "new old",
		`{"type":"long","logicalType":"timestamp-millis"«→,"doc":"a"»}`: "",
		decimal + `"precision":«9→8»,"scale":2}`:                        "new old",
		decimal + `"precision":9,"scale":«2→3»}`:                        "new old",
		decimal + `"precision":9«→,"scale":0»}`:                         "",

		`{"type":"array","items":{"type":"map","values":"«long→int»"}}`: "new",

		// Two branches of a union have the same name in different namespaces.
		addresses + `{"name":"x","type":"int"}` + newField:      "new",
		addresses + `{"name":"z","type":"int"«→,"doc":"a"»}]}]`: "",

		// These add a field. Null is not a default unless the field says so.
		`"int"«→},{"name":"b","type":["null","int"]»`:                "new",
		`"int"«→},{"name":"b","type":["null","int"],"default":null»`: "",
		// The type in an unrecorded reference is taken to be unchanged.
		`"acme.Money"},{"name":"b","type":"«int→long»"`:                             "old",
		`"int"},{"name":"b","type":"«int→string»"},{"name":"c","type":"«int→long»"`: "new old old",
	} {
		var got []string
		for _, c := range compat.Compare(editedSchema("avro", "", avroRecord(fieldType))) {
			if c.Rule == diag.WireSame {
				_, conflict, _ := strings.Cut(c.Text, ", ")
				got = append(got, strings.Fields(conflict)[0])
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got broken readers %q, want %q", fieldType, got, want)
		}
	}
}

func TestAnAvroSchemaThatCannotBeReadIsNotAccepted(t *testing.T) {
	t.Parallel()
	for _, symbols := range []string{`«["A"]→7»`, `«7→["A"]»`} {
		old, next := editedSchema("avro", "",
			avroRecord(`{"type":"enum","name":"E","symbols":`+symbols+`}`))
		wantFinding(t, old, next, diag.Error, "cannot be checked")
	}
}

func TestAnEventsRecordIsFoundAnywhereInAnAvroUnion(t *testing.T) {
	t.Parallel()
	const other = `{"type":"record","name":"shop.Other","fields":[]}`
	old, next := editedSchema("avro", "", "["+other+","+avroRecord(`"«int→string»"`)+"]")
	wantFinding(t, old, next, diag.Error, "payload.a")

	old, next = editedSchema("avro", "", "["+other+"«,"+avroRecord(`"int"`)+"→»]")
	wantFinding(t, old, next, diag.Error, "new readers")
}

// FuzzReversedAvroChangeBreaksTheOtherReaders covers the comparison's own reader of Avro schemas.
func FuzzReversedAvroChangeBreaksTheOtherReaders(f *testing.F) {
	f.Add(avroRecord(`["null","Made",{"type":"map","values":"int"}]`),
		avroRecord(`["Made",{"type":"map","values":"long"}]`))
	f.Add(avroRecord(`{"type":"enum","name":"E","symbols":["A"],"default":"A"}`),
		"["+avroRecord(`{"type":"fixed","name":"E","size":"4","logicalType":"decimal"}`)+"]")

	f.Fuzz(func(t *testing.T, a, b string) {
		if a == "" || b == "" { // no schema is recorded
			return
		}
		count := func(old, next, readers string) (n int) {
			changes := compat.Compare(withSchema("avro", "", old), withSchema("avro", "", next))
			for _, c := range changes {
				if strings.HasPrefix(c.Text, "in the schema of thing.made@1, "+readers) {
					n++
				}
			}
			return n
		}
		if there, back := count(a, b, "old"), count(b, a, "new"); there != back {
			t.Errorf("got %d conflicts for old readers, but %d in reverse", there, back)
		}
	})
}
