package importer

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestPatternsAcceptWhatECMAScriptAccepts(t *testing.T) {
	for pattern, valid := range map[string]string{
		`^a\sb$`: "a\u00a0b", `^[\w\s-]+$`: "a\u3000\v\ufeff-", `^[^\s]\\s\[\s]$`: "a\\s[\u2003]",
		`^[\s\S]\u00e9$`: "\u00a0é",
	} {
		if got := toRE2(pattern); got == "" || !regexp.MustCompile(got).MatchString(valid) {
			t.Errorf("%s became %s, which should match %q", pattern, got, valid)
		}
	}
	for _, pattern := range []string{`^[^]*[a]$`, `[]|[a]`, `^[^\S\n]$`} {
		if got := toRE2(pattern); got != "" {
			t.Errorf("%s became %s, which has another meaning", pattern, got)
		}
	}
}

func TestImportDescribesTheMessagesOnTheWire(t *testing.T) {
	const (
		v2    = "asyncapi: 2.6.0\ncomponents:\n messages:\n  BoxSent: "
		v3    = "asyncapi: 3.0.0\ncomponents:\n messages:\n  BoxSent: "
		event = "specversion: {}, id: {}, source: {}, type: {const: Sent}"
	)
	for name, c := range map[string]struct{ input, typeFrom, want string }{
		"version 2 trait": {v2 + "{name: A, traits: [name: B]}", "", "wire_type: B"},
		"version 3 trait": {v3 + "{name: A, traits: [name: B]}", "", "wire_type: A"},
		"merged headers": {
			v3 + "{headers: {properties: {type: {const: Sent}}}, " +
				"traits: [headers: {properties: {id: {}, type: {const: Base}}}]}",
			"", "(?s)envelope: plain.*wire_type: Sent",
		},
		"wrapped headers": {
			v3 + "{headers: {schema: {properties: {ce_type: {const: Sent}}}}}",
			"", "wire_type: Sent",
		},
		"several types": {
			v3 + "{headers: {properties: {ce_type: {enum: [A, B]}}}}", "", "has several values",
		},
		"undeclared CloudEvent": {
			v3 + "{payload: {properties: {" + event + ", data: {type: array}}}}",
			"", `(?s)envelope: structured.*wire_type: Sent.*payload: "?\[json`,
		},
		"CloudEvent without data": {
			v3 + "{contentType: application/cloudevents+json, " +
				"payload: {properties: {" + event + "}}}",
			"", "(?s)wire_type: Sent.*payload: json",
		},
		"type in the body": {
			"properties: {meta: {properties: {kind: {const: BOX}}}, verb: {enum: [SENT]}}",
			"body.meta.kind,body.verb", "wire_type: BOX.SENT",
		},
		"type in a header": {
			v3 + "{headers: {properties: {X-Kind: {const: Sent}}}}", "header.x-kind",
			"wire_type: Sent",
		},
		"type in a keyword": {
			"{type: object, x-amazon-events-source: depot, x-amazon-events-detail-type: Box Sent}",
			"body.source,body.detail-type", "wire_type: depot.Box Sent",
		},
		"partly declared type": {
			"{required: [verb], properties: {verb: {enum: [sent]}}}", "header.Kind,body.verb",
			"(?s)verb: .const: sent.*is assumed",
		},
		"undeclared type": {
			"{title: BoxSent, type: object}", "body.kind", "wire_type of box.sent@1 is assumed",
		},
		"versions with one type": {
			"$defs: {box.sent.v1: {type: object}, box.sent.v2: {type: object}}",
			"header.type", `"box.sent" is invalid or taken`,
		},
		"full range": {
			"properties: {a: {type: integer, minimum: -9223372036854775808, " +
				"maximum: 9223372036854775807}}", "", "a: 'int64",
		},
		"type named like its event": {
			"$defs: {BoxSentV1: {properties: {a: {$ref: '#/$defs/BoxSentV1'}}}}",
			"", "payload: BoxSentV1Data",
		},
		"unsigned int32": {
			"properties: {a: {type: integer, format: int32, maximum: 4294967295}}", "", "int64",
		},
	} {
		o := Options{Dir: t.TempDir(), Files: []string{"in.yaml"}, Name: "outbox.yaml"}
		if c.typeFrom != "" {
			o.External, o.TypeFrom, o.IDFrom = true, c.typeFrom, "broker"
		}
		file := filepath.Join(o.Dir, "in.yaml")
		if err := os.WriteFile(file, []byte(c.input), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := Import(t.Context(), o)
		if err != nil || r.Files == nil {
			t.Fatal(name, err, r.Diagnostics)
		}
		lines := []string{string(r.Files[0].Data)}
		for _, d := range r.Diagnostics {
			lines = append(lines, d.Message)
		}
		if got := strings.Join(lines, "\n"); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: want %s in:\n%s", name, c.want, got)
		}
	}
}

func TestImportOfADirectoryAsksForFiles(t *testing.T) {
	_, err := Import(t.Context(), Options{Dir: t.TempDir(), Files: []string{"."}})
	if err == nil || !strings.Contains(err.Error(), "name its files") {
		t.Errorf("got %v", err)
	}
}
