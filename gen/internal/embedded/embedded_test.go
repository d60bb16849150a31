package embedded_test

import (
	"strings"
	"testing"
	"testing/fstest"
	"text/template"

	"github.com/outboxgen/outboxgen/gen/internal/embedded"
)

func TestTemplatesWithWindowsLineEndingsRenderTheSame(t *testing.T) {
	t.Parallel()
	files := embedded.Text{FS: fstest.MapFS{
		"queries/a.tmpl": {Data: []byte("SELECT\r\n\r\n{{.}};\r\n")},
	}}
	parsed, err := template.ParseFS(files, "queries/*.tmpl")
	if err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	if err := parsed.Execute(&got, 1); err != nil {
		t.Fatal(err)
	}
	if want := "SELECT\n\n1;\n"; got.String() != want {
		t.Errorf("got %q, want %q", &got, want)
	}
}
