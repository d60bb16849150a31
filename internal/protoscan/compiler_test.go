package protoscan_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/outboxgen/outboxgen/internal/protoscan"
)

// FuzzDeclarationsAgreeWithTheCompiler checks the messages and fields of any text that compiles.
func FuzzDeclarationsAgreeWithTheCompiler(f *testing.F) {
	for _, text := range []string{
		`syntax = "proto3"; package shop; message Made { map<string, Made> parts = 1;
			oneof how { string note = 2; Kind kind = 0x3; } optional int32 n = 010;
			reserved 9 to max;
			enum Kind { NONE = 0; LESS = -1; } message Part { .shop.Made whole = 1; } }`,
		`message A { required int32 a = 1 [default = 5]; optional group B = 2 {} /* } */
			extensions 9; } extend A { optional string s = 9 [default = "};"]; }`,
		`edition = "2023"; option features.field_presence = IMPLICIT;
			message A { int32 a = 1; int32 b = 2 [features.field_presence = LEGACY_REQUIRED]; }
			service S { rpc F(A) returns (stream A) {} }`,
	} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		sources := protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text})
		c := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: sources}}
		if files, err := c.Compile(t.Context(), "a.proto"); err == nil {
			compareMessages(t, protoscan.Parse(text), files[0].Messages())
		}
	})
}

func compareMessages(t *testing.T, scanned *protoscan.File, all protoreflect.MessageDescriptors) {
	for i := range all.Len() {
		compiled := all.Get(i)
		if compiled.IsMapEntry() {
			continue
		}
		message := scanned.Named(string(compiled.FullName()))
		if message == nil {
			t.Fatalf("Parse lacks %s", compiled.FullName())
		}

		var got, want []string
		for _, m := range message.Members {
			got = append(got, fmt.Sprintln(m.Name, m.Number, m.IsRequired,
				m.IsScalar() && m.HasPresence))
		}
		for j := range compiled.Fields().Len() {
			f := compiled.Fields().Get(j)
			isRequired := f.Cardinality() == protoreflect.Required
			isScalar := f.Message() == nil && f.Enum() == nil
			want = append(want, fmt.Sprintln(f.Name(), f.Number(), isRequired,
				isScalar && f.HasPresence()))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the fields %q, want %q", compiled.FullName(), got, want)
		}
		compareMessages(t, scanned, compiled.Messages())
	}
}
