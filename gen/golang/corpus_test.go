package golang_test

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/golang"
	"github.com/outboxgen/outboxgen/internal/testutil/corpus"
)

// TestTheCorpusIsMadeLikeThat holds the Go of small catalogues to what is committed. That it
// compiles and works is for internal/integration/compiler/goldens to show.
func TestTheCorpusIsMadeLikeThat(t *testing.T) {
	t.Parallel()
	files, err := corpus.Read("testdata/corpus")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		for _, c := range f.Cases {
			parsed, list := catalogue.Parse("outbox.yaml", c.Catalogue)
			if parsed == nil {
				t.Errorf("%s: %+v\n%s", c.Name, errorsOf(list), c.Catalogue)
				continue
			}
			emitted, err := golang.Emit(parsed, "example.com/corpus")
			if err != nil {
				t.Fatalf("%s: %v", c.Name, err)
			}
			got := declarations(emitted)
			if *update {
				*c.Want = []byte(got)
			} else if diff := cmp.Diff(string(*c.Want), got); diff != "" {
				t.Errorf("%s (-want +got):\n%s", c.Name, diff)
			}
		}
		if *update {
			if err := f.Save(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func errorsOf(list diag.List) (errors []string) {
	for _, d := range list {
		if d.Severity == diag.Error {
			errors = append(errors, d.Message)
		}
	}
	return errors
}

// What is the same for every event, and stands in the goldens.
var (
	preamble = regexp.MustCompile(`(?s)^.*?\npackage \w+\n(\nimport (\(.*?\n\)|"[^"]*")\n)?`)
	enqueues = regexp.MustCompile(`(?s)\n(// [^\n]*\n)+func \(s \*Store\) .*?\n}\n`)
)

// declarations returns what a catalogue's own files declare, without the functions that enqueue.
func declarations(files []golang.File) string {
	var all strings.Builder
	for _, f := range files {
		if corpus.IsItsOwn(f.Path) && path.Base(f.Path) != "payloadtypes.gen.go" {
			text := enqueues.ReplaceAllString(preamble.ReplaceAllString(string(f.Content), ""), "")
			all.WriteString("\n// " + path.Base(f.Path) + "\n" + text)
		}
	}
	return strings.TrimPrefix(all.String(), "\n")
}
