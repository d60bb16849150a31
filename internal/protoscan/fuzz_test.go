package protoscan

import (
	"fmt"
	"strings"
	"testing"
)

// FuzzCommentsChangeNoDeclaration puts a comment at the start of a file, and on each of its lines.
func FuzzCommentsChangeNoDeclaration(f *testing.F) {
	for _, text := range []string{
		"syntax = \"proto3\";\npackage shop;\nimport public \"money.proto\";\nmessage Made {\n" +
			"  map<string, common.Money> prices = 1;\n  oneof how { Made next = 2; }\n" +
			"  reserved 4 to max;\n  enum Kind { NONE = 0;\n LESS = -0x1; }\n}",
		"message A {\n required int32 a = 1 [default = 5];\n optional group B = 2 {\n}\n}",
		"edition = '2023';\nmessage A {\n A a = 1 [features.message_encoding = DELIMITED];\n}",
		"service S { rpc F(A) returns (A) { option (x) = { y: \"}\" }; } }\nmessage {",
	} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		s := Load(Cache{}, text, references)
		if s.Check() != nil || strings.Contains(text, "\ufeff") {
			return
		}
		const comment = " // message Hidden { int32 a = 1; }\n"
		commented := comment + strings.ReplaceAll(text, "\n", comment)

		got := declarations(Parse(commented))
		if want := declarations(Parse(text)); got != want {
			t.Errorf("with comments: got %s, want %s", got, want)
		}
	})
}

func declarations(f *File) string {
	text := fmt.Sprintln(f.version, f.Package)
	for _, i := range f.Imports {
		text += fmt.Sprintln(i.Path, i.IsPublic)
	}
	for _, t := range f.Types {
		text += fmt.Sprintln(t.Local, t.IsEnum, t.Reserved)
		for _, m := range t.Members {
			m.Place, m.Default = Place{}, nil
			text += fmt.Sprintln(m)
		}
	}
	return text
}
