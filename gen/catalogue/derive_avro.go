package catalogue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

func (d *deriver) avroFile(name string, payload *Type) string {
	var out bytes.Buffer
	text := d.avroRecord(d.fullName(name), payload)
	d.err = cmp.Or(d.err, json.Indent(&out, []byte(text), "", "  "))
	return out.String() + "\n"
}

func (d *deriver) avroRecord(name string, t *Type) string {
	var all []string
	for _, f := range d.schemaFields(t) {
		r, fallback := f.Type, ""
		if f.Default != nil && !r.MayLack() {
			row := d.scalar(f, r).row()
			isPrimitive := strings.HasPrefix(row.Avro, `"`)
			switch {
			case row.Avro == `"string"`, Scalar(row.Name) == UUID:
				quoted, _ := json.Marshal(*f.Default)
				fallback = `,"default":` + string(quoted)
			case isPrimitive && row.JSON != "string":
				if json.Valid([]byte(*f.Default)) {
					fallback = `,"default":` + *f.Default
				}
			}
			r.Optional = fallback == "" // stored events can lack the field
		}
		if r.MayLack() {
			fallback = `,"default":null`
		}
		all = append(all, fmt.Sprintf(`{"name":%q%s,"type":%s%s}`, f.JSONName,
			avroDoc(d.docLines(f.Doc, f.Deprecated, r)), d.avro(f, r), fallback))
	}
	return fmt.Sprintf(`{"type":"record","name":%q%s,"fields":[%s]}`, name,
		avroDoc(d.docLines(t.Doc, t.Deprecated, Ref{})), strings.Join(all, ","))
}

// avroDoc returns the attribute doc after a comma, or "" if there are no lines.
func avroDoc(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	text, _ := json.Marshal(strings.Join(lines, "\n")) // Any string can be encoded.
	return `,"doc":` + string(text)
}

func (d *deriver) avro(f *Field, r Ref) string {
	switch {
	case r.MayLack():
		r.Optional, r.Nullable = false, false
		return `["null",` + d.avro(f, r) + `]`
	case r.Kind == KindMap:
		return `{"type":"map","values":` + d.avro(f, *r.Elem) + `}`
	case r.Elem != nil:
		return `{"type":"array","items":` + d.avro(f, *r.Elem) + `}`
	case d.scalar(f, r) != "":
		return d.scalar(f, r).row().Avro
	}
	name, isNew := d.declare(f, r.Named)
	if isNew {
		return d.avroRecord(name, r.Named)
	}
	return `"` + name + `"`
}
