//go:build servers

package schemas_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// schema returns a random JSON Schema over the few names and values that instance uses. All its
// open objects declare the same members; see the exceptions in docs/reference/contracts.md.
func (d dice) schema(depth int) string {
	if depth == 0 {
		return d.pick(`true`, `false`, `{"type":"null"}`, `{"type":["string","integer"]}`,
			`{"type":"string","maxLength":1}`, `{"enum":["","a","A",1,null]}`, `{"const":"a"}`,
			`{"const":"ab"}`, `{"type":"number","exclusiveMinimum":1}`, `{"type":"boolean"}`,
			`{"type":"integer","exclusiveMaximum":1.5}`, `{"not":{"const":1}}`, `{"enum":[1.5,[]]}`,
			`{"$ref":"#/$defs/Tree"}`, `{"type":"string","format":"uuid"}`)
	}
	const closed = `{"type":"object","additionalProperties":false,`
	s := d.pick(`{"oneOf":[§,§]}`, `{"anyOf":[§,§,§]}`, `{"allOf":[§,§]}`,
		`{"type":["array","null"],"items":§,"maxItems":1}`, `{"type":"array","prefixItems":[§]}`,
		`{"type":"object","additionalProperties":§}`, closed+`"patternProperties":{"^a":§}}`,
		`{"type":"object","properties":{"a":§,"b":§},"required":["a"]}`,
		`{"type":"object","properties":{"a":§,"A":§,"b":true},`+
			`"oneOf":[{"required":["a"]},{"required":["b"]}]}`,
		`{"oneOf":[`+closed+`"properties":{"a":§,"A":§},"required":["a"]},`+
			closed+`"properties":{"b":§},"required":["b"]}]}`,
		`{"type":"object","required":["a"],"oneOf":[{"properties":{"a":{"const":"a"},"b":§}},`+
			`{"properties":{"a":{"const":"A"},"b":§}}]}`)
	for strings.Contains(s, "§") {
		s = strings.Replace(s, "§", d.schema(d.IntN(depth)), 1)
	}
	return s
}

func (d dice) instance(depth int) string {
	switch d.IntN(1 + 2*depth) {
	case 0:
		return d.pick(`null`, `true`, `1`, `1.0`, `1.5`, `2`, `""`, `"a"`, `"A"`, `"ab"`,
			`"00000000-0000-0000-0000-000000000000"`)
	case 1:
		return "[" + d.some(2, func(int) string { return d.instance(d.IntN(depth)) }) + "]"
	}
	return "{" + d.some(3, func(int) string {
		return d.pick(`"a":`, `"a":`, `"b":`, `"A":`) + d.instance(d.IntN(depth))
	}) + "}"
}

func TestImportedCatalogueKeepsEveryValidPayload(t *testing.T) {
	t.Parallel()
	d, dir := newDice(), t.TempDir()
	var files []string
	var trials []trial
	schemas := map[string][]byte{}
	for i := range 100 {
		event := fmt.Sprintf("Case%dSentV1", i)
		schemas[event] = fmt.Appendf(nil, `{"properties":{"v":%s},"$defs":{"Tree":{"type":`+
			`["array","string"],"items":{"$ref":"#/$defs/Tree"}}}}`, d.schema(3))
		files = append(files, write(t, dir, fmt.Sprintf("case%d.sent.json", i), schemas[event]))
		compiler := jsonschema.NewCompiler()
		compiler.AssertFormat()
		schema, err := compiler.Compile(files[i])
		must(t, err)
		for range 300 {
			if in := `{"v":` + d.instance(d.IntN(4)) + "}"; schema.Validate(decoded(in)) == nil {
				trials = append(trials, trial{Event: event, In: in})
			}
		}
	}
	if len(trials) < 1000 {
		t.Fatalf("only %d payloads are valid", len(trials))
	}
	p, _ := imported(t, files...)
	c, _ := p.parse(t)
	for _, x := range recode(t, c, trials) {
		if schemas[x.Event] != nil && !cmp.Equal(decoded(x.In), decoded(x.Out), sameNumber) {
			t.Errorf("%+v\nschema: %s", x, schemas[x.Event])
			delete(schemas, x.Event)
		}
	}
}
