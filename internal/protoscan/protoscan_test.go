package protoscan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

var references = []reference{
	{"money.proto", `package common; message Money { message Unit {} }`},
	{"all.proto", `import public "money.proto";`},
	{"some.proto", `import "money.proto";`},
	{"rules.proto", `import "gone.proto"; extend google.protobuf.FieldOptions { Gone r = 9; }`},
	{"broken.proto", `import "gone.proto"; message Broken { optional Gone g = 1; }`},
	{"loop.proto", `import "loop.proto";`},
	{"old.proto", `message Old { bool a = 1; }`},
	{"future.proto", `edition = "2099";`},
}

func TestValidFilesHaveNoMistake(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`import "all.proto"; package common.shop; message A { Money.Unit a = 1;
			repeated .common.Money b = 2; map<int32, common . Money> c = 0x3; common
			.Money d = 4; optional common. Money e = 5; }`,
		`import "buf/validate/validate.proto"; import "rules.proto"; option (a.b) = { c: "};" };
			message A { option (m) = { x: [{y: 1}] };
			string a = 1 [(f) = { in: ["]"] }, (g).h = 1];; }
			service S { rpc Do(Gone) returns (stream Gone) { option (http) = { get: "/" }; } }`,
		`edition = "2024"; import option "o.proto"; export message A { local enum E { O = 0;
			X = -1; option allow_alias = true; Y = - 1; reserved Z; }
			reserved max, b; E max_e = 1; }`,
		`syntax = 'proto2'; message A { extensions 10 to max [verification = UNVERIFIED];
			repeated group Part = 1 { required string message = 2; } optional Part group = 2;
			oneof o { option (x) = 1; string option = 3; } extend A { optional Gone g = 10; } }`,
		`import "google/protobuf/descriptor.proto"; import "google/type/money.proto";
			import "confluent/types/decimal.proto"; message A { google.type.Money a = 1;
			google.protobuf.FileDescriptorSet b = 2; confluent.type.Decimal c = 3; } // end`,
	} {
		if strings.HasPrefix(text, "import") {
			text = `syntax = "proto3"; ` + text
		}
		s := Load(Cache{}, text, references)
		if m := cmp.Or(s.Check(), s.CheckSyntax()); m != nil {
			t.Errorf("%s: got %s, want no mistake", text, m.Text)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{`import "gone.proto"; message A { map<string, Gone> g = 1; }`, "lacks gone.proto"},
		{`import "broken.proto";`, "broken.proto gives Broken.g the type Gone"},
		{`import option "money.proto"; message A { common.Money m = 1; }`, "unknown type"},
		{`import "some.proto"; message A { common.Money m = 1; }`, "neither it nor"},
		{`message A { google.protobuf.Timestamp t = 1; }`, "neither it nor"},
		{`import "google/protobuf/type.proto"; message A { google.protobuf.Any a = 1; }`,
			"neither it nor"},
		{`import "future.proto";`, `future.proto has the syntax or edition "2099"`},
		{`import "loop.proto";`, "cycle found in imports"},
		{`import "money.proto"; package common; message Money {}`, "already defined"},
		{`message A { int32 a = 1 int32 b = 2; }`, "line 1: syntax error: expecting ';'"},
		{`message A { int32 a = 1 }`, "expecting ';'"},
		{`message A { int32 a = 1;`, "unexpected $end"},
		{`message A {} }`, "unexpected '}'"},
		{`message A { int32 a = 1; int32 b = 1; }`, "a and b both have the same tag 1"},
		{`message A { int32 a = 1; int32 a = 2; }`, `"A.a" already defined`},
		{`message A { int32 a = 7; reserved 5 to max; }`, "tag 7 which is in reserved range"},
		{`message A { int32 a = 19000; }`, "disallowed reserved range"},
		{`enum E { X = 1; }`, "first value of enum have numeric value zero"},
		{`enum E { option allow_alias = true; X = 0; }`, "no values are aliases"},
		{`enum E { X = 0; } enum F { X = 0; }`, `"X" already defined`},
		{`message A { int32 a_b = 1; int32 aB = 2; }`, "JSON name"},
		{`message A { required bool a = 1; }`, "'required' is not allowed"},
		{`import "old.proto";`, "old.proto is not valid Protobuf on line 1: field Old.a"},
		{strings.Repeat("message A {", 100_000), "limit of 256 levels"},
	} {
		m := Load(Cache{}, `syntax = "proto3"; `+c[0], references).Check()
		if got := fmt.Sprint(m); !strings.Contains(got, c[1]) {
			t.Errorf("%.80s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestEveryKindOfWhiteSpaceSeparatesTokens(t *testing.T) {
	t.Parallel()
	text := "syntax\v=\f'proto3';\r\nmessage\vOrder\t{\vstring\vid = 1;\v}\v"
	s := Load(Cache{}, text, []reference(nil))
	if m := s.Check(); m != nil {
		t.Fatal(m.Text)
	}
	if order := s.Definition.Named("Order"); order == nil || order.Numbered(1).Name != "id" {
		t.Errorf("got %+v, want the message Order with the field id", order)
	}
}

func TestSyntaxCheckNeedsNoImports(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`import "gone.proto"; message A { Gone g = 1; }`: "<nil>",
		`enum E { option allow_alias = true; X = 0; }`:   "no values are aliases",
		`message A { int32 a = 1; bool a = 2; }`:         "two members named a",
		`import "future.proto";`:                         `edition "2099"`,
		// Confluent's registry prints a map like this.
		`message A { repeated MEntry m = 1;
			message MEntry { option map_entry = true; string key = 1; bool value = 2; } }`: "<nil>",
	} {
		m := Load(Cache{}, `syntax = "proto3"; `+text, references).CheckSyntax()
		if got := fmt.Sprint(m); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// Earlier releases recorded such files in locks.
func TestInvalidFileKeepsItsDeclarations(t *testing.T) {
	t.Parallel()
	const rest = " message B { optional string last = 7; }"
	for _, text := range []string{
		`message A { int32 without_label = 1; }`,
		`message A { optional int32 a = 1 optional int32 b = 2; }`,
		`message A { optional int32 a = 1; optional int32 a = 1; reserved 1; }`,
		`message A { optional int32 a = ; }`,
		`enum E { option allow_alias = true; X = 1; }`,
		`edition = "2099";`,
	} {
		f := Parse(text + rest)
		if f.SyntaxError == nil {
			t.Errorf("%s: got no error", text)
		}
		if b := f.Named("B"); b == nil || b.Numbered(7) == nil {
			t.Errorf("%s: got the later message as %+v, want it with its field", text, b)
		}
	}
}

func TestPlacesCountRunesAndHaveTheirOwnComments(t *testing.T) {
	t.Parallel()
	f := Parse(`syntax = "proto3";
// Far above.

// An order.
// It has lines.
message Order { // ignored
	option (a) = "é"; // Of the option.
	string id = 1; // Of the id.
	/* é */ string note = 2;
	string plain = 3;
}
message Line { // A line.
}`)
	order := f.Named("Order")
	got := []Place{order.Place, f.Named("Line").Place}
	for _, m := range order.Members {
		got = append(got, m.Place)
	}

	want := []Place{
		{6, 1, "// An order.\n// It has lines."}, {12, 1, "// A line."},
		{8, 2, "// Of the id."}, {9, 10, "/* é */"}, {10, 2, ""},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
