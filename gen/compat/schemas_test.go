package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// withSchema returns a model whose event is the record shop.Made. A second text is that of
// common.proto.
func withSchema(codec, framing string, texts ...string) lock.Model {
	e := lock.Event{Codec: codec, Framing: framing, Schema: "shop.Made", Definition: texts[0]}
	if framing == "" {
		e.Schema = "subject shop.Made"
	}
	if codec == "protobuf" {
		e.Definition = `syntax = "proto3"; package shop; ` + e.Definition
	}
	for _, text := range texts[1:] {
		e.SchemaReferences = []catalogue.SchemaReference{{Name: "common.proto", Text: text}}
	}
	return lock.Model{Events: map[string]lock.Event{"thing.made@1": e}}
}

// wantFinding expects no errors or warnings for "", and otherwise a first one that matches.
func wantFinding(t *testing.T, old, next lock.Model, severity diag.Severity, text string) {
	t.Helper()
	var found []compat.Change
	for _, c := range compat.Compare(old, next) {
		if c.Rule != "" && c.Rule != diag.SchemaRegisterFirst {
			found = append(found, c)
		}
	}
	matches := len(found) > 0 && found[0].Severity == severity &&
		strings.Contains(found[0].Text, text)
	if text == "" && found != nil || text != "" && !matches {
		t.Errorf("%v: got %+v, want %v %q", next.Events, found, severity, text)
	}
}

func TestProtobufTypesAreComparedWhereverTheyAreDeclared(t *testing.T) {
	t.Parallel()
	const (
		price = `message Price { int64 net = 1; int64 tax = 2; Kind kind = 3; reserved 4; }
			enum Kind { NONE = 0; SALE = 1; }`
		local  = `message Made { map<string, Price> prices = 1; Made next = 2; } `
		shared = `import "common.proto";
			message Made { map<string, common.Price> prices = 1; Made next = 2; } `
	)
	edited := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(price) }
	moved := func(pairs ...string) []string { // The former declarations stay, without a use.
		return []string{shared + price, `syntax = "proto3"; package common; ` + edited(pairs...)}
	}
	swap := []string{"net = 1", "net = 2", "tax = 2", "tax = 1"}
	nested := strings.Replace(local, "}", edited(swap...)+"}", 1)
	for _, c := range []struct {
		next     []string
		severity diag.Severity
		text     string
	}{
		{moved(), 0, ""},
		{moved("Kind", "Sort"), 0, ""},
		{moved(swap...), diag.Error, "Price moves net from number 1"},
		{[]string{nested + price}, diag.Error, "Price moves net from number 1"},
		{moved("SALE = 1", "SALE = 2"), diag.Error, "Kind moves SALE from number 1"},
		{moved("int64 tax", "sint64 tax"), diag.Error, "reuses number 2"},
		{moved("enum Kind { NONE = 0; SALE = 1; }", "message Kind {}"), diag.Error, "number 3"},
		{moved("reserved 4", "bool paid = 4"), diag.Error, "reuses a reserved number"},
		{moved("reserved 4;", ""), diag.Warning, "frees or reuses a reserved number"},
		{[]string{local + edited("reserved 4;", "")}, diag.Error, "frees or reuses"},
	} {
		for _, framing := range []string{"", "none"} {
			wantFinding(t, withSchema("protobuf", framing, local+price),
				withSchema("protobuf", framing, c.next...), c.severity, c.text)
		}
	}

	wantFinding(t, withSchema("protobuf", "", local+price), withSchema("protobuf", "", shared),
		diag.Warning, "cannot be compared")
	wantFinding(t, withSchema("protobuf", "", `message Made { Money m = 1; }
			message Money { string currency_code = 1; int32 nanos = 2; int64 units = 3; }`),
		withSchema("protobuf", "",
			`import "google/type/money.proto"; message Made { google.type.Money m = 1; }`),
		diag.Error, "Money moves nanos from number 2")
}

func TestRecordsThatNoEventReachesMayChange(t *testing.T) {
	t.Parallel()
	const made = `import "common.proto"; message Made { string id = 1; } `
	old := withSchema("protobuf", "none", made+`message Request { int32 a = 1; }`,
		`enum E { X = 0; Y = 1; }`)
	e := old.Events["thing.made@1"]
	e.RemovedMembers = map[string]int32{"Request.b": 2}
	old.Events["thing.made@1"] = e
	wantFinding(t, old, withSchema("protobuf", "none", made+`message Request { string b = 1; }`,
		`enum E { Y = 0; }`), 0, "")

	union := func(made, other string) lock.Model {
		const record = `{"type":"record","name":"shop.%s","fields":[{"name":"a","type":%q}]}`
		return withSchema("avro", "", fmt.Sprintf("["+record+","+record+"]",
			"Made", made, "Other", other))
	}
	wantFinding(t, union("int", "int"), union("int", "string"), 0, "")
	wantFinding(t, union("int", "int"), union("string", "int"), diag.Error, "payload.a")
}

func TestUnrecordedImportIsMentionedWhenItIsNew(t *testing.T) {
	t.Parallel()
	const made, rules = `message Made { string id = 1; } `, `import "rules.proto"; `
	with := func(text string) lock.Model { return withSchema("protobuf", "none", text) }
	wantFinding(t, with(made), with(rules+made), diag.Warning, "imports rules.proto")
	wantFinding(t, with(rules+made), with(rules+made+"// edited"), 0, "")
}
